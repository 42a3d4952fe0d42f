/**
 * Checks the Promela models in this folder with Spin: `bun test/models/main.ts [MODEL...]`.
 *
 * A model guards each of its rules with `#ifdef WITHOUT_NAME` or `#ifndef WITHOUT_NAME`, and may list its bounds in
 * lines such as `// configuration: -DA=1 -DB=2`. With all rules, a complete search of each configuration must find no
 * error. Without any one rule, an assertion must fail in at least one configuration.
 *
 * The models describe Keelson's extensions of Raft. `npm run test:models` checks all, and `-- NAME` selects one. When
 * you change a rule in the code, change the model too. To read a counterexample, run these commands in an empty
 * directory, with the definitions of a configuration added to both `spin` commands:
 *
 *   cp CHECKOUT/test/models/NAME.pml . && spin -DWITHOUT_RULE -run NAME.pml && spin -DWITHOUT_RULE -t -p -g NAME.pml
 */
import { execFile } from "node:child_process";
import { globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";

const MEMORY_MAX_MB = 3000;
const DEPTH_MAX = 1_000_000;
const JOB_COUNT = Math.min(2, availableParallelism());

interface Search {
  readonly stateCount: number;
  /** The expression of the assertion that failed, if one did. */
  readonly violation: string | undefined;
  /** Whether the search has visited every state and found no error. */
  readonly hasPassed: boolean;
  readonly output: string;
}

const run = promisify(execFile);

/** Generates, compiles and runs the verifier. A search that is expected to end early is not worth optimizing. */
async function search(path: string, definitions: readonly string[], optimization: "-O0" | "-O2"): Promise<Search> {
  const cwd = mkdtempSync(join(tmpdir(), "keelson-model-"));
  try {
    await run("spin", [...definitions, "-a", path], { cwd });
    await run("gcc", [optimization, "-w", "-DSAFETY", `-DMEMLIM=${MEMORY_MAX_MB}`, "-o", "pan", "pan.c"], { cwd });
    const { stdout: output } = await run("./pan", [`-m${DEPTH_MAX}`, "-w24", "-n"], { cwd });
    const isCut = /Search not completed|max search depth too small|out of memory|MEMLIM bound/.test(output);
    return {
      stateCount: Number(/(\S+) states, stored/.exec(output)?.[1]),
      // Spin reports an index beyond an array as an assertion too, but that is a fault of the model.
      violation: /assertion violated (?!.*invalid array index)(.*) \(at depth/.exec(output)?.[1].trim(),
      hasPassed: !isCut && /, errors: 0$/m.test(output),
      output,
    };
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

function report(isOk: boolean, text: string): void {
  console.log(`${isOk ? "ok  " : "FAIL"} ${text}`);
  if (!isOk) process.exitCode = 1;
}

async function checkWhole(path: string, configuration: readonly string[]): Promise<void> {
  const { hasPassed, stateCount, output } = await search(path, configuration, "-O2");
  const name = [basename(path), ...configuration].join(" ");
  report(hasPassed, `${name}: ${hasPassed ? `${stateCount.toLocaleString("en")} states` : `\n${output}`}`);
}

async function checkWithout(path: string, configurations: readonly string[][], rule: string): Promise<void> {
  for (const configuration of configurations) {
    const { violation } = await search(path, [...configuration, `-D${rule}`], "-O0");
    if (violation !== undefined) return report(true, `${basename(path)} ${rule}: violates ${violation}`);
  }
  report(false, `${basename(path)} ${rule}: no assertion fails`);
}

function checksOf(path: string): (() => Promise<void>)[] {
  const text = readFileSync(path, "utf8");
  const listed = [...text.matchAll(/^\/\/ configuration:(.*)$/gm)].map(([, line]) => line.match(/\S+/g) ?? []);
  const configurations = listed.length > 0 ? listed : [[]];
  const rules = new Set(text.match(/(?<=^\s*#\s*ifn?def\s+)WITHOUT_\w+/gm));
  if (rules.size === 0) throw new Error(`${path} has no rule that can be removed`);
  return [
    ...configurations.map((configuration) => () => checkWhole(path, configuration)),
    ...[...rules].map((rule) => () => checkWithout(path, configurations, rule)),
  ];
}

const names = process.argv.length > 2 ? process.argv.slice(2) : globSync("*.pml", { cwd: import.meta.dirname }).sort();
if (names.length === 0) throw new Error(`${import.meta.dirname} has no model`);
const checks = names.flatMap((name) => checksOf(join(import.meta.dirname, `${basename(name, ".pml")}.pml`)));
await Promise.all(Array.from({ length: JOB_COUNT }, async () => {
  while (checks.length > 0) await checks.shift()!();
}));
