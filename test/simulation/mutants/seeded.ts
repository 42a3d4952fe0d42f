/** Bugs that are seeded in the sources, and each row of the verdict table disabled. The tests must find them all. */

import { globSync } from "node:fs";
import type { Feature } from "../deployment/setup.ts";
import type { WorldChoice } from "../worlds.ts";
import { type Change, ROOT, sourceOf } from "./change.ts";
import { RARE_BUGS, type RareBug } from "./rare_bugs.ts";

export interface SeededBug {
  readonly name: string;
  readonly world: WorldChoice;
  readonly changes: readonly Change[];
  readonly rare?: RareBug;
}

const MEMBERSHIP: readonly Feature[] = ["processes", "network", "membership"];
const DISKS: readonly Feature[] = ["processes"];
const BACKUP: readonly Feature[] = ["membership", "backup"];
const OLD_DISKS: readonly Feature[] = ["network", "membership", "old-disks", "restores", "backup"];
/** Fewer features for the rows that seeds with all of them seldom need. */
const ROW_FEATURES: Readonly<Record<string, readonly Feature[]>> = {
  unused: ["membership"],
  copied: ["old-disks"],
  removed: ["old-disks"],
  outdatedByBackup: ["old-disks", "backup"],
  onlyVoterReverted: ["old-disks", "membership"],
  restoredBesideServing: ["restores"],
  replaced: ["restores"],
};

/** `module` is the end of a path in `src`, without `.ts`. `before` occurs exactly once in the files that it matches. */
type Replacement = [module: string, before: string, after: string];

