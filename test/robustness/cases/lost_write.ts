/**
 * Tests CI itself. A defect that shows in only one of two runs must fail the case, the suite and the CI script in that
 * run.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execute } from "../../processes/execute.ts";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { type Case, check } from "../context.ts";

/** The port names the directory of a case. This keeps the inner `kill` from removing the evidence of the real one. */
const INNER_PORT_OFFSET = 1;
const RUN_MS_MAX = 150_000;
/** The case stops at the first round that had a write acknowledged. */
const LOSSY_ROUNDS = 30;

export const lostWrite: Case = {
  name: "lost_write",
  about: "a server that loses acknowledged writes in one run of two fails the CI script in that run, and only in that",
  async run(context) {
    const { directory, settings } = context;
    mkdirSync(join(directory, ".ci"));
    copyFileSync(join(PROJECT_DIRECTORY, ".ci", "steps.sh"), join(directory, ".ci", "steps.sh"));
    writeFileSync(join(directory, "server.sh"), lossyServer(directory, settings.subject));
    writeFileSync(join(directory, ".ci", "run"), ciScript(directory, settings.port + INNER_PORT_OFFSET));
    const runCi = (rounds: number) =>
      execute("bash", [join(directory, ".ci", "run")], {
        environment: { CI_SEED: String(settings.seed), ROUNDS: String(rounds) },
        timeoutMs: RUN_MS_MAX,
      });

    const lossy = await runCi(LOSSY_ROUNDS);
    const finding = /^ *FAIL kill .*(the revision went back.*|lease \d+ was granted and is gone)/m.exec(lossy.stdout)
      ?.[1];
    check(lossy.code === 1 && finding !== undefined, `the loss did not fail the run:\n${lossy.stdout}${lossy.stderr}`);
    const sound = await runCi(1);
    check(sound.code === 0, `the run without a loss failed:\n${sound.stdout}${sound.stderr}`);
    const runs = readFileSync(join(directory, "runs"), "utf8");
    check(runs === "lossy\nsound\n", `the case did not run once per CI run:\n${runs}`);
    return finding;
  },
};

/** The subject. In the first run of a case, every restart loses what was written before it. */
function lossyServer(directory: string, subject: readonly string[]): string {
  return `
    for argument; do [ "$previous" = --data-dir ] && data=$argument; previous=$argument; done
    runs='${directory}/runs'
    if [ ! -e "$data.started" ]; then
      touch "$data.started"
      if [ -e "$runs" ]; then echo sound >>"$runs"; else echo lossy >"$runs"; fi
    elif [ "$(tail -n 1 "$runs")" = lossy ] && [ -e "$data" ]; then
      mv "$data" "$data.$$"
    fi
    exec ${subject.join(" ")} "$@"
  `;
}

function ciScript(directory: string, port: number): string {
  return `
    source "$(dirname "$0")/steps.sh"
    step_robustness() {
      '${process.execPath}' '${PROJECT_DIRECTORY}/test/robustness/main.ts' --only kill --rounds "$ROUNDS" \\
        --seed "$CI_SEED" --port ${port} --subject 'bash ${directory}/server.sh'
    }
    steps() { step robustness 2; }
    main "$@"
  `;
}
