/** The state that `--to-revision`, `--to-time` and `--from` select, and whether it is this cluster's. */

import { exactTimeText, type Target } from "../../backup/mod.ts";
import { keyText } from "../../base/text/key_text.ts";
import { type Backup, Cluster, Inspect } from "../../client/messages/mod.ts";
import {
  compareWithPast,
  currentRevision,
  historySource,
  type Moment,
  momentAt,
  RollbackError,
} from "../../client/rollback/mod.ts";
import { isSameIncarnation } from "../../cluster/membership/mod.ts";
import { openCaller, openSession, Session } from "../../connection/mod.ts";
import { badArguments, type FlagValues, type Invocation } from "../../terminal/command_line/mod.ts";
import { ARCHIVE_FLAGS, LAST_READABLE } from "../backup/mod.ts";
import { clusterDoubt, currentIdentity, sharesMark } from "./identity.ts";
import { backupOrigin, type Origin, snapshotOrigin } from "./offline_origin.ts";

/** The client's default limit on responses. A larger response is requested again in smaller pages. */
const RESPONSE_SIZE_MAX = 64 * 1024 * 1024;
/** By default the client has practically no limit on requests, since servers enforce their own. */
const REQUEST_SIZE_MAX = 2 ** 31 - 1;

/** Opens a session whose message size limits default to the values above. Throws a CommandError. */
export async function openCluster(invocation: Invocation): Promise<Session> {
  const { settings, display, caller } = await openSession(invocation, { logsIn: false });
  caller.close();
  const session = new Session(invocation, {
    ...settings,
    requestSizeMax: settings.requestSizeMax || REQUEST_SIZE_MAX,
    responseSizeMax: settings.responseSizeMax || RESPONSE_SIZE_MAX,
  }, display);
  if (settings.login?.kind === "password") await session.logIn();
  return session;
}

/** Returns the kind of source that --from names. Throws a CommandError for flags that do not apply to that kind. */
export function originKind(flags: FlagValues): "history" | "backup" | "snapshot" {
  const from = flags.string("from");
  if (/^[a-z0-9]+:\/\//i.test(from)) return "backup";
  // The WAL of a database file can be incomplete too.
  const stray = ARCHIVE_FLAGS.find((flag) => flags.isSet(flag.name) && (from === "" || flag !== LAST_READABLE));
  if (stray !== undefined) throw badArguments(`--${stray.name} needs --from with a backup URL`);
  return from === "" ? "history" : "snapshot";
}

export function offlineOrigin(invocation: Invocation, prefix: Uint8Array, target: Target): Promise<Origin> {
  return originKind(invocation.flags) === "backup"
    ? backupOrigin(invocation, prefix, target)
    : snapshotOrigin(invocation, prefix, target);
}

export async function historyOrigin(session: Session, prefix: Uint8Array, target: Target): Promise<Origin> {
  // Start with a linearizable read, so that the member has applied every revision that the next requests refer to.
  const current = await currentRevision(session.caller, prefix);
  const moment = target.kind === "time" ? await bestMoment(session, target.ms) : undefined;
  const revision = target.kind === "revision" ? target.revision : moment?.revision ?? current;
  if (target.kind === "revision" && revision > current) {
    throw badArguments(`revision ${revision} is in the future: the cluster is at revision ${current}`);
  }
  return {
    source: historySource(session.caller, prefix, revision),
    revision,
    description: `revision ${revision}${target.kind === "time" ? ` (${exactTimeText(target.ms)})` : ""}`,
    words: ["--to-revision", `${revision}`],
    caveat: moment?.caveat,
  };
}

/** Returns a doubt if the backup or snapshot `name` is not known to come from the session's cluster. */
export async function originDoubt(
  session: Session,
  prefix: Uint8Array,
  name: string,
  origin: Origin,
): Promise<string | undefined> {
  const { identity, descendants = [], memberIds = [], timelineIds, source, revision } = origin;
  const own = await currentIdentity(session.caller, prefix);
  // A restored cluster may rightly lack writes that its source has, so their histories are not compared.
  if (descendants.some((descendant) => isSameIncarnation(descendant, own))) return undefined;
  const doubt = clusterDoubt(name, identity, own);
  if (doubt !== undefined) return doubt;
  const foreign = (evidence: string): string =>
    `${name} ${evidence}: it is from another cluster, or from before a restore. Check --endpoints.`;
  const evidence = await membersEvidence(session, memberIds) ?? await revisionEvidence(session, prefix, revision);
  if (evidence !== undefined) return foreign(evidence);
  // Saved snapshots and etcd's files have no marks, so only the cluster's history can confirm them.
  const comparison = await compareWithPast(session.caller, prefix, source, revision);
  if (comparison.kind === "differs") {
    return foreign(`differs in ${keyText(comparison.key)} from this cluster's revision ${revision}`);
  }
  if (comparison.kind === "agrees") return undefined;
  if (identity === undefined || !sharesMark(identity, own)) {
    return `Nothing confirms that ${name} is from this cluster: other clusters can have the same IDs, and revision ` +
      `${revision} is compacted, so it cannot be compared. Check the file and --endpoints.`;
  }
  // A clone of the cluster's disks has the same marks, but begins a timeline of its own.
  const backup = timelineIds && await currentBackup(session);
  if (backup === undefined || timelineIds!.includes(backup.timeline)) return undefined;
  const lack = backup.timeline === "" ? "this cluster reports no timeline" : `it lacks timeline ${backup.timeline}`;
  return `${name} may be a clone's backup: ${lack}, and revision ${revision} is compacted, so it cannot be compared. ` +
    "Check --from and --endpoints.";
}

/** Returns undefined unless the members have --backup-to. */
async function currentBackup(session: Session): Promise<Backup | undefined> {
  for await (const { backup } of session.caller.stream(Inspect.overview, {}, session.deadline())) return backup;
  return undefined;
}

async function membersEvidence(session: Session, memberIds: readonly bigint[]): Promise<string | undefined> {
  if (memberIds.length === 0) return undefined;
  const { members } = await session.caller.call(Cluster.memberList, { linearizable: false }, session.deadline());
  return members.some(({ ID }) => memberIds.includes(ID)) ? undefined : "has none of this cluster's members";
}

async function revisionEvidence(
  { caller }: Session,
  prefix: Uint8Array,
  revision: number,
): Promise<string | undefined> {
  const current = await currentRevision(caller, prefix);
  return revision > current ? `is of revision ${revision}, but this cluster is only at ${current}` : undefined;
}

/**
 * Finds the revision at a time. etcd members do not consult their peers for this, so all endpoints are queried, and the
 * highest revision wins.
 */
async function bestMoment({ settings, caller }: Session, ms: number): Promise<Moment> {
  if (settings.endpoints.length === 1) return await momentAt(caller, ms);
  const callers = settings.endpoints.map((endpoint) => openCaller({ ...settings, endpoints: [endpoint] }));
  const results = await Promise.allSettled(callers.map((one) => momentAt(one, ms).finally(() => one.close())));
  const [best] = results.flatMap((result) => result.status === "fulfilled" ? [result.value] : [])
    .sort((a, b) => b.revision - a.revision || Number(a.caveat !== undefined) - Number(b.caveat !== undefined));
  if (best !== undefined) return best;
  const errors = results.map((result) => (result as PromiseRejectedResult).reason);
  throw errors.find((error) => error instanceof RollbackError) ?? errors[0];
}
