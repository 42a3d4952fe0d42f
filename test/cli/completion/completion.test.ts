import { afterAll, beforeAll, expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { bashReply, readBashLine } from "../../../src/cli/completion/bash_line.ts";
import { startServer, type TestServer } from "../../http/support.ts";
import { runTool } from "../tool.ts";
import { builtExecutable } from "../../runner/executable.ts";

const KEELSON = builtExecutable();
/** bash's default word separators. */
const BREAKS = " \t\n\"'@><=;|&(:";

let server: TestServer;
beforeAll(async () => {
  server = await startServer();
  const keys = ["app/theme", "app/users/1", "app/users/2", "app/users/3", "apple", "two words", "a:b:c", "line\nbreak"];
  for (const key of keys) await complete("put", key, "x");
});
afterAll(() => server.stop());

async function complete(...args: string[]): Promise<string[]> {
  const environment = { ETCDCTL_ENDPOINTS: `127.0.0.1:${server.port}` };
  return (await runTool(args, { program: "keelson", environment })).out.split("\n").slice(0, -1);
}

/** The candidates for the last word, without their descriptions. */
async function offered(...words: string[]): Promise<string[]> {
  const lines = await complete("__complete", "--", "zsh", `.${words.at(-1)}`, ...words.slice(0, -1));
  return lines.map((line) => line.split("\t")[0]);
}

test("commands, flags and their values are offered", async () => {
  expect(await offered("sn")).toEqual(["snapshot"]);
  expect(await offered("snapshot", "")).toEqual(["restore", "save", "status"]);
  expect(await offered("get", "--pre")).toEqual(["--prefix"]);
  expect(await offered("get", "a", "--prefix", "--pre")).toEqual([]);
  expect(await offered("get", "a", "--write-out=j")).toEqual(["--write-out=json"]);
  expect(await offered("get", "a", "-w", "t")).toEqual(["table"]);
  expect(await offered("get", "a", "--cacert", "")).toEqual([":files"]);
  expect(await offered("snapshot", "status", "")).toEqual([":files"]);
  expect(await offered("help", "lease", "gr")).toEqual(["grant"]);
  expect(await offered("role", "grant-permission", "r", "re")).toEqual(["read", "readwrite"]);
});

test("keys are offered a folder at a time", async () => {
  expect(await offered("get", "")).toEqual(["a:b:c", "app/", "apple", "two words"]);
  expect(await offered("get", "app")).toEqual(["app/", "apple"]);
  expect(await offered("get", "app/")).toEqual(["app/theme", "app/users/"]);
  expect(await offered("get", "app/users/")).toEqual(["app/users/1", "app/users/2", "app/users/3"]);
  expect(await offered("member", "remove", "")).toHaveLength(1);
});

test("a member that cannot be reached is no error", async () => {
  expect(await offered("get", "--endpoints", "127.0.0.1:1", "--dial-timeout", "10ms", "a")).toEqual([]);
  expect(await offered("get", "--user", "nobody", "a")).toEqual([]);
});

test("a line of bash is cut into words as bash does", () => {
  expect(readBashLine(`keelson get "two wo`, BREAKS)).toEqual({
    before: ["get"],
    current: "two wo",
    quote: '"',
    keptLength: 0,
  });
  expect(readBashLine("keelson get it\\'s a:b", BREAKS)).toMatchObject({
    before: ["get", "it's"],
    current: "a:b",
    keptLength: 2,
  });
  expect(readBashLine("keelson get ", BREAKS)).toMatchObject({ before: ["get"], current: "" });
  const reply = (candidate: string, line: string) => bashReply(candidate, readBashLine(line, BREAKS));
  expect(reply("two words", "keelson get tw")).toBe("two\\ words");
  expect(reply("two words", 'keelson get "tw')).toBe("two words");
  expect(reply("a:b:c", "keelson get a:b")).toBe("b:c");
  expect(reply("--write-out=json", "keelson get --write-out=j")).toBe("json");
  expect(reply("it's", "keelson get 'it")).toBeUndefined();
  expect(reply("$(reboot)", "keelson get ")).toBe("\\$\\(reboot\\)");
});

/** What bash itself would complete a line to. */
function inBash(line: string): string[] {
  const { stdout, stderr } = spawnSync("bash", [
    "--norc",
    "-c",
    `
    keelson() { "${KEELSON}" "$@"; }
    eval "$(keelson completion bash)"
    COMP_LINE=$1 COMP_POINT=\${#1}
    _keelson keelson
    printf '%s\\n' "\${COMPREPLY[@]}"
  `,
    "bash",
    line,
  ], {
    env: { PATH: process.env.PATH, ETCDCTL_ENDPOINTS: `127.0.0.1:${server.port}` },
    encoding: "utf8",
  });
  expect(stderr).toBe("");
  return stdout.split("\n").slice(0, -1);
}

test("the script for bash completes commands and keys in bash", async () => {
  // The server runs in this process, which blocks while bash runs. So only completions that need no member can be
  // tested here.
  expect(inBash("keelson lease g")).toEqual(["grant"]);
  expect(inBash("keelson get a --write-out=ta")).toEqual(["table"]);
});

test("every shell has its script, and what is no shell is refused", async () => {
  for (const shell of ["bash", "zsh", "fish", "powershell"]) {
    expect((await complete("completion", shell)).join("\n")).toContain(" __complete ");
  }
  expect(await runTool(["completion", "tcsh"], { program: "etcdctl" })).toMatchObject({
    code: 1,
    error: 'Error: invalid argument "tcsh" for "etcdctl completion"\nSee \'etcdctl completion --help\'.\n',
  });
});
