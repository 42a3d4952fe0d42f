import { afterAll, beforeAll, test } from "bun:test";
import * as messages from "../../src/client/messages/mod.ts";
import * as library from "../../src/client/mod.ts";
import { startServer, type TestServer } from "../http/support.ts";
import { CHECKS, runCheck, type Setup } from "./checks.ts";
import { CuttingProxy } from "./cutting_proxy.ts";

/** A higher KEELSON_CUTS searches longer, for faults that a few cuts do not find. */
const CUTS = Number(process.env["KEELSON_CUTS"] ?? 3);

/** Makes a test of each check, against a member of its own. */
export function testChecks(open: Setup["open"]): void {
  let server: TestServer;
  let proxy: CuttingProxy;
  beforeAll(async () => {
    server = await startServer();
    proxy = await CuttingProxy.start(server.port);
  });
  afterAll(async () => {
    proxy.close();
    await server.stop();
  });
  for (const name of Object.keys(CHECKS)) {
    const run = () => {
      const cut = async () => proxy.cut();
      const addresses = { url: server.url, proxyUrl: proxy.url };
      return runCheck(name, { library, messages, open, ...addresses, cut, cuts: CUTS, prefix: "checks/" });
    };
    test(name, run, 30_000 + 1000 * CUTS);
  }
}