/** Rows with the same name are one bug. */
const IN_MEMBERS: readonly [name: string, ...Replacement][] = [
  ["commit-earlier-term", "raft/replication", "if (!state.log.matches(index, state.term)) return false;", ""],
  ["keep-torn-tail", "wal", "await file.truncate(end.offset);\n    await file.syncData();", ""],
  ["renew-expired-lease", "lessor", " || this.#schedule.expiryMs(lease) <= now", ""],
  ["skip-fsync", "wal", "file.writeDurable(rest,", "file.write(rest,"],
  ["skip-directory-fsync", "wal", "await this.#timed(this.#disk.syncDirectory(this.#options.directory));", ""],
  ["forget-vote", "wal/record", "writeVarint64(data, size, state.vote)", "writeVarint64(data, size, 0n)"],
  ["send-wal-from-segment-start", "wal/cursor", "entry.index < this.#nextIndex || ", ""],
  [
    "acknowledge-early",
    "log_writer",
    "append.mustSync), append);",
    "append.mustSync), append); this.#parts.onWritten(append.messages.splice(0));",
  ],
  ["skip-checkpoint-fsync", "bolt/writer", "(area, position);\n    await file.syncData();", "(area, position);"],
  ["receive-database-without-fsync", "snapshot_directory", "file.syncData();\n        await check", "check"],
  ["charge-steps-not-time", "admission/scheduler", "!.charge(nowMs - this.#enteredMs);", "!.charge(QUANTUM_MS);"],
  [
    "starve-background-work",
    "admission/scheduler",
    "hasBackground = this.",
    "hasBackground = !this.#root.isBacklogged && this.",
  ],
  ["lose-wake-up-of-full-ring", "relay/link", "if (size > 0 && this.#input.takeRoomWish())", "if (false)"],
  ["send-reused-ring", "stages/splice", "target.keepCopy!();", ""],
  ["skip-fsync-on-stage", "wal/append_job", "file.writeDurable(", "file.write("],
  [
    "reuse-lent-memory",
    "wal",
    "const { size, crc } = await this.#timed(this.#options.stage!.run(WAL_APPEND_JOB, input, memory, this.#tail.file));",
    `const { bytes } = memory;
    const running = this.#options.stage!.run(WAL_APPEND_JOB, input, memory, this.#tail.file);
    bytes.set(entries[0].data, 32 * entries.length + writer.length + 1);
    const { size, crc } = await this.#timed(running);`,
  ],
  [
    "reuse-lent-pages",
    "bolt/output",
    "const parts = buffers.stageFor(file, this.#totalSize)?.run(BOLT_PAGES_JOB, input, buffer, file) ??",
    `const { bytes } = buffer;
    const staged = buffers.stageFor(file, this.#totalSize)?.run(BOLT_PAGES_JOB, input, buffer, file);
    if (staged !== undefined) bytes.fill(0, input.size >> 2, input.size >> 1);
    const parts = staged ??`,
  ],
  [
    "reuse-lent-batch",
    "stages/checksum_batches",
    "return this.#stage.run(CHECKSUM_JOB, fill, memory).then(giveBack);",
    `this.#free!.push(memory);
    return this.#stage.run(CHECKSUM_JOB, fill, memory);`,
  ],
  ["read-without-read-index", "loop/requests", "if (leadership.canReadAlone)", "if (this.#parts.raft.leader !== 0n)"],
  ["apply-twice", "bootstrap", "if (entry.index <= this.#appliedIndex)", "if (entry.index < this.#appliedIndex)"],
  ["ignore-removals", "own_membership", "applied.memberId });", "applied.type === 1 ? 0n : applied.memberId });"],
  [
    "judge-membership-change-once",
    "reconfiguration",
    "        const error = this.#whyNot(queued);",
    "const error = undefined;",
  ],
  ["come-back-without-a-log", "startup/joining", "known.clientUrls.length === 0", "true"],
  ["retry-publication-at-once", "publication", "await Promise.race([tasks.sleep(RETRY_MS), interrupted]);", ""],
  [
    "send-proposal-again",
    "peer",
    "let isSent",
    "if (message.type === MessageType.PROPOSAL) this.last = message; let isSent",
  ],
  ["send-proposal-again", "peer", "attach(exchange);", "attach(exchange); if (this.last) this.send(this.last);"],
  // The rules by which a write is proposed again, and their exceptions.
  ["never-repeat", "sender", "if (term <= this.appliedTerm) return;", "return;"],
  [
    "repeat-before-a-later-term-is-applied",
    "driver",
    "applied(index);",
    "applied(index); term = this.#parts.raft.term;",
  ],
  ["send-no-fence", "raft/proposal", "message.term = fence.term;", ""],
  [
    "append-a-fenced-proposal-in-a-later-term",
    "raft/terms",
    "if (term === 0 ||",
    "if (message.type === MessageType.PROPOSAL || term === 0 ||",
  ],
  [
    "hold-a-proposal-without-its-fence",
    "proposer",
    "hold(entry.data, fence, nowMs)",
    "hold(entry.data, undefined, nowMs)",
  ],
  [
    "drop-fenced-proposals-in-a-transfer",
    "proposer",
    "else this.#forwarded.hold(",
    "else if (message.term === 0) this.#forwarded.hold(",
  ],
  ["repeat-after-a-snapshot", "log_writer", "sender.onSkipped();", ""],
  ["fence-for-an-older-leader", "proposer", "honorsFences(raft.leader)", "true"],
  ["post-a-fence-to-an-older-program", "pipeline", 'isFenced(message) ? FENCED_PROPOSAL_PATH : "/raft"', '"/raft"'],
  ["stream-a-fence-to-an-older-program", "stream_writer", "announcesFencesAndLogouts(exchange.headers)", "true"],
  [
    "stream-a-fence-to-an-older-program",
    "peer_status",
    "= announcesFencesAndLogouts(fields)",
    "||= announcesFencesAndLogouts(fields)",
  ],
  ["fail-at-an-old-auth-revision", "pending_proposals", "if (isRefused &&", "if (false &&"],
  ["repeat-behind-newer-writes", "attempts", "return mayBeLost ||", "return false ||"],
  ["renew-behind-newer-writes", "attempts", "(isOnItsWay && this.#isOutdated(proposal))", "false"],
  ["repeat-without-a-fence", "attempts", 'return stage === "fenced" &&', "return"],
  ["repeat-for-a-caller-that-has-left", "pending_proposals", "hasWaited && isAbandoned(proposal.source.call)", "false"],
  [
    "repeat-without-identifying",
    "pending_proposals",
    "identifyAgain(source.caller!, operation, body, source.requester)",
    "this.#parts.keyspace.auth.requesterOf(source.requester.username)",
  ],
  // The rules by which a write that was lost on the way to its leader is repeated.
  ["send-no-barrier", "proposer", "isRemote: !isLeader", "isRemote: false"],
  ["repeat-an-overtaken-write", "raft_messages", "sender.onInterrupted();", ";"],
  ["send-no-epoch", "raft/proposal", "message.logTerm = fence.epoch;", ""],
  ["send-no-run", "raft/proposal", "message.index = fence.run;", ""],
  [
    "append-an-old-epoch",
    "raft/proposal",
    "!takeEpoch(state, index, logTerm)",
    "!takeEpoch(state, index, logTerm) && false",
  ],
  ["append-a-held-old-epoch", "raft/proposal", "!takeEpoch(state, fence.run, fence.epoch)", "false"],
  ["repeat-before-the-barrier-is-applied", "barrier", "if (!this.#ids.includes(id)) return [];", ""],
  [
    "repeat-before-the-barrier-is-applied",
    "sender",
    "this.#reviewMs = nowMs +",
    "this.onApplied(-1); this.#reviewMs = nowMs +",
  ],
  // The rules by which a member serves while its disk is stalled.
  ["apply-only-durable-entries", "replication/restart", "appliesBeforeDurable: true,", ""],
  ["checkpoint-ahead-of-the-wal", "checkpointer", "await whenDurable(capture);", "{ value: capture };"],
  [
    "stop-ahead-of-the-wal",
    "log_writer",
    "if (replica.appliedIndex <= raft.durableIndex) return certify;",
    "return certify;",
  ],
  // These two do not compile, so they stand for a cast.
  ["catch-up-ahead-of-the-wal", "checkpointer", "await this.#prepareWrite(capture);", "{ value: capture };"],
  ["stop-with-an-incomplete-wal", "lifecycle", "    return certify;", "return certify ?? ((value) => ({ value }));"],
  ["send-no-receipts", "replication/restart", "usesReceipts: true", ""],
  ["commit-by-receipts", "raft/receipts", "progress.received = index;", "progress.received = progress.match = index;"],
  ["send-receipts-unasked", "raft/following", "message.index > 0 && state.settings", "state.settings"],
  ["ignore-the-wal-backlog", "space/backlog", "this.#parts.walBacklogSize() >", "0 >"],
  ["lead-with-a-stalled-disk", "lifecycle", "    diskHandOver.tick(disk);", ""],
  ["lead-with-a-stalled-disk-and-a-broken-link", "disk_hand_over", "if (this.#isAsking ||", "if (true ||"],
  ["serve-while-behind", "disk_health", "this.#cannotFollow = true;", ";"],
  ["stay-behind", "disk_health", "if (wasPrompt) this.#cannotFollow = false;", ""],
  ["believe-any-sender", "peer/identity", "return from === sender ||", "return from !== 0n ||"],
  ["serve-any-cluster", "peer/identity", "=== idText(identity.clusterId) ?", "!== undefined ?"],
  [
    "reuse-slab-early",
    "slab",
    "[number] !== this.#used[number]) return;",
    "[number] * 2 < this.#used[number]) return;",
  ],
  ["drop-event-at-catch-up", "watch/sweep", "main >= swept.minRevision) this", "main > swept.minRevision) this"],
  [
    "send-events-before-their-values",
    "watch/outbox",
    "item.copy?.isComplete === false) return this",
    "false) return this",
  ],
  ["compare-without-waiting", "apply/values", "if (window.wait !== undefined) yield window.wait;", ""],
  ["keep-range-after-cancel", "state_reads", "if (call.isClosed) {\n      job.close();", "if (false) {"],
  [
    "skip-permission-at-apply",
    "apply/access",
    "return auth.checkWrite(requester, key, EMPTY_BYTES) ??",
    "return undefined ??",
  ],
  ["watch-without-right", "watch_rights", 'change === "loss" || open.hasSuspended', "open.hasSuspended"],
  ["extend-lease-twice", "lease/schedule", "now + lease.refreshTtl", "now + 2 * lease.refreshTtl"],
  ["renew-without-quorum", "lease_duties", "this.#whenConfirmed((isLeading)", "((f) => f(true))((isLeading)"],
  ["renew-without-quorum", "leadership", " + Math.max(0, savedMs);", ";"],
  [
    "leave-quarantine-unproven",
    "integrity/decide",
    'if (finding.kind === "same") return { kind: "serve" };',
    'if (finding.kind !== "unknown" && finding.kind !== "lost") return { kind: "serve" };',
  ],
  ["repair-member-that-never-agreed", "integrity/decide", "if (lost === undefined && !facts.hasAgreed)", "if (false)"],
  [
    "rebuild-without-the-log",
    "state_rebuild",
    "await built.replay.applyAfterReads(raft.log.entry(built.index + 1));",
    "",
  ],
  ["wait-for-member-that-is-ahead", "majority", "this.#contradicting(responding,", "this.#contradicting([],"],
  ["join-any-initial-state", "first_contact", "if (unverified.length === 0) return true;", "return true;"],
];

