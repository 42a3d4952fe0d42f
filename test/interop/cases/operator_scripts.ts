/**
 * Runs the scripts in test/compatibility/scripts with the last release, and again with the server under
 * test. A script stops at its first unexpected exit code, and prints one JSON value on each line, such as a command's
 * output or an expected exit code.
 *
 * The case compares the exit codes and the JSON. Before a command refuses anything new, add the job that would do it on
 * purpose, with the flag that lets it through.
 */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { execute } from "../../processes/execute.ts";
import { RELEASE } from "../cluster/releases.ts";
import type { Case, Context } from "../context.ts";
import { MissingRequirement, PROJECT_DIRECTORY } from "../tools.ts";

const SCRIPTS = join(PROJECT_DIRECTORY, "test/compatibility/scripts");
/** A plan file has a random name, and a later release may warn of more. */
const FREE_FIELDS = ["planFile", "warnings"];

export const operatorScripts: Case = {
  name: "operator_scripts",
  about: "operators' scripts get the same exit codes and JSON as from the last release",
  needs: [RELEASE],
  async run(context) {
    const { subject } = context.settings;
    if (/\s/.test(subject)) throw new MissingRequirement("needs an executable as the subject, to put it on the PATH");
    const scripts = readdirSync(SCRIPTS).sort();
    const released = await runScripts(context, "released", scripts, RELEASE.path);
    const current = await runScripts(context, "current", scripts, subject);
    for (const name of scripts) {
      assert.deepEqual({ [name]: withFieldsOf(released[name], current[name]) }, { [name]: released[name] });
    }
    return `${Object.values(released).flat().length} outputs and exit codes`;
  },
};

/** Returns the values that each script prints. `program` is both the command and the two new clusters. */
async function runScripts(
  context: Context,
  label: string,
  scripts: readonly string[],
  program: string,
): Promise<Record<string, unknown[]>> {
  const directory = join(context.directory, label);
  const command = resolve(program);
  mkdirSync(directory);
  symlinkSync(command, join(directory, "keelson"));
  // The same advertised port gives a cluster the same IDs in every run.
  const [production, staging] = await Promise.all(
    [90, 91].map((offset) =>
      context.startServer("subject", { command, directory, advertisedPort: context.settings.port + offset })
    ),
  );
  const environment = {
    PATH: `${directory}:${process.env.PATH}`,
    TMPDIR: directory,
    RELEASE: RELEASE.path,
    STAGING: staging.endpoint,
  };
  // A variable would conflict with the flag of the commands that go to staging.
  const prelude = `keelson() { [[ $1 = config || $* = *--endpoints* ]] || set -- "$@" --endpoints ${production.endpoint}
    command keelson "$@"; }`;
  const printed: Record<string, unknown[]> = {};
  for (const name of scripts) {
    const args = ["-eo", "pipefail", "-c", `${prelude}; source "$0"`, join(SCRIPTS, name)];
    const { code, stdout, stderr } = await execute("bash", args, { directory, environment });
    assert.equal(code, 0, `${name} has failed in the run ${label}:\n${stderr}`);
    printed[name] = stdout.trim().split("\n")
      .map((line) => JSON.parse(line, (key, value) => FREE_FIELDS.includes(key) ? undefined : value));
  }
  await Promise.all([production.stop("SIGKILL"), staging.stop("SIGKILL")]);
  return printed;
}

/** Returns `value` without the fields that `model` lacks, since a release may add some. Arrays keep their length. */
function withFieldsOf(model: unknown, value: unknown): unknown {
  if (typeof model !== "object" || typeof value !== "object" || model === null || value === null) return value;
  const fields = Object.entries(value).filter(([key]) => Array.isArray(value) || key in model)
    .map(([key, field]) => [key, withFieldsOf(Reflect.get(model, key), field)]);
  return Array.isArray(value) ? fields.map(([, field]) => field) : Object.fromEntries(fields);
}
