import { afterEach, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, constants } from "node:http2";
import { startDoors, type TestServer } from "../support.ts";

let server: TestServer | undefined;

afterEach(() => server?.stop());

test("a member that serves nobody sends its gRPC clients away, and answers about its health", async () => {
  let isServing = true;
  server = await startDoors([], { isServing: () => isServing });
  const { url } = server;
  const before = connect(url);
  await once(before, "remoteSettings");
  isServing = false;
  const headers = { ":method": "POST", ":path": "/etcdserverpb.KV/Put", "content-type": "application/grpc" };
  const call = before.request(headers, { endStream: true });
  await new Promise((resolve) => call.once("error", resolve));
  expect(call.rstCode).toBe(constants.NGHTTP2_REFUSED_STREAM);
  const goaway = once(before, "goaway");
  server.server.sendAway();
  expect((await goaway)[0]).toBe(0);
  const during = connect(url);
  during.on("error", () => {});
  await once(during, "close");
  expect((await fetch(`${url}/livez`)).status).toBe(200);
  isServing = true;
  const after = connect(url);
  await once(after, "remoteSettings");
  after.close();
});
