/** Reports the conditions that the server process knows but its `Member` does not, and logs the wait for a quorum. */

import { resolve } from "node:path";
import { shellWord } from "../base/text/key_text.ts";
import {
  certificateCondition,
  type Condition,
  condition,
  type ConditionCode,
  conditionOf,
  fill,
  find,
  isAutopilots,
  isConflict,
  withoutPrivateFacts,
} from "../base/conditions/condition.ts";
import { SHORTFALL } from "../base/conditions/table.ts";
import { BACKUP_LAG_WARNING_MS } from "../base/limits.ts";
import { TEMPLATE_WARNING_MS } from "../base/thresholds.ts";
import type { Config, Doubt } from "../config/mod.ts";
import type { Clock } from "../io/clock.ts";
import type { Logger } from "../io/log.ts";
import type { Member } from "../member/mod.ts";
import { idText, quorumOf } from "../cluster/membership/mod.ts";
import type { PeerStatistics } from "../cluster/peer/mod.ts";
import { SLIPS } from "../terminal/command_line/mod.ts";
import type { Budget, GuestLimit } from "../transport/admission/mod.ts";
import { type CertificateUse, clientCertificateCondition, type Expiry } from "../transport/tls/mod.ts";
import type { BackupSupervisor } from "./backup/mod.ts";

const LOOK_MS = 500;
/** Members that start together find each other within this time, and log nothing. */
const FIRST_WARNING_MS = 2000;
const WARNING_INTERVAL_MS = 30_000;

export interface QuorumWatchParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly member: Pick<Member, "id" | "members" | "onLeaderLost">;
  readonly peers: PeerStatistics;
}

export interface ProcessState extends QuorumWatchParts {
  readonly isReady: boolean;
  readonly expiries: readonly Expiry[];
  /** The expiring certificates of clients. */
  readonly certificates?: readonly CertificateUse[];
  /** The background tasks that currently fail, by the codes of their conditions. */
  readonly failing?: { readonly [Code in ConditionCode]?: boolean };
  readonly isShortOf?: Budget["isShortOf"];
  /** The limit that recently caused unauthenticated clients (guests) to be refused, if any. */
  readonly guestLimit?: GuestLimit;
  readonly frontStall?: Condition;
  readonly backup?: Pick<
    BackupSupervisor["statistics"],
    "lagMs" | "obstacle" | "loss" | "spaceWarning" | "retentionWarning" | "keyWarning"
  >;
}

export function processConditions(state: ProcessState): Condition[] {
  const { clock, isReady, backup } = state;
  return [
    !isReady && conditionOf("STARTING"),
    lostQuorum(state),
    state.frontStall,
    backup && backup.lagMs >= BACKUP_LAG_WARNING_MS &&
    condition("BACKUP_LATE", { lagMs: Math.round(backup.lagMs / 1000) * 1000 }),
    backup?.obstacle,
    backup?.loss,
    backup?.spaceWarning,
    backup?.retentionWarning,
    backup?.keyWarning,
    ...certificateConditions(state.expiries, clock.wallMs()),
    clientCertificateCondition(state.certificates ?? [], clock.wallMs()),
    ...Object.entries(state.failing ?? {}).map(([code, isFailing]) => isFailing && conditionOf(code as ConditionCode)),
    state.isShortOf?.bytes && conditionOf("CLIENT_MEMORY_LOW"),
    state.isShortOf?.connections && conditionOf("CONNECTIONS_LOW"),
    state.guestLimit && conditionOf("GUESTS_REFUSED", {
      limit: state.guestLimit + (state.guestLimit === "--max-connections" ? " and the limit on file descriptors" : ""),
    }),
  ].flatMap((one) => one || []);
}

/** A template may be unable to avoid an empty or repeated value, so those warnings end by themselves. */
export function doubtCondition({ setting, slip, isSensitive }: Doubt, uptimeMs: number): Condition {
  const isMeant = uptimeMs >= TEMPLATE_WARNING_MS && (slip === "empty" || slip === "emptyEntry" || slip === "repeated");
  return condition(isSensitive && !isMeant ? "SETTING_DOUBTFUL" : "SETTING_NOTED", {
    setting,
    slip,
    problem: SLIPS[slip],
  });
}

