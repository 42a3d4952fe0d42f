import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sealRuntime } from "../../src/build/runtime.ts";
import { programOptions } from "../runner/mod.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-runtime-"));
afterAll(() => rmSync(directory, { recursive: true }));

function file(name: string, text: string): string {
  const path = join(directory, name);
  writeFileSync(path, text);
  return path;
}

const COMPILATIONS = ["aot", "jit"] as const;

/** An executable of each kind that says that it runs. */
beforeAll(async () => {
  const runtime = readFileSync(process.execPath);
  sealRuntime(runtime);
  writeFileSync(join(directory, "runtime"), runtime, { mode: 0o755 });
  const source = file("program.ts", 'console.log("own code", process.argv.slice(2)); process.exit();');
  for (const compilation of COMPILATIONS) {
    const build = Bun.spawn([
      ...[
        process.execPath,
        "build",
        source,
        ...programOptions(compilation),
        `--outfile=${join(directory, compilation)}`,
      ],
      `--compile-executable-path=${join(directory, "runtime")}`,
    ], { stdout: "ignore" });
    expect(await build.exited).toBe(0);
  }
});

async function run(program: string, env: Record<string, string>, cwd = directory): Promise<string> {
  const child = Bun.spawn([join(directory, program), "--version"], { env, cwd, stdout: "pipe", stderr: "pipe" });
  const [out, error] = await Promise.all([child.stdout, child.stderr].map((stream) => new Response(stream).text()));
  return out + error;
}

test.each([...COMPILATIONS])(
  "no variable makes the %s executable run other code, or open a debugger's port",
  async (program) => {
    const other = file("other.ts", 'console.log("other code");');
    const own = 'own code [ "--version" ]\n';
    expect(await run(program, {})).toBe(own);
    expect(await run(program, { BUN_OPTIONS: `--preload=${other}` })).toBe(own);
    expect(await run(program, { BUN_BE_BUN: "1" })).toBe(own);
    expect(await run(program, { BUN_INSPECT: "ws://x:99999/" })).toBe(own);
    expect(await run(program, { BUN_INSPECT_PRELOAD: other })).toBe(own);
    expect(await run(program, { NODE_OPTIONS: `--import ${other}` })).toBe(own);
    const overrides = await run(program, { BUN_JSC_functionOverrides: other });
    expect(overrides).toContain("invalid JSC environment variable");
    expect(overrides).not.toContain("own code");
  },
);

test.each([...COMPILATIONS])("no file of the working directory makes the %s executable do so", async (program) => {
  const cwd = join(directory, "hostile");
  mkdirSync(cwd, { recursive: true });
  const other = file("hostile/other.ts", 'console.log("other code");');
  file("hostile/bunfig.toml", `preload = ["${other}"]`);
  file("hostile/.env", `BUN_OPTIONS=--preload=${other}`);
  file("hostile/tsconfig.json", `{"compilerOptions":{"paths":{"*":["${other}"]}}}`);
  file("hostile/package.json", `{"type":"module","imports":{"#x":"${other}"}}`);
  expect(await run(program, {}, cwd)).toBe('own code [ "--version" ]\n');
});

const NAMES = "BUN_OPTIONS BUN_BE_BUN BUN_INSPECT BUN_INSPECT_CONNECT_TO BUN_INSPECT_PRELOAD".replaceAll(" ", "\0");

test("a name that the runtime has twice is changed twice, and a runtime without one is refused", () => {
  const runtime = Buffer.from(`${NAMES}\0JSC_functionOverrides\0functionOverrides\0`);
  sealRuntime(runtime);
  expect(runtime.toString()).toEndWith("\0=UN_INSPECT_PRELOAD\0JSC_=unctionOverrides\0=unctionOverrides\0");
  expect(() => sealRuntime(Buffer.from("BUN_OPTIONS\0"))).toThrow("does not ask for BUN_BE_BUN");
});

test.each([
  ["macOS", "PATH", "\xcf\xfa\xed\xfe"],
  ["Windows", "ProgramFiles", "MZ"],
  ["Linux", "DO_NOT_TRACK", "\x7fELF"],
])("on %s, the variable %s turns crash reports off", (_system, variable, magic) => {
  const runtime = Buffer.from(`${magic}\0DO_NOT_TRACK\0${NAMES}\0functionOverrides\0setrlimit\0`, "latin1");
  sealRuntime(runtime);
  expect(runtime.toString("latin1").split("\0")[1]).toBe(variable);
});
