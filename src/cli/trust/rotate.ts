/** Implements `keelson secret rotate`, which takes one step in the local secret file if the cluster is ready for it. */

import { readFileSync, statSync } from "node:fs";
import { utf8 } from "../../base/bytes.ts";
import { reading } from "../../base/errors/reading.ts";
import { Inspect, type SecretUseResponse } from "../../client/messages/mod.ts";
import { askAllMembers, clusterName, openSession, type Session } from "../../connection/mod.ts";
import {
  badArguments,
  badFeature,
  ExitCode,
  failed,
  type FlagValues,
  type Invocation,
  readInput,
} from "../../terminal/command_line/mod.ts";
import { harmlessJson } from "../../terminal/output/mod.ts";
import { DerivedCa, newSecret, readSecrets } from "../../transport/tls/mod.ts";
import { type Obstacle, obstaclesOf, type Step } from "./obstacles.ts";
import { lastingSecret, readRotation, rewrite, type Rotation, rotationText, secretsAt } from "./rotation_file.ts";
import { doneText, obstaclesText, STAGE_TEXTS, stepText } from "./rotation_text.ts";

/** No flag overrides these, since the step could cut a member off from its peers, or act on the wrong cluster. */
const FIRM_KINDS: readonly Obstacle["kind"][] = ["OTHER_SECRET", "FILE_DIFFERS", "FILE_IGNORED"];

export async function rotateSecret(invocation: Invocation): Promise<void> {
  const { flags, console } = invocation;
  if (flags.boolean("start") && flags.boolean("back")) throw badArguments("--start and --back cannot be used together");
  const recentMs = flags.duration("recent");
  if (recentMs < 0) throw badArguments("--recent must not be negative");
  const session = await openSession(invocation);
  const { format } = session.display;
  if (format !== "simple" && format !== "json") throw badFeature(`${format} not supported as output format`);
  const path = session.settings.tls?.secret?.file;
  if (path === undefined) throw badArguments("pass the cluster's secret with --secret-file or KEELSON_SECRET_FILE");
  const { file, before } = readInput(() => reading(`--secret-file ${path}`, () => load(path)), ExitCode.BAD_ARGUMENTS);

  const { step, after } = chooseStep(before, flags);
  const [cas, casAfter] = await Promise.all([casOf(before), casOf(after)]);
  const plan = { step, cas, signingCa: casAfter[0], isAbandoned: before.stage === "abandoned", recentMs };
  const found = obstaclesOf(plan, await askMembers(session, plan.signingCa));
  const { obstacles = [], overridden = [] } = Object.groupBy(
    found,
    (one) => isOverridden(one, flags) ? "overridden" : "obstacles",
  );
  const isChanged = obstacles.length === 0 && !flags.boolean("dry-run");
  if (isChanged) save(path, file, rotationText(after, file));

  const what = stepText(step, before.stage);
  if (format === "json") {
    const { stage } = isChanged ? after : before;
    console.out(
      `${harmlessJson({ step, isChanged, stage, cas: isChanged ? casAfter : cas, obstacles, overridden })}\n`,
    );
  } else {
    console.out(`Cluster: ${clusterName(session.settings)}\n`);
    if (overridden.length > 0) console.out(`Overridden:\n${obstaclesText(overridden, cas, false)}`);
    console.out(isChanged ? doneText(before.stage, after.stage) : `${STAGE_TEXTS[before.stage]}\n`);
    if (!isChanged && obstacles.length === 0) console.out(readyText(step, what, overridden));
  }
  if (obstacles.length === 0) return;
  throw failed(`not ready for ${what}; nothing was changed\n${obstaclesText(obstacles, cas, true).trimEnd()}`);
}

function readyText(step: Step, what: string, overridden: readonly Obstacle[]): string {
  const isEverywhere = step !== "abandon" && !overridden.some(({ kind }) => kind === "MEMBER_UNHEARD");
  return `${isEverywhere ? "Every member has loaded this file. " : ""}Ready for ${what}.\n`;
}

function load(path: string): { file: Uint8Array; before: Rotation } {
  if (!statSync(path).isFile()) throw new Error("it must be a regular file, because the command changes it");
  const file = readFileSync(path);
  return { file, before: readRotation(file) };
}

/** A rotation begins only with `--start`, so that repeating its last command does not begin another. */
function chooseStep(before: Rotation, flags: FlagValues): { step: Step; after: Rotation } {
  if (before.stage === "none") {
    if (flags.boolean("back")) throw failed("no rotation is in progress, and a removed secret cannot be brought back");
    if (!flags.boolean("start") && !flags.boolean("dry-run")) {
      throw failed("no rotation is in progress: begin one with --start");
    }
    return { step: "add", after: { stage: "added", old: before.old, new: readSecrets(utf8(newSecret()))[0] } };
  }
  const repeated = (flag: string) =>
    failed(`${flag} was given before: continue without it\n${STAGE_TEXTS[before.stage]}`);
  if (flags.boolean("start")) throw repeated("--start");
  if (flags.boolean("back")) {
    if (before.stage === "abandoned") throw repeated("--back");
    return { step: "abandon", after: { ...before, stage: "abandoned" } };
  }
  if (before.stage === "added") return { step: "switch", after: { ...before, stage: "switched" } };
  return { step: "remove", after: { stage: "none", old: lastingSecret(before) } };
}

function casOf(rotation: Rotation): Promise<string[]> {
  return Promise.all(secretsAt(rotation).map(async (secret) => (await DerivedCa.of(secret, "client")).name));
}

function askMembers(session: Session, ca: string): Promise<SecretUseResponse> {
  return askAllMembers(session, Inspect.secretUse, { ca }, "replace the certificate files instead");
}

function isOverridden({ kind }: Obstacle, flags: FlagValues): boolean {
  if (FIRM_KINDS.includes(kind)) return false;
  return flags.boolean("force") || (kind === "CLIENT_UNVERIFIED" && flags.boolean("clients-have-ca"));
}

function save(path: string, earlier: Uint8Array, text: string): void {
  try {
    rewrite(path, earlier, text);
  } catch (error) {
    const { code = "", message } = error as NodeJS.ErrnoException;
    const advice = ["EROFS", "EACCES", "EPERM"].includes(code)
      ? "\nRun the command as the file's owner. If it is mounted from a Kubernetes Secret, rotate a copy, and update the Secret."
      : "";
    throw failed(`cannot write ${path}: ${message}${advice}`);
  }
}