type DeploymentBug = [name: string, features: readonly Feature[], ...Replacement];

const IN_DEPLOYMENTS: readonly DeploymentBug[] = [
  ["found-with-those-that-respond", ["network"], "founding", "if (all.length < own.size)", "if (false)"],
  ["revive-token-from-late-login", ["processes"], "tokens/table", "this.ageOf(wallMs!)", "0"],
  [
    "revive-token-from-database",
    ["processes"],
    "auth/store",
    "clear();\n    this.#allRevokedRevision = this.#revision;",
    "clear();",
  ],
  ["keep-uses-of-tokens-local", ["processes"], "tokens/exchange", "table.merge(page, askedMs);", ""],
  ["start-without-saved-tokens", ["processes"], "tokens/file", "if (bytes === undefined) return;", "return;"],
  ["expire-token-of-open-stream", ["processes"], "tokens/tokens", "() => this.#renewOpenCalls()", "() => {}"],
  ["revive-token-after-skipped-logout", ["processes"], "auth/store", "return this.#skippedLogoutIndex;", "return 0;"],
  ["keep-stream-after-logout", ["processes"], "tokens/table", "this.onLogout(key, loginIndex)", "void 0"],
  ["found-over-a-backup", BACKUP, "founding", "if (restorer !== undefined)", "if (false)"],
  ["found-before-reading-the-backup", BACKUP, "founding", "if (unknown.length > 0)", "if (false)"],
  ["found-beyond-the-ordinals", MEMBERSHIP, "founding", "return beyond &&", "return undefined &&"],
  ["change-without-a-quorum", ["membership"], "roster", ">= quorumOf(voters.length)", ">= 1"],
  ["change-as-a-follower", MEMBERSHIP, "steering", "if (!cluster.isLeader)", "if (false)"],
  [
    "reuse-the-identity-of-a-wiped-disk",
    MEMBERSHIP,
    "joining",
    "members.some(({ id }) => id === own.disk)",
    "members.some(({ name }) => name === own.name)",
  ],
  ["promote-at-once", ["membership"], "resizing", 'isUp && learner.name !== ""', "true"],
  [
    "remove-a-member-that-is-away",
    MEMBERSHIP,
    "resizing",
    "if (voters.length <= size) return undefined;",
    "if (voters.length <= size && !voters.some(({ isAway }) => isAway)) return undefined;",
  ],
  [
    "set-the-survivor-aside",
    MEMBERSHIP,
    "verdict",
    "return isRemoved ?",
    "return sides.ownSide.length === 0 && sides.own.cluster?.hasLeader === false ?",
  ],
  [
    "drop-writes-beyond-the-fork",
    OLD_DISKS,
    "verdict",
    "serves(other) && hasAllWrites(other, sides.own)",
    "serves(other)",
  ],
  [
    "shrink-at-the-wrong-end",
    MEMBERSHIP,
    "resizing",
    "const departing = last.filter((seat) => isDeparting(roster, seat));",
    "const departing = voters;",
  ],
  ["leave-the-data-on-a-departing-member", ["membership"], "resizing", " || hasSuccessor(roster);", ";"],
  ["keep-an-unstarted-learner", MEMBERSHIP, "resizing", "absentMs >= UNSTARTED_REMOVAL_MS", "false"],
  ["ignore-moves", MEMBERSHIP, "steering", "if (moves.length === 0) return", "if (true) return"],
  ["ignore-priorities", MEMBERSHIP, "steering", "if (best === undefined) return", "if (true) return"],
  [
    "roll-back-over-concurrent-writes",
    ["tenants"],
    "client/rollback/writer",
    "conditionalWrite(batch.map(writeOf), leases);",
    "{ ...conditionalWrite(batch.map(writeOf), leases), compare: [] };",
  ],
  ["end-a-restore-at-a-gap", ["backup"], "backup/replay", "isLastReadable(goal)", "true"],
  ["take-a-stalled-wal-for-a-gap", ["backup"], "archiver/lateness", "= mayArrive ?", "= false ?"],
  ["turn-away-without-another-leader", ["memory"], "common/impairments", " && doServe)", ")"],
  [
    "accept-connections-without-space",
    ["memory"],
    "conditions/impairments",
    "admitsCommands: true }",
    "turnsAway: undefined }",
  ],
  ["be-ready-with-a-lagging-wal", DISKS, "disk_health", "tick < this.#lagging.untilTick", "false"],
  ["be-ready-before-the-wal-is-judged", DISKS, "server/operations", "member.disk.whenJudged()", "Promise.resolve()"],
  [
    "be-unready-on-equally-slow-disks",
    DISKS,
    "disk_health",
    "lags ? this.#slowTicks : diskPatienceTicks",
    "this.#slowTicks",
  ],
  ["hand-over-while-committing", DISKS, "disk_hand_over", "laggingTicks >= diskPatienceTicks", "laggingTicks > 0"],
  [
    "hand-over-to-an-equally-slow-disk",
    DISKS,
    "disk_hand_over",
    "Math.max(raft.commitIndex, raft.durableIndex)",
    "raft.durableIndex",
  ],
  ["hand-over-to-an-equally-slow-disk", DISKS, "disk_hand_over", "commitIndex <= index && ", ""],
  ["let-the-autopilot-hand-over-sooner", DISKS, "steering", " || own.hasStalled", ""],
  [
    "be-unready-for-an-outside-fault",
    ["backup"],
    "conditions/impairments",
    "  INSTALLING_SNAPSHOT:",
    "  BACKUP_LATE: row('TIMEOUT', 'backup', 'late'), INSTALLING_SNAPSHOT:",
  ],
  ["continue-a-diverged-wal", ["backup"], "backup/archiver/resume", 'if (verdict === "different")', "if (false)"],
];

