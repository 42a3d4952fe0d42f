/** The seeded bugs: exact replacements in the sources. One that no longer applies has to follow what it was made for. */

export interface Mutation {
  readonly name: string;
  readonly replacements: readonly Replacement[];
  /** Of one that few seeds find: a little before the one that did. Default: 1. */
  readonly firstSeed?: number;
}

export interface Replacement {
  readonly file: string;
  /** Occurs once in the file. */
  readonly before: string;
  readonly after: string;
}

export const MUTATIONS: readonly Mutation[] = [
  {
    name: "skip-fsync",
    replacements: [{
      file: "src/storage/wal/wal.ts",
      before: "await this.#timed(file.writeDurable(rest, this.#offset + start));",
      after: "await this.#timed(file.write(rest, this.#offset + start));",
    }],
  },
  {
    name: "acknowledge-early",
    firstSeed: 100,
    replacements: [{
      file: "src/member/loop/log_writer.ts",
      before:
        "    this.#next = newAppend();\n    this.#write(this.#parts.wal.append(hardState, entries, mustSync), append);\n",
      after: "    this.#next = newAppend();\n" +
        "    this.#write(this.#parts.wal.append(hardState, entries, mustSync), append);\n" +
        "    this.#parts.onWritten(append.messages.splice(0));\n",
    }],
  },
  {
    name: "send-wal-from-segment-start",
    replacements: [{
      file: "src/storage/wal/cursor.ts",
      before: "entry.index < this.#nextIndex || entry.index > this.#lastIndex",
      after: "entry.index > this.#lastIndex",
    }],
  },
  {
    name: "charge-steps-not-time",
    replacements: [{
      file: "src/transport/admission/scheduler.ts",
      before: "    this.#current!.charge(nowMs - this.#enteredMs);\n",
      after: "    this.#current!.charge(QUANTUM_MS);\n",
    }],
  },
  {
    name: "starve-background-work",
    replacements: [{
      file: "src/transport/admission/scheduler.ts",
      before: "    const hasBackground = this.#background.size > 0;\n",
      after: "    const hasBackground = this.#background.size > 0 && !this.#root.isBacklogged;\n",
    }],
  },
  {
    name: "lose-wake-up-of-full-ring",
    replacements: [{
      file: "src/transport/rpc/relay/link.ts",
      before: "    if (size > 0 && this.#input.takeRoomWish()) this.#wakeOther();\n",
      after: "",
    }],
  },
  {
    name: "read-without-read-index",
    replacements: [{
      file: "src/member/loop/requests.ts",
      before: "    if (leadership.canReadAlone) return read(undefined);\n",
      after: "    if (this.#parts.raft.leader !== 0n) return read(undefined);\n",
    }],
  },
  {
    name: "apply-twice",
    replacements: [{
      file: "src/member/startup/bootstrap.ts",
      before: "    if (entry.index <= this.#appliedIndex) return;\n",
      after: "    if (entry.index < this.#appliedIndex) return;\n",
    }],
  },
  {
    name: "forget-vote",
    replacements: [{
      file: "src/storage/wal/record.ts",
      before: "    size = writeVarint64(data, size, state.vote);\n",
      after: "    size = writeVarint64(data, size, 0n);\n",
    }],
  },
  {
    name: "ignore-conf-change",
    replacements: [{
      file: "src/member/cluster/own_membership.ts",
      before: 'raft.applyConfChange({ type: applied.type as ConfChange["type"], memberId: applied.memberId });',
      // Only removals.
      after: 'raft.applyConfChange({ type: applied.type as ConfChange["type"], ' +
        "memberId: applied.type === 1 ? 0n : applied.memberId });",
    }],
  },
  {
    name: "reuse-slab-early",
    replacements: [{
      file: "src/state/mvcc/slab.ts",
      before: "    if (this.#dead[number] !== this.#used[number]) return;\n",
      after: "    if (this.#dead[number] * 2 < this.#used[number]) return;\n",
    }],
  },
  {
    name: "drop-event-at-catch-up",
    replacements: [{
      file: "src/state/watch/sweep.ts",
      before: "main >= swept.minRevision) this.#gather",
      after: "main > swept.minRevision) this.#gather",
    }],
  },
  {
    name: "extend-lease-twice",
    replacements: [{
      file: "src/state/lease/schedule.ts",
      before: "    this.set(lease, now + lease.refreshTtl * 1000);\n",
      after: "    this.set(lease, now + 2 * lease.refreshTtl * 1000);\n",
    }],
  },
  {
    name: "skip-checkpoint-fsync",
    firstSeed: 625,
    replacements: [{
      file: "src/storage/bolt/writer.ts",
      before: "    await file.write(area, position);\n    await file.syncData();\n",
      after: "    await file.write(area, position);\n",
    }],
  },
  {
    name: "skip-directory-fsync",
    replacements: [{
      file: "src/storage/wal/wal.ts",
      before: "    await this.#timed(this.#disk.syncDirectory(directory));\n",
      after: "",
    }],
  },
  {
    name: "send-proposal-again",
    replacements: [
      {
        file: "src/cluster/peer/peer.ts",
        before: "  #isDropping = false;\n\n  constructor(",
        after: "  #isDropping = false;\n  #last: Message | undefined;\n\n  constructor(",
      },
      {
        file: "src/cluster/peer/peer.ts",
        before: "    let isSent: boolean;\n",
        after: "    if (message.type === MessageType.PROPOSAL) this.#last = message;\n    let isSent: boolean;\n",
      },
      {
        file: "src/cluster/peer/peer.ts",
        before: ".attach(exchange, version);\n",
        after: ".attach(exchange, version);\n    if (this.#last !== undefined) this.send(this.#last);\n",
      },
    ],
  },
  {
    name: "believe-any-sender",
    replacements: [{
      file: "src/cluster/peer/identity.ts",
      before: "  return from === sender || ",
      after: "  return from !== 0n || ",
    }],
  },
  {
    name: "serve-any-cluster",
    replacements: [{
      file: "src/cluster/peer/identity.ts",
      before: "  return fieldValue(fields, CLUSTER_ID_FIELD) === idText(identity.clusterId) ? ",
      after: "  return fieldValue(fields, CLUSTER_ID_FIELD) !== undefined ? ",
    }],
  },
  {
    name: "receive-database-without-fsync",
    replacements: [{
      file: "src/storage/snapshot_directory.ts",
      before: "        await file.syncData();\n        await check(file);\n",
      after: "        await check(file);\n",
    }],
  },
  {
    name: "come-back-without-a-log",
    replacements: [{
      file: "src/member/startup/joining.ts",
      before: "  if (known === undefined || known.clientUrls.length === 0) return;\n",
      after: "  if (known === undefined || known.clientUrls.length >= 0) return;\n",
    }],
  },
  {
    name: "keep-range-after-cancel",
    firstSeed: 1002,
    replacements: [{
      file: "src/member/facade/state_reads.ts",
      before: "    if (call.isClosed) {\n      job.close();\n      return held.end();\n    }\n",
      after: "",
    }],
  },
  {
    name: "skip-permission-at-apply",
    replacements: [{
      file: "src/state/apply/access.ts",
      before: "      return auth.checkWrite(requester, key, EMPTY_BYTES) ??\n",
      after: "      return undefined ??\n",
    }],
  },
  {
    name: "watch-without-right",
    replacements: [{
      file: "src/member/facade/watch_rights.ts",
      before: "    if (this.#isChecking) return;\n",
      after: "    if (this.#round > 0) return;\n",
    }],
  },
  {
    name: "judge-membership-change-once",
    firstSeed: 125,
    replacements: [{
      file: "src/member/cluster/reconfiguration.ts",
      before: "      if (this.#isWanted(queued)) {\n        const error = this.#whyNot(queued);\n",
      after: "      if (this.#isWanted(queued)) {\n        const error = undefined;\n",
    }],
  },
  {
    name: "leave-quarantine-unproven",
    replacements: [{
      file: "src/member/integrity/decide.ts",
      before: '  if (finding.kind === "same") return { kind: "serve" };\n',
      after: '  if (finding.kind !== "unknown" && finding.kind !== "lost") return { kind: "serve" };\n',
    }],
  },
  {
    name: "send-events-before-their-values",
    replacements: [{
      file: "src/state/watch/outbox.ts",
      before:
        "      if (item instanceof Block && item.copy?.isComplete === false) return this.#await(item.copy.wait);\n",
      after: "",
    }],
  },
  {
    name: "compare-without-waiting",
    replacements: [{
      file: "src/state/apply/values.ts",
      before: "    if (window.wait !== undefined) yield window.wait;\n",
      after: "",
    }],
  },
  {
    name: "rebuild-without-the-log",
    firstSeed: 42,
    replacements: [{
      file: "src/member/integrity/state_rebuild.ts",
      before: "        await built.replay.applyAfterReads(raft.log.entry(built.index + 1));\n",
      after: "",
    }],
  },
  {
    name: "retry-publication-at-once",
    replacements: [{
      file: "src/member/startup/publication.ts",
      before: "      await Promise.race([tasks.sleep(RETRY_MS), interrupted]);\n",
      after: "",
    }],
  },
  {
    name: "renew-without-quorum",
    replacements: [
      {
        file: "src/member/leases/lease_duties.ts",
        before: "    if (isConfirmed()) settle(true);\n",
        after: "    if (ttl > 0) settle(true);\n",
      },
      {
        file: "src/member/leadership/leadership.ts",
        before: " + Math.max(0, savedMs);\n",
        after: ";\n",
      },
    ],
  },
  {
    name: "wait-for-member-that-is-ahead",
    replacements: [{
      file: "src/member/integrity/majority.ts",
      before: "await this.#contradicting(responding, seen);\n",
      after: "await this.#contradicting([], seen);\n",
    }],
  },
  {
    name: "repair-member-that-never-agreed",
    replacements: [{
      file: "src/member/integrity/decide.ts",
      before: '  if (lost === undefined && !facts.hasAgreed) return "never_agreed";\n',
      after: "",
    }],
  },
  {
    name: "join-any-initial-state",
    replacements: [{
      file: "src/member/integrity/first_contact.ts",
      before: "    if (unverified.length === 0) return true;\n",
      after: "    if (unverified.length >= 0) return true;\n",
    }],
  },
];
