/** A process whose log is never read continues, counts what it drops, and exits. */
import { afterAll, expect } from "bun:test";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LINUX } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-log-"));
// Nothing is read from it, since this process waits synchronously for the child.
const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
await once(server, "listening");
afterAll(() => {
  server.close();
  rmSync(directory, { recursive: true });
});

/** The shell holds the pipe open for reading, and never reads. */
const PIPE = "rm -f pipe; mkfifo pipe; exec 3<> pipe;";

const SCRIPTS = [
  ["standard error is a pipe", `${PIPE} "$0" "$1" stderr 2> pipe`],
  ["the output is the path of a pipe", `${PIPE} "$0" "$1" pipe`],
  ["standard error is a socket", `"$0" "$1" stderr 2> /dev/tcp/127.0.0.1/${(server.address() as AddressInfo).port}`],
];

for (const [name, script] of SCRIPTS) {
  testWith([LINUX], name, () => {
    const args = [
      "-c",
      script.replace('"$0"', 'exec "$0"'),
      process.execPath,
      join(import.meta.dirname, "noisy_process.ts"),
    ];
    const { status, stdout } = spawnSync("bash", args, { cwd: directory, encoding: "utf8", timeout: 50_000 });
    expect(status).toBe(0);
    expect(Number(stdout)).toBeGreaterThan(0);
  }, 120_000);
}
