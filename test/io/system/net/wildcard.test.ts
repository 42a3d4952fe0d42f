import { expect, test } from "bun:test";
import { networkInterfaces } from "node:os";
import { bunNetwork, nodeNetwork } from "../../../../src/io/system/mod.ts";
import { listenOn } from "../../../../src/io/system/net/address.ts";
import { until } from "../../../harness/until.ts";

const hasIpv6 = Object.values(networkInterfaces()).flat().some((found) => found?.address === "::1");

const HOSTS = hasIpv6 ? ["127.0.0.1", "::1"] : ["127.0.0.1"];

test("0.0.0.0 serves every family that the machine has, and shows IPv4 clients as such", async () => {
  for (const network of [bunNetwork, nodeNetwork]) {
    const callers: string[] = [];
    const server = await network.listen({ host: "0.0.0.0", port: 0 }, {
      onStream(stream) {
        callers.push(stream.remoteAddress.replace(/:\d+$/, ""));
        stream.destroy();
      },
      onStreamClosed() {},
    });
    const port = Number(server.address.split(":").at(-1));
    const streams = await Promise.all(HOSTS.map((host) => network.connect({ host, port }, 30_000)));
    await until(() => callers.length === HOSTS.length);
    expect(callers.sort()).toEqual(["127.0.0.1", "[::1]"].slice(0, HOSTS.length));
    for (const stream of streams) stream.destroy();
    server.close();
  }
});

test("a wildcard falls back to IPv4 without IPv6, but not from a port that is in use", async () => {
  const failingWith = (code: string) => (address: string): string => {
    if (address === "::") throw Object.assign(new Error(code), { code });
    return address;
  };
  expect(await listenOn("0.0.0.0", failingWith("EAFNOSUPPORT"))).toBe("0.0.0.0");
  await expect(listenOn("0.0.0.0", failingWith("EADDRINUSE"))).rejects.toThrow("EADDRINUSE");
});
