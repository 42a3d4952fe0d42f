/**
 * npm run test:compiled               the quick tests of FOLDERS, compiled ahead of time as the executable is
 * npm run test:compiled -- --sweeps   their sweeps instead
 *
 * `bun test --aot` also passes if it has interpreted a module, or compiled a file without its types. This run then fails.
 *
 * The run also fails if the compiler warns, if a test is skipped, or if a file runs none. It leaves out the files that
 * test their subject in a child process. It takes about 50 s of CPU time, and the sweeps about 95 s.
 */
import { spawnSync } from "node:child_process";
import { globSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { isAbsolute, join, resolve } from "node:path";
import { readOptions } from "../harness/options.ts";
import { CACHE_ROOT, PROJECT_DIRECTORY } from "../runner/cache.ts";

const FOLDERS = ["base", "cluster", "member", "replication", "state", "storage", "transport"];
/** These test their subject in a child process, which would run it from source. */
const LEFT_OUT = ["test/replication/group.sweep.test.ts", "test/transport/tls/system_authorities.test.ts"];

const { sweeps } = readOptions({ sweeps: { type: "boolean", default: false } });
process.chdir(PROJECT_DIRECTORY);
const files = globSync(`test/{${FOLDERS}}/**/*.test.ts`).sort()
  .filter((file) => sweeps ? file.endsWith(".sweep.test.ts") : !/\.(sweep|nightly)\.test\.ts$/.test(file))
  .filter((file) => !LEFT_OUT.includes(file));

const directory = join(CACHE_ROOT, "compiled_tests");
const reportPath = join(directory, "report.xml");
const loadedPath = join(directory, "loaded.json");
const PRELOAD = join(import.meta.dirname, "preload.ts");

/** The compiler finds the same modules as the bundler: those that imports name by a constant path. */
async function compiledModules(): Promise<Set<string>> {
  const entrypoints = [...files, PRELOAD, "test/harness/preload.ts"];
  const options = { target: "bun", splitting: true, ignoreDCEAnnotations: true, metafile: true } as const;
  const { metafile } = await Bun.build({ entrypoints, ...options });
  return new Set(Object.keys(metafile!.inputs).map((path) => resolve(path)));
}

async function problemsOf(output: string): Promise<string[]> {
  const report = readFileSync(reportPath, "utf8");
  const compiled = await compiledModules();
  const loaded: string[] = JSON.parse(readFileSync(loadedPath, "utf8"));
  const tested = new Set(report.match(/(?<=<testcase [^>]* file=")[^"]+/g));
  // A package may have other entry points for the bundler than for the tests.
  const own = loaded.filter((path) => isAbsolute(path) && !path.includes("/node_modules/"))
    // The key of a JSON module ends with "?json".
    .map((path) => path.replace(/\?json$/, ""));
  return [
    // A warning is a type error, or says that the code differs from an executable's.
    ...output.match(/^warn: TS\d+.*/gm) ?? [],
    ...files.filter((file) => !tested.has(file)).map((file) => `${file} has run no test`),
    ...report.includes("<skipped") ? ["a test was skipped"] : [],
    ...own.filter((path) => !compiled.has(path)).map((path) => `${path} was loaded from source`),
    ...files.filter((file) => readFileSync(file, "utf8").includes("process.execPath"))
      .map((file) => `${file} starts Bun, which runs the sources; add the file to LEFT_OUT`),
  ];
}

rmSync(directory, { recursive: true, force: true });
mkdirSync(directory, { recursive: true });
const { status, stderr } = spawnSync(process.execPath, [
  ...["test", "--aot", "--no-compile-function-source", "--timeout=120000", "--only-failures", `--preload=${PRELOAD}`],
  ...["--reporter=junit", `--reporter-outfile=${reportPath}`, ...files.map((file) => `./${file}`)],
], {
  env: { ...process.env, AWS_EC2_METADATA_DISABLED: "true", NO_COLOR: "1", KEELSON_LOADED_MODULES: loadedPath },
  stdio: ["ignore", "inherit", "pipe"],
  encoding: "utf8",
  maxBuffer: Infinity,
});
console.error(stderr);
const problems = status === 0 ? await problemsOf(stderr) : ["the compiled tests have failed"];
for (const problem of problems) console.log(`FAIL ${problem}`);
if (problems.length === 0) console.log(`ok   ${stderr.match(/^Ran .*/m)} All were compiled ahead of time.`);
process.exitCode = problems.length === 0 ? 0 : 1;
