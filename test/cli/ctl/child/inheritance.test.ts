/** The command of `lock` or `watch` starts as it would from the shell. */

import { afterAll, expect } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../../../src/client/mod.ts";
import { startServer } from "../../../http/support.ts";
import { builtExecutable } from "../../../runner/mod.ts";
import { LINUX } from "../../../runner/requirement.ts";
import { testWith } from "../../../runner/test_with.ts";

const KEELSON = builtExecutable();
const server = await startServer();
const cwd = mkdtempSync(join(tmpdir(), "keelson-inheritance-"));
{
  await using etcd = connect(server.url);
  await etcd.put("key", "value");
}
afterAll(async () => {
  await server.stop();
  rmSync(cwd, { recursive: true });
});

/** Runs a script in which `$K` is Keelson, and returns its output. */
async function bash(script: string): Promise<string> {
  const env = { K: KEELSON, ETCDCTL_ENDPOINTS: server.url, PATH: process.env.PATH! };
  const child = Bun.spawn(["bash", "-c", script], { cwd, env, stdout: "pipe", stderr: "inherit" });
  return await new Response(child.stdout).text();
}

/** Writes the shell's descriptors from 3 on, with their files, and all of its limits. */
const REPORT =
  "sh -c 'find /proc/$$/fd -mindepth 1 ! -name [012] -fprintf report \"%f %l\\n\"; cat /proc/$$/limits > limits'";
const readReport = (): string => ["report", "limits"].map((name) => readFileSync(join(cwd, name), "utf8")).join("");

const RUNNERS = {
  lock: `"$K" lock name -- ${REPORT}`,
  // A command that fails ends the watch.
  watch: `"$K" watch --rev 1 key -- ${REPORT.replace(/'$/, "; exit 1'")} 2> /dev/null`,
};

for (const [name, runner] of Object.entries(RUNNERS)) {
  for (
    const setUp of [
      "true",
      "exec 9> a",
      "exec 3> a 4> b 6< a 200> c",
      "exec 4> a; ulimit -Sn 100",
      "exec 200> a; ulimit -Sn 100",
      "exec 63> a; ulimit -n 64",
      "exec 58> a; ulimit -n 64",
      "exec 200> a; ulimit -n 100",
      // Keelson starts itself again under this limit.
      "exec 3> a 9> b; ulimit -Sn 100; ulimit -v 100000000",
    ]
  ) {
    testWith([LINUX], `after \`${setUp}\`, the command of ${name} has the shell's open files and limits`, async () => {
      await bash(`${setUp}; ${REPORT}`);
      const expected = readReport();
      await bash(`rm report limits; ${setUp}; ${runner}`);
      expect(readReport()).toBe(expected);
    });
  }
}

testWith([LINUX], "the command of lock reads a process substitution", async () => {
  expect(await bash('"$K" lock name -- cat <(echo a) <(echo b)')).toBe("a\nb\n");
});

testWith([LINUX], "Keelson raises its own limit on open files", async () => {
  // Keelson has the original limit while it starts the command, so the command waits for that to end.
  const wait = 'for _ in $(seq 100); do grep -E "open files +500" /proc/$PPID/limits && exit; sleep 0.1; done';
  const output = await bash(`ulimit -n 500; ulimit -Sn 100; "$K" lock name -- sh -c '${wait}'`);
  expect(output).toMatch(/^Max open files +500 +500 /);
});