/** Returns a condition for the certificate file that expires first, and for any other that needs attention. */
function certificateConditions(expiries: readonly Expiry[], nowMs: number): Condition[] {
  const files = [...new Map(expiries.map((one) => [one.file, one])).values()].sort((a, b) =>
    a.notAfterMs - b.notAfterMs
  );
  return files.map(({ file, notAfterMs, lastNotAfterMs = notAfterMs }) =>
    notAfterMs < nowMs && lastNotAfterMs >= nowMs
      ? condition("CA_EXPIRED", { file })
      : certificateCondition(notAfterMs - nowMs, file)
  ).filter(({ severity }, index) => index === 0 || severity !== "fine");
}

/**
 * Returns the conditions for pages that need no login. With authentication enabled, they must not reveal a directory,
 * a backup URL or a grant. A conflict that the autopilot finds before the member serves is shown in full, since no user
 * could log in to see it.
 */
export function publicConditions({ conditions, facade }: Member): Condition[] {
  if (facade.access.isOpen) return conditions;
  const isExempt = (one: Condition): boolean => isConflict(one) && find(conditions, "STARTING") !== undefined;
  return conditions.map((one) => {
    if (isAutopilots(one) && !isExempt(one)) return { ...one, facts: {}, text: "see its log", remedy: undefined };
    if (one.code !== "BELOW_FLOOR") return withoutPrivateFacts(one);
    return conditionOf(one.code, { ...one.facts, recoverCommand: "the `keelson recover` command in its log" });
  });
}

/** Returns the `keelson recover` command line for this member's directories and backup. It works in any directory. */
export function recoverCommand({ dataDir, walDir, isWalDirDedicated, backup, backupKeyFile }: Config): string {
  const pathWord = (path: string): string => shellWord(resolve(path));
  return [
    `keelson recover --data-dir ${pathWord(dataDir)}`,
    isWalDirDedicated && `--wal-dir ${pathWord(walDir)}`,
    backup && `--archive ${shellWord(backup.address)}`,
    backup && backupKeyFile && `--backup-key-file ${pathWord(backupKeyFile)}`,
  ].filter(Boolean).join(" ");
}

/**
 * Waits for `ready`. Meanwhile it periodically logs which peers are missing, and calls `onLook`. Afterwards it logs the
 * missing peers whenever the member has lost both its leader and its quorum.
 */
export async function awaitQuorum(parts: QuorumWatchParts, ready: Promise<unknown>, onLook: () => void): Promise<void> {
  const { clock, log, member } = parts;
  let warningDueMs = clock.monotonicMs() + FIRST_WARNING_MS;
  const warn = (message: string): void => {
    const lost = lostQuorum(parts);
    const nowMs = clock.monotonicMs();
    if (lost === undefined || nowMs < warningDueMs) return;
    log.warn(message, { "local-member-id": idText(member.id), reason: fill(SHORTFALL, lost.facts) });
    warningDueMs = nowMs + WARNING_INTERVAL_MS;
  };
  const timer = clock.every(LOOK_MS, () => {
    onLook();
    warn("waiting for a quorum before serving clients");
  });
  await ready.finally(() => timer.cancel());
  warningDueMs = 0;
  member.onLeaderLost(() => warn("waiting for a quorum"));
}

/**
 * Returns a QUORUM_LOST condition that names the unreachable voters. Returns undefined if the member reaches a quorum,
 * or does not know its cluster yet.
 */
function lostQuorum({ member, peers }: QuorumWatchParts): Condition | undefined {
  const voters = member.members.filter(({ isLearner }) => !isLearner);
  const known = new Map(peers.entries());
  const away = voters.filter(({ id }) => id !== member.id && !known.get(id)?.isActive);
  const upCount = voters.length - away.length;
  const neededCount = quorumOf(voters.length);
  if (away.length === 0 || upCount >= neededCount) return undefined;
  const missing = away.map(({ id, name, peerUrls }) => {
    // Strip the failed request's method and URL, since the text already has the peer URL.
    const cause = known.get(id)?.lastFailure?.replace(/^(?:GET|POST) \S+: /, "");
    return `${name || idText(id)} at ${peerUrls.join(",")}${cause === undefined ? "" : ` (${cause})`}`;
  });
  return condition("QUORUM_LOST", { upCount, voterCount: voters.length, neededCount, missing });
}
