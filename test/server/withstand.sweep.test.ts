/** Commands as real processes whose terminals and pipes go away. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { until } from "../harness/until.ts";
import { startServer, type TestServer } from "../http/support.ts";
import { runTool } from "../cli/tool.ts";
import { builtExecutable } from "../runner/executable.ts";

const KEELSON = builtExecutable();

let server: TestServer;
let environment: Record<string, string>;
beforeAll(async () => {
  server = await startServer();
  environment = { ETCDCTL_ENDPOINTS: `127.0.0.1:${server.port}` };
});
afterAll(() => server.stop());

async function keelson(...args: string[]): Promise<string> {
  return (await runTool(args, { program: "keelson", environment })).out;
}

/** Runs a command on a terminal, calls `then` once its output matches, and returns its exit code. */
async function onTerminal(args: string[], expected: RegExp, then: (terminal: Bun.Terminal) => void) {
  let text = "";
  let isOver = false;
  const child = Bun.spawn([KEELSON, ...args], {
    env: { PATH: process.env.PATH, ...environment },
    terminal: {
      cols: 80,
      rows: 24,
      data(terminal, data) {
        text += new TextDecoder().decode(data);
        if (isOver || !expected.test(text)) return;
        isOver = true;
        then(terminal);
      },
    },
  });
  return await child.exited;
}

/** All that a command shows on a terminal. The shell outlives it, since output may be lost or late when a terminal closes. */
async function shownBy(...args: string[]): Promise<string> {
  const END = "ended\r\n";
  let text = "";
  await using _shell = Bun.spawn(["sh", "-c", '"$@"; echo ended; exec cat', "sh", KEELSON, ...args], {
    env: { PATH: process.env.PATH, ...environment },
    terminal: { cols: 80, rows: 24, data: (_, data) => void (text += new TextDecoder().decode(data)) },
  });
  await until(() => text.endsWith(END), () => `the end of the command, after: ${text}`);
  return text.slice(0, -END.length);
}

test("a watch ends when nobody reads it any more", async () => {
  const script = `"$0" watch pipe | head -n 1; echo "\${PIPESTATUS[0]}"`;
  const child = Bun.spawn(["bash", "-c", script, KEELSON], {
    env: { PATH: process.env.PATH, ...environment },
    stdout: "pipe",
  });
  const output = new Response(child.stdout).text();
  while (child.exitCode === null) {
    await keelson("put", "pipe", "x");
    await Bun.sleep(20);
  }
  expect(await output).toBe("PUT\n141\n");
}, 120_000);

test("output that finds no room is one line, and no success", async () => {
  await keelson("put", "room", "x");
  const child = Bun.spawn([KEELSON, "get", "room"], {
    env: { PATH: process.env.PATH, ...environment },
    stdout: Bun.file("/dev/full"),
    stderr: "pipe",
  });
  expect([await new Response(child.stderr).text(), await child.exited]).toEqual([
    "Error: standard output cannot be written: no space left on device\n",
    1,
  ]);
}, 120_000);

test("a lock is free as soon as its terminal is closed, or Ctrl-C is pressed", async () => {
  for (
    const end of [(terminal: Bun.Terminal) => terminal.close(), (terminal: Bun.Terminal) => terminal.write("\x03")]
  ) {
    await onTerminal(["lock", "door"], /door\/[0-9a-f]+/, end);
    expect(await keelson("get", "door", "--prefix")).toBe("");
    expect(await keelson("lease", "list")).toBe("found 0 leases\n");
  }
}, 120_000);

test("on a terminal values do nothing to it, and a transaction survives a typing error", async () => {
  await keelson("put", "evil", "\x1b]0;owned\x07{}");
  expect(await shownBy("get", "evil")).toContain("evil\r\n\\x1b]0;owned\\x07{}\r\n");
  await keelson("put", "two\nlines", "x");
  expect(await shownBy("get", "two", "--prefix")).toBe("two\\x0alines\r\nx\r\n");
  let step = 0;
  const typed = ["nonsense\r", "\r", "put typed right\r", "\r", "\r"];
  const code = await onTerminal(["txn"], /compares:/, (terminal) => {
    const next = () => {
      terminal.write(typed[step++]);
      if (step < typed.length) setTimeout(next, 50);
    };
    next();
  });
  expect([code, await keelson("get", "typed")]).toEqual([0, "typed\nright\n"]);
}, 120_000);
