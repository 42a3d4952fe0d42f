/** A cluster that runs from source on Deno. `.ci/nightly` also runs the interop cases of the protocols there. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { localCluster } from "../../src/package/local/mod.ts";
import { freePorts } from "../harness/free_ports.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { PROJECT_DIRECTORY } from "../runner/cache.ts";

const [DENO, MAIN] = ["node_modules/deno/deno", "src/main.ts"].map((path) => join(PROJECT_DIRECTORY, path));
const keelson = async (...args: string[]) => (await executeOrThrow(DENO, ["run", "-A", MAIN, ...args])).stdout;

test(
  "three members with a secret keep a write through a kill, and serve the commands and the console",
  async () => {
    const directory = mkdtempSync(join(tmpdir(), "keelson-deno-"));
    const secret = `--secret-file=${join(directory, "secret")}`;
    writeFileSync(join(directory, "secret"), await keelson("secret", "new"), { mode: 0o600 });
    const urls = (await freePorts(6)).map((port) => `https://127.0.0.1:${port}`);
    const addresses = [0, 1, 2].map((n) => ({ name: `m${n}`, clientUrl: urls[n], peerUrl: urls[3 + n] }));
    const command = [DENO, "run", "-A", MAIN];
    const flags = [secret];
    const members = localCluster(addresses, { command, environment: process.env, directory, flags });
    const ask = (url: string, ...args: string[]) =>
      keelson(...args, secret, `--endpoints=${url}`, "--dial-timeout=30s", "--command-timeout=30s");
    try {
      await Promise.all(members.map((member) => member.start()));
      await ask(urls[0], "put", "key", "value");
      await Promise.all(members.map((member) => member.stop("SIGKILL")));
      await Promise.all(members.map((member) => member.start()));
      expect(await ask(urls[1], "get", "key")).toBe("key\nvalue\n");
      const page = await fetch(`${urls[2]}/console/`, { tls: { ca: await keelson("cert", "ca", secret) } });
      expect(await page.text()).toContain('<script type="module"');
    } finally {
      await Promise.all(members.map((member) => member.stop("SIGKILL")));
      rmSync(directory, { recursive: true, force: true });
    }
  },
  300_000,
);
