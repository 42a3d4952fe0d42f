import { expect } from "bun:test";
import { loadSocketOptions, setKeepAlive } from "../../../../src/io/system/net/bun_options.ts";
import { KEEP_ALIVE } from "../../../../src/io/system/net/limits.ts";
import { LINUX } from "../../../runner/requirement.ts";
import { testWith } from "../../../runner/test_with.ts";
import { keepAliveOf } from "./socket_options.ts";

testWith([LINUX], "a silent connection lasts 165 s, also where only the runtime can set its options", async () => {
  await loadSocketOptions();
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  using socket = await Bun.connect({ hostname: "127.0.0.1", port: server.port, socket: { data() {} } });
  setKeepAlive(socket, KEEP_ALIVE);
  expect(keepAliveOf(socket.localPort, server.port)).toEqual([30, 15, 9]);
  const withoutDescriptor = { fd: -1, setKeepAlive: socket.setKeepAlive.bind(socket) };
  setKeepAlive(withoutDescriptor, KEEP_ALIVE);
  expect(keepAliveOf(socket.localPort, server.port)).toEqual([155, 1, 10]);
});
