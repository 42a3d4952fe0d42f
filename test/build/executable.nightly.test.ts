/** The two kinds of build find their threads' modules and the console's files in different ways. */
import { expect, test } from "bun:test";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../harness/until.ts";
import { Cluster, PATIENT } from "../interop/cluster/cluster.ts";
import { TemporaryHost } from "../interop/cluster/host.ts";
import { builtExecutable, jitExecutable } from "../runner/mod.ts";

/** A member parses a changed users file on a thread if it is larger than 8 KiB. */
const PADDING = `# ${"x".repeat(100)}\n`.repeat(1000);
const BUILDS = { AOT: builtExecutable, JIT: jitExecutable };

function declareUsers(path: string, names: readonly string[]): void {
  const users = names.map((name) => ({ name, "password-file": "password", roles: ["root"] }));
  writeFileSync(`${path}.new`, `${PADDING}users: ${JSON.stringify(users)}\n`);
  renameSync(`${path}.new`, path);
}

test.each(["AOT", "JIT"] as const)(
  "the %s executable starts each kind of thread, and serves the console",
  async (kind) => {
    const host = await TemporaryHost.create([BUILDS[kind]()]);
    const usersFile = join(host.directory, "users.yaml");
    try {
      writeFileSync(join(host.directory, "password"), "word", { mode: 0o600 });
      declareUsers(usersFile, ["root"]);
      const cluster = new Cluster(host, [{}], { flags: ["--front-threads=2", `--auth-users-file=${usersFile}`] });
      const [member] = cluster.members;
      expect(await cluster.keelson("--version")).toContain(`Compilation: ${kind}\n`);
      await cluster.start();
      const as = (login: string, ...words: string[]) =>
        cluster.attempt(...words, `--endpoints=${member.endpoint}`, `--user=${login}`, ...PATIENT);

      declareUsers(usersFile, ["root", "ann"]);
      await until(async () => (await as("ann:word", "put", "a", "b")).code === 0, "the new user's put");
      expect((await as("root:word", "get", "a")).stdout).toBe("a\nb\n");
      expect((await as("ann:wrong", "get", "a")).stderr).toContain("invalid user ID or password");
      expect(await member.page("/metrics")).toMatch(/^keelson_front_calls_total\{front="\d"\} [1-9]/m);

      const page = await fetch(`${member.url}/console/`);
      const [, script] = /<script[^>]* src="([^"]+)"/.exec(await page.text())!;
      const response = await fetch(new URL(script, page.url));
      expect([response.status, response.headers.get("content-type")]).toEqual([
        200,
        expect.stringContaining("javascript"),
      ]);
      expect((await response.text()).length).toBeGreaterThan(0);

      expect(await member.stop()).toMatchObject({ signal: "SIGTERM" });
      expect(member.log()).not.toMatch(/"level":"(error|fatal)"/);
    } finally {
      await host.close();
    }
  },
  600_000,
);
