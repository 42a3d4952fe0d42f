import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { areReservationsLimited, RUNTIME_OPTIONS } from "../src/restart.ts";
import { startServer } from "./http/support.ts";
import { LINUX } from "./runner/requirement.ts";
import { testWith } from "./runner/test_with.ts";
import { builtExecutable, programOptions } from "./runner/mod.ts";

const KEELSON = builtExecutable();
const directory = mkdtempSync(join(tmpdir(), "keelson-restart-"));
afterAll(() => rmSync(directory, { recursive: true }));

/** An executable that says what it was started with. */
async function buildProgram(): Promise<string> {
  const source = join(directory, "program.ts");
  const program = join(directory, "program");
  writeFileSync(
    source,
    `import { restartAsServer } from ${JSON.stringify(join(import.meta.dir, "../src/restart.ts"))};
    if (process.argv[2] !== "tool") restartAsServer();
    const { pid, argv0, argv, env } = process;
    console.log(JSON.stringify({ pid, argv0, args: argv.slice(2), env }));
    process.exit(3);`,
  );
  const build = Bun.spawn([process.execPath, "build", source, ...programOptions(), `--outfile=${program}`], {
    stdout: "ignore",
  });
  expect(await build.exited).toBe(0);
  return program;
}

testWith(
  [LINUX],
  "a server starts itself again with the runtime's options, and is otherwise the same process",
  async () => {
    const program = await buildProgram();
    const run = async (args: string[], env: Record<string, string> = {}) => {
      const child = Bun.spawn([program, ...args], { env, stdout: "pipe" });
      const said = JSON.parse(await new Response(child.stdout).text());
      expect(await child.exited).toBe(3);
      expect(said).toMatchObject({ pid: child.pid, argv0: program, args });
      return said.env;
    };
    expect(await run(["--name", "a b"], { HOME: "/" })).toEqual({ HOME: "/", ...RUNTIME_OPTIONS });
    expect(await run([])).toEqual({ ...RUNTIME_OPTIONS });

    // A value that the operator has set is kept, and tools do not restart because they gain nothing by it.
    const [name] = Object.keys(RUNTIME_OPTIONS) as [string];
    expect(await run(["--name=a"], { [name]: "77777" })).toEqual({ ...RUNTIME_OPTIONS, [name]: "77777" });
    expect(await run(["tool"], { NODE_TLS_REJECT_UNAUTHORIZED: "0" })).toEqual({});
  },
  120_000,
);

test.each([
  ["0\n", "Max data size  unlimited  unlimited  bytes\nMax stack size  8388608  unlimited  bytes", false],
  ["2\n", "", true],
  ["1\n", "Max data size  1024000000  unlimited  bytes", true],
  ["", "Max address space  1024000000  unlimited  bytes", true],
  ["", "", false],
])("with overcommit_memory %j and the limits %j, reservations are limited: %j", (mode, limits, isLimited) => {
  expect(areReservationsLimited((path) => path.endsWith("limits") ? limits : mode)).toBe(isLimited);
});

testWith([LINUX], "the command of `lock` gets the user's runtime options, and none of ours", async () => {
  const server = await startServer();
  try {
    const args = [`--endpoints=127.0.0.1:${server.port}`, "lock", "a", "/usr/bin/env"];
    // The limit causes the restart.
    const child = Bun.spawn([
      "/bin/sh",
      "-c",
      'ulimit -d 100000000; exec /usr/bin/env -i "$@"',
      "sh",
      "MIMALLOC_ARENA_RESERVE=128MiB",
      KEELSON,
      ...args,
    ]);
    const names = (await new Response(child.stdout).text()).match(/^\w+/gm)?.toSorted();
    expect(names).toEqual(["ETCD_LOCK_KEY", "ETCD_LOCK_REV", "KEELSON_FENCING_TOKEN", "MIMALLOC_ARENA_RESERVE"]);
  } finally {
    await server.stop();
  }
}, 30_000);