const IN_PROGRAMS: readonly [name: string, ...Replacement][] = [
  ["leave-a-single-url-unsupervised", "endpoints", " || !!transports[0].another", ""],
  ["trust-probes-for-a-silent-watch", "watchers/watch_stream", "if (frequent_heartbeats)", "if (false)"],
  ["prefer-a-member-that-refuses", "failover/call_rows", "isSettled && responding", "responding"],
  [
    "keep-a-lock-at-a-silent-member",
    "client/caller",
    "isRepeatable ? patienceMs",
    "isRepeatable && !turn ? patienceMs",
  ],
  ["keep-a-login-at-a-silent-member", "client/login/login", "undefined, patienceMs)", "undefined, undefined, true)"],
  ["end-handles-at-a-failed-token", "client/login/token_outage", "this.#countedMs < OUTAGE_MS_MAX", "false"],
  ["observe-without-the-leader", "observe_state", "serializable: !isFirst", "serializable: true"],
  ["connect-again-too-late", "failover/connection_rows", "=== 0 ? ELECTION_MS", "=== 0 ? 4 * ELECTION_MS"],
];

export function seededBugs(): SeededBug[] {
  const files = globSync("src/**/*.ts", { cwd: ROOT });
  const changeOf = (name: string, [module, before, after]: Replacement): Change => {
    const found = files.filter((file) => file.endsWith(`/${module}.ts`) && sourceOf(file).includes(before));
    const parts = found.flatMap((file) => sourceOf(file).split(before));
    if (parts.length !== 2) throw new Error(`what ${name} replaces is not exactly once in ${module}.ts`);
    return { file: found[0], position: parts[0].length, before, after };
  };
  const inMembers = [...Map.groupBy(IN_MEMBERS, ([name]) => name)].map(([name, rows]): SeededBug => (
    { name, world: { kind: "members" }, changes: rows.map(([, ...replacement]) => changeOf(name, replacement)) }
  ));
  const inDeployments = [...Map.groupBy([...IN_DEPLOYMENTS, ...verdictRows()], ([name]) => name)].map((
    [name, rows],
  ): SeededBug => ({
    name,
    world: { kind: "deployments", features: rows[0][1] },
    changes: rows.map(([, , ...replacement]) => changeOf(name, replacement)),
  }));
  const inPrograms = IN_PROGRAMS.map(([name, ...replacement]): SeededBug => (
    { name, world: { kind: "programs" }, changes: [changeOf(name, replacement)] }
  ));
  const bugs = [...inMembers, ...inDeployments, ...inPrograms];
  const unknown = Object.keys(RARE_BUGS).find((name) => !bugs.some((bug) => bug.name === name));
  if (unknown !== undefined) throw new Error(`the rare bug ${unknown} is not seeded`);
  return bugs.map((bug) => ({ ...bug, rare: RARE_BUGS[bug.name] }));
}

function verdictRows(): DeploymentBug[] {
  const [, table] = /const TABLE\b.* = \[\n([^\]]+)\]/.exec(sourceOf("src/cluster/autopilot/verdict.ts"))!;
  return table.match(/\w+/g)!
    .map((row) => [`without-${row}`, ROW_FEATURES[row] ?? OLD_DISKS, "verdict", `\n  ${row},\n`, "\n\n"]);
}
