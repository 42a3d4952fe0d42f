/** What a member prints on an interactive terminal. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { builtExecutable } from "../runner/executable.ts";

const BUILT = [builtExecutable()];
const FROM_SOURCE = [process.execPath, join(import.meta.dirname, "../../src/main.ts")];
const SERVING = /successfully notified init daemon|greeting hello/;

/** Runs a member on a terminal of its own, presses Ctrl-C when it serves, and returns the lines until it has ended. */
async function linesOf(command: readonly string[], ...flags: string[]): Promise<string[]> {
  const directory = mkdtempSync(join(tmpdir(), "keelson-terminal-"));
  const urls = ["--listen-client-urls", "--advertise-client-urls", "--listen-peer-urls"].flatMap((name, i) => {
    return [name, `unix://${directory}/${i === 2 ? "peer" : "client"}.sock`];
  });
  const member = [...command, "--data-dir", join(directory, "data"), ...urls, ...flags];
  const { promise, resolve } = Promise.withResolvers<string>();
  let text = "";
  // The shell outlives the member: what a process writes last before a terminal closes may be lost.
  // Without `noflsh`, Ctrl-C discards the output that is still in the terminal's queue, which may be a part of a line.
  const shell = Bun.spawn(["sh", "-c", 'stty noflsh; trap : INT; "$@"; echo ended; cat', "sh", ...member], {
    terminal: {
      cols: 200,
      rows: 50,
      data(terminal, data) {
        const isServing = SERVING.test(text);
        text += new TextDecoder().decode(data);
        if (!isServing && SERVING.test(text)) terminal.write("\x03");
        if (text.endsWith("ended\r\n")) resolve(text);
      },
    },
  });
  // The terminal shows the key as it is pressed, in the middle of whatever is being written.
  const lines = (await promise).replace("^C", "").split("\r\n").filter((line) => line !== "" && line !== "ended");
  shell.kill();
  await shell.exited;
  rmSync(directory, { recursive: true });
  return lines;
}

test("with --log-format json every line is JSON, on a terminal too", async () => {
  const served = await linesOf(BUILT, "--log-format", "json");
  expect(served.map((line) => JSON.parse(line).msg)).toContain("closed etcd server");
  const refused = await linesOf(BUILT, "--log-format", "json", "--heartbeat-interval", "0");
  expect(refused.map((line) => JSON.parse(line).msg)).toEqual(["failed to verify flags"]);
}, 120_000);

test("without it a terminal shows what to try, and readable lines", async () => {
  const lines = await linesOf(FROM_SOURCE);
  expect(lines.some((line) => /try +npm start -- put --endpoints unix:\S+ greeting hello/.test(line))).toBe(true);
  expect(lines.some((line) => line.startsWith("{"))).toBe(false);
}, 120_000);

test("a start on a terminal shows only readiness and what needs attention, and later records as usual", async () => {
  const lines = await linesOf(BUILT, "--unsafe-no-fsync");
  const text = lines.join("\n");
  const start = lines.slice(0, lines.findIndex((line) => line.includes("compatible with etcd")));
  expect(start.filter((line) => line.includes("INFO"))).toEqual([
    expect.stringContaining("ready to serve client requests"),
  ]);
  expect(text).not.toMatch(/default name|simple token/);
  expect(text).toMatch(/fsync is off.*closed etcd server/s);
}, 120_000);

test.each(["--log-level=info", "--log-format=console", "--log-outputs=stdout"])(
  "%s shows the whole start",
  async (flag) => {
    expect((await linesOf(BUILT, flag)).join("\n")).toMatch(/default name.*starting an etcd server/s);
  },
  120_000,
);
