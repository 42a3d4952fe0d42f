/**
 * Writes down what members do, from outside: a few methods of the product are wrapped, once for the process that runs the
 * simulation, and what goes through them belongs to the process that was entered last. The wrapped doors do what they did.
 */

import { silentLogger } from "../../../src/io/log.ts";
import { logFaultsTo } from "../../../src/transport/rpc/call/faults.ts";
import { fromBinary } from "@bufbuild/protobuf";
import { runThrough, type Steps } from "../../../src/base/steps.ts";
import { Applier, type Outcome } from "../../../src/state/apply/mod.ts";
import { AuthStore } from "../../../src/state/auth/mod.ts";
import { Lessor } from "../../../src/state/lease/mod.ts";
import { latin1 } from "../../../src/base/bytes.ts";
import { updateCrc32c } from "../../../src/base/crc32c.ts";
import { LeaseRevokeRequestSchema } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { SnapshotInstall } from "../../../src/member/database/snapshot_install.ts";
import { Replica } from "../../../src/member/common/replica.ts";
import { hashState } from "../../../src/member/integrity/state_hash.ts";
import type { Member } from "../../../src/member/mod.ts";
import { Capacity } from "../../../src/member/space/capacity.ts";
import { type CompactionJob, RecordView, type Store } from "../../../src/state/mvcc/mod.ts";
import { Loads } from "../../../src/state/mvcc/values/loads.ts";
import { PeerTransport, type SnapshotView } from "../../../src/cluster/peer/mod.ts";
import { HandlerGate } from "../../../src/cluster/peer/handler_gate.ts";
import { StreamReader } from "../../../src/cluster/peer/stream_reader.ts";
import { type Entry, EntryType, type Message, MessageType, Raft } from "../../../src/cluster/raft/mod.ts";
import { WatchHub } from "../../../src/state/watch/mod.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";
import type { Event, LogEntry, RaftRole } from "../observations.ts";
import { eventText } from "../checkers/text.ts";
import type { Process } from "./machine.ts";
import { wrapOlderPrograms } from "./older_program.ts";
import { StoredLog, wrapStorage } from "./stored_log.ts";
import type { World } from "./world.ts";

/** Every so many entries the whole state is hashed. */
const HASH_INTERVAL = 24;

/** Work between two steps of a large entry: a turn has room for less. */
const STEP_MS = 20;

const digests = new WeakMap<Entry, number>();

function digestOf(entry: Entry): number {
  const known = digests.get(entry);
  if (known !== undefined) return known;
  const digest = updateCrc32c(entry.type, entry.data);
  digests.set(entry, digest);
  return digest;
}

/** What one process of a member does. */
export class MemberObserver {
  readonly #world: World;
  /** What it does with its data is not written down: that is known to be wrong. */
  isSilent = false;
  storedLog: StoredLog | undefined;
  #raft: Raft | undefined;
  #member: Member | undefined;
  #reportedRevision = 0;
  /** Nothing has been reported yet. */
  #isFirst = true;
  /** Whose revisions were looked for last, and whether it has taken the place of the one that the last report was of. */
  #store: Store | undefined;
  #isAfterSnapshot = false;
  /** The newest compaction, which ends after all others, and the store that it compacts. */
  #compaction: { readonly job: CompactionJob; readonly store: Store | undefined } | undefined;
  // What the last record said of raft.
  #term = -1;
  #vote = 0n;
  #role: RaftRole = "follower";
  #commit = 0;
  #offset = 0;
  #entries: Entry[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  get raft(): Raft | undefined {
    return this.#raft;
  }

  /** The hash of all that the member holds, with the index it is at. */
  hash(member: Member): { applied: number; hash: number } {
    const raft = this.#raft!;
    const steps = hashState({ keyspace: member.keyspace, membership: member.membership, confState: raft.confState });
    return { applied: raft.appliedIndex, hash: asObserver(() => runThrough(steps)!) };
  }

  /** The revision of a compaction that was scheduled here and has not finished. */
  get compactingRevision(): number | undefined {
    if (this.#compaction === undefined) return undefined;
    const { job, store } = this.#compaction;
    return job.isDone || store !== this.#member?.keyspace.store ? undefined : job.revision;
  }

  onReady(member: Member): void {
    this.#member = member;
    // Clients can read what the restart replayed from now on, long before raft has anything to do.
    this.reportApplied();
    if (this.#raft !== undefined) this.#onStarted(member, this.#raft);
  }

  /** Its data is right again. */
  endSilence(member: Member): void {
    this.isSilent = false;
    if (this.#member === undefined) return this.onReady(member);
    // Some of what it has executed since may be compacted, as after a snapshot.
    this.#isAfterSnapshot = true;
    this.reportApplied();
  }

  /** Ready, and known to the checkers as a new process. */
  #onStarted(member: Member, raft: Raft): void {
    const world = this.#world;
    const { store } = member.keyspace;
    this.reportApplied();
    const { voters } = raft.confState;
    world.observations.starts.push({
      moment: world.nextMoment(),
      member: member.id,
      isAlone: voters.length === 1 && voters[0] === member.id,
      revision: store.revision,
    });
  }

  /**
   * A snapshot has replaced the state. Clients may read what it holds at once, and its sender may have told nothing of it: one
   * that has just started sends snapshots before it serves anybody.
   */
  onInstalled(): void {
    if (this.#member !== undefined && !this.isSilent) this.reportApplied();
  }

  onPublish(): void {
    const member = this.#member;
    if (member === undefined || this.#raft === undefined || this.isSilent) return;
    this.reportApplied();
    if (this.#raft.appliedIndex % HASH_INTERVAL !== 0) return;
    const { applied, hash } = this.hash(member);
    const world = this.#world;
    world.observations.hashes.push({ moment: world.nextMoment(), member: member.id, applied, kind: "state", hash });
  }

  onSend(messages: readonly Message[]): void {
    const { votes, coverage } = this.#world;
    for (const message of messages) {
      if (message.type === MessageType.VOTE_RESPONSE && !message.reject) votes.onVote(message.from, message);
      else if (message.type === MessageType.TIMEOUT_NOW) coverage.count("transfers under way");
    }
    coverage.count("messages sent", messages.length);
  }

  onSendSnapshot({ from, to }: Message): void {
    this.#world.onSendSnapshot(from, to);
  }

  onOutcome(operation: number, body: Uint8Array, outcome: Outcome): void {
    if (outcome.error !== undefined || this.isSilent && operation !== RaftOperation.ALARM) return;
    if (outcome.compaction !== undefined) {
      this.#compaction = { job: outcome.compaction, store: this.#member?.keyspace.store };
    }
    if (operation === RaftOperation.LEASE_REVOKE) {
      this.#world.leaseEnded(fromBinary(LeaseRevokeRequestSchema, body).ID, outcome.revision);
    } else if (operation === RaftOperation.COMPACTION) this.#world.coverage.count("compactions applied");
    else if (operation === RaftOperation.LEASE_CHECKPOINT) this.#world.coverage.count("lease checkpoints applied");
    else if (operation === RaftOperation.ALARM) {
      if (!this.#world.setup.startsDiverged) this.#world.violation("an alarm was raised, though nothing is wrong");
    } else if (checkedUsers !== undefined && operation >= RaftOperation.AUTH_ENABLE) {
      this.#world.onRights(checkedUsers, outcome.revision);
    }
  }

  /** Reports the revisions that are new here, as far as the store still has all of their rows. */
  reportApplied(): void {
    const world = this.#world;
    const member = this.#member!;
    const { store } = member.keyspace;
    let from = Math.max(this.#reportedRevision, store.compactRevision, 1) + 1;
    if (this.#reportedRevision > 0 && from > this.#reportedRevision + 1) world.coverage.count("states installed");
    // A state is replaced as a whole, and nothing else replaces a store.
    if (this.#store !== undefined && this.#store !== store) this.#isAfterSnapshot = true;
    this.#store = store;
    for (let row = store.rowAtOrAfter(from); row < store.endRow;) {
      const events: Event[] = [];
      from = store.rowMain(row);
      for (; row < store.endRow && store.rowMain(row) === from; row++) events.push(eventOf(member, row));
      world.observations.applied.push({
        moment: world.nextMoment(),
        member: member.id,
        revision: from,
        events,
        isFirst: this.#isFirst,
        isAfterSnapshot: this.#isAfterSnapshot,
      });
      this.#isFirst = this.#isAfterSnapshot = false;
      world.story.tell(() =>
        `${world.nameOf(member.id)} executed revision ${from}: ${events.map(eventText).join(", ")}`
      );
    }
    this.#reportedRevision = Math.max(this.#reportedRevision, store.revision);
  }

  onRaft(raft: Raft): void {
    const isStart = this.#raft === undefined;
    if (isStart) {
      this.#raft = raft;
      this.storedLog = new StoredLog(this.#world, raft);
    } else if (this.#raft !== raft) return;
    const { term, vote, commit } = raft.hardState;
    const { role, log } = raft;
    const firstNew = this.#firstNewEntry(raft);
    const isMoved = log.offset !== this.#offset;
    if (
      !isStart && !isMoved && firstNew > log.lastIndex && term === this.#term && vote === this.#vote &&
      role === this.#role && commit === this.#commit
    ) return;
    const entries: LogEntry[] = [];
    this.#entries.length = Math.max(0, firstNew - log.offset - 1);
    for (let index = firstNew; index <= log.lastIndex; index++) {
      const entry = log.entry(index);
      this.#entries.push(entry);
      entries.push({ index, term: entry.term, digest: digestOf(entry) });
      if (entry.type !== EntryType.NORMAL) this.#world.coverage.count("membership changes in a log");
    }
    const world = this.#world;
    if (isStart) world.votes.onStart(raft.id, term, vote);
    else this.#countRole(role, term);
    world.observations.raft.push({
      moment: world.nextMoment(),
      ms: world.scheduler.nowMs,
      member: raft.id,
      isStart,
      term,
      vote,
      role,
      commit,
      entries,
      offset: isStart || isMoved ? { index: log.offset, term: log.term(log.offset) } : undefined,
    });
    if (role !== this.#role || term !== this.#term) {
      world.story.tell(() => `${world.nameOf(raft.id)} is ${role} in term ${term}, its log ends at ${log.lastIndex}`);
    }
    for (let index = Math.max(this.#commit, log.offset) + 1; index <= commit; index++) {
      world.committedRequests.add(log.entry(index), digestOf(log.entry(index)));
    }
    if (role === "leader" && commit > this.#commit && log.term(commit) === term) this.storedLog!.checkCommit(raft);
    if (role === "leader" && entries.length > 0) world.leaderCrashes.onStep(world.entered!, "append");
    if (role === "leader" && commit > this.#commit) world.leaderCrashes.onStep(world.entered!, "commit");
    this.#term = term;
    this.#vote = vote;
    this.#role = role;
    this.#commit = commit;
    this.#offset = log.offset;
    if (isStart && this.#member !== undefined) this.#onStarted(this.#member, raft);
  }

  /** The first index whose entry is not the one in the last record; aligns what is remembered with the log's beginning. */
  #firstNewEntry({ log }: Raft): number {
    const known = this.#entries;
    if (log.offset > this.#offset) {
      if (log.offset - this.#offset >= known.length) known.length = 0;
      else known.splice(0, log.offset - this.#offset);
    } else if (log.offset < this.#offset) known.length = 0;
    let index = Math.min(log.lastIndex, log.offset + known.length);
    while (index > log.offset && log.entry(index) !== known[index - log.offset - 1]) index--;
    return index + 1;
  }

  #countRole(role: RaftRole, term: number): void {
    const { coverage } = this.#world;
    if (role !== this.#role || term !== this.#term) {
      if (role === "leader") coverage.count("elections won");
      if (role === "candidate") coverage.count("elections begun");
      if (role === "pre-candidate") coverage.count("pre-votes begun");
    }
    if (role === "follower" && this.#role === "pre-candidate") coverage.count("pre-votes lost");
    if (role === "follower" && this.#role === "leader") coverage.count("leaders that stepped down");
  }
}

const view = new RecordView();
let isObserverReading = false;

/** Reads values at once, as the member itself must not. */
function asObserver<T>(read: () => T): T {
  isObserverReading = true;
  try {
    return read();
  } finally {
    isObserverReading = false;
  }
}

function eventOf(member: Member, row: number): Event {
  const { store } = member.keyspace;
  const key = latin1(store.key(row));
  if (store.isTombstone(row)) return { kind: "delete", key };
  asObserver(() => store.readRecord(row, view));
  return {
    kind: "put",
    kv: {
      key,
      value: latin1(view.bytes.subarray(view.valueStart, view.valueEnd)),
      createRevision: view.createRevision,
      modRevision: view.modRevision,
      version: view.version,
      lease: view.lease,
    },
  };
}

let current: World | undefined;

/** The users and roles that the entry at hand is about: every change of them begins with the question who may make it. */
let checkedUsers: AuthStore | undefined;

/** From now on what members do belongs to this world; undefined: to none. */
export function observe(world: World | undefined): void {
  current = world;
}

function wrapDoors(): void {
  wrapOlderPrograms(() => current);
  wrapStorage(() => current?.entered?.observer.storedLog);
  const { ready, propose } = Raft.prototype;
  Raft.prototype.propose = function (this: Raft, ...parameters) {
    const isTaken = propose.apply(this, parameters);
    if (isTaken && current?.entered !== undefined) current.onPropose?.(current.entered, parameters[0]);
    return isTaken;
  };
  Raft.prototype.ready = function (this: Raft) {
    const observer = current?.entered?.observer;
    observer?.onRaft(this);
    const result = ready.call(this);
    observer?.storedLog?.onReady(result);
    return result;
  };
  const { send, sendSnapshot } = PeerTransport.prototype;
  PeerTransport.prototype.send = function (this: PeerTransport, messages: readonly Message[]) {
    current?.entered?.observer.onSend(messages);
    const unheardBy = current?.entered?.unheardBy;
    send.call(this, unheardBy === undefined ? messages : messages.filter(({ to }) => !unheardBy.includes(to)));
  };
  PeerTransport.prototype.sendSnapshot = function (this: PeerTransport, message: Message, view: SnapshotView) {
    const process = current?.entered;
    if (process?.machine.isSpoiled) {
      // Before it knows, it would spoil others: nobody could tell who is right then. Afterwards it must know better.
      if (process.member?.impairments.has("QUARANTINED")) {
        current!.violation(`${process.machine.name} sends its data from quarantine`);
      }
      return Promise.resolve(false);
    }
    process?.observer.onSendSnapshot(message);
    return sendSnapshot.call(this, message, view);
  };
  // Only a stream can deliver late. A posted proposal has reached the member when its sender gets the response.
  let reading: StreamReader | undefined;
  // TCP keeps the order of a connection, so a proposal behind a late one is late too, even after the fault has ended.
  const lateUntilMs = new WeakMap<StreamReader, number>();
  const { onHead, onData } = StreamReader.prototype;
  StreamReader.prototype.onHead = function (this: StreamReader, status, headers) {
    lateUntilMs.delete(this);
    onHead.call(this, status, headers);
  };
  StreamReader.prototype.onData = function (this: StreamReader, chunk) {
    reading = this;
    try {
      onData.call(this, chunk);
    } finally {
      reading = undefined;
    }
  };
  const { receive } = HandlerGate.prototype;
  HandlerGate.prototype.receive = function (this: HandlerGate, message) {
    const process = current?.entered;
    if (reading === undefined || message.type !== MessageType.PROPOSAL || process === undefined) {
      return receive.call(this, message);
    }
    const arrivalMs = process.proposalsArriveMs ?? lateUntilMs.get(reading) ?? 0;
    const { nowMs } = current!.scheduler;
    if (arrivalMs <= nowMs) return receive.call(this, message);
    lateUntilMs.set(reading, arrivalMs);
    const late = structuredClone(message);
    current!.coverage.count("late proposals");
    process.time.run(arrivalMs - nowMs, () => receive.call(this, late));
  };
  const { publish } = WatchHub.prototype;
  WatchHub.prototype.publish = function (this: WatchHub, firstRow: number, endRow: number) {
    current?.entered?.observer.onPublish();
    return publish.call(this, firstRow, endRow);
  };
  const { install } = Replica.prototype;
  Replica.prototype.install = function (this: Replica, target) {
    install.call(this, target);
    current?.entered?.observer.onInstalled();
  };
  const { install: installSnapshot } = SnapshotInstall.prototype;
  SnapshotInstall.prototype.install = function (this: SnapshotInstall, snapshot) {
    const process = current?.entered;
    process?.observer.storedLog?.checkStored("a received database", snapshot);
    if (process === undefined || process.machine.nextLoadMs === 0 || current!.isHealed) {
      return installSnapshot.call(this, snapshot);
    }
    const { nextLoadMs } = process.machine;
    process.machine.nextLoadMs = 0;
    current!.coverage.count("slow loads of snapshots");
    return new Promise<void>((resolve) => process.time.run(nextLoadMs, resolve))
      .then(() => installSnapshot.call(this, snapshot));
  };
  const { locate } = Loads.prototype;
  Loads.prototype.locate = function (this: Loads, chunk, position) {
    const process = current?.entered;
    // The replay at the start may block.
    if (process?.member !== undefined && !isObserverReading && !this.isResident(chunk.rowAt(position))) {
      current!.violation(`${process.machine.name} blocks on a read: ${new Error().stack}`);
    }
    return locate.call(this, chunk, position);
  };
  // Every proposal passes this check, including one that is then refused at once.
  const { admitWrite } = Capacity.prototype;
  Capacity.prototype.admitWrite = function (this: Capacity, operation, body) {
    current?.busyLoops.count(`${current.entered?.machine.name} proposes operation ${operation}`);
    return admitWrite.call(this, operation, body);
  };
  const { expired } = Lessor.prototype;
  Lessor.prototype.expired = function (this: Lessor, ...parameters) {
    const ids = expired.apply(this, parameters);
    for (const id of ids) current?.onLeaseExpired(id);
    return ids;
  };
  const { checkAdmin } = AuthStore.prototype;
  AuthStore.prototype.checkAdmin = function (this: AuthStore, requester) {
    checkedUsers = this;
    return checkAdmin.call(this, requester);
  };
  const { apply } = Applier.prototype;
  Applier.prototype.apply = function (this: Applier, operation, body, context) {
    const process = current?.entered;
    checkedUsers = undefined;
    const result = apply.call(this, operation, body, context);
    if (process === undefined) return result;
    const { observer } = process;
    if ("next" in result) {
      return observed(process, result, (outcome) => observer.onOutcome(operation, body, outcome));
    }
    observer.onOutcome(operation, body, result);
    return result;
  };
}

function* observed(process: Process, steps: Steps<Outcome>, done: (outcome: Outcome) => void): Steps<Outcome> {
  // A restart applies an entry at one go.
  const large = process.isReady ? process.largeEntry : undefined;
  if (large !== undefined) {
    process.largeEntry = undefined;
    large.onBegin();
    yield* work(process, large.ms / 2);
  }
  for (let step = steps.next();; step = steps.next()) {
    if (step.done === true) {
      done(step.value);
      return step.value;
    }
    yield step.value;
    if (large !== undefined) yield* work(process, large.ms / 2);
  }
}

/** As many steps as take so long; none in a healed world. */
function* work({ machine, time }: Process, ms: number): Steps<void> {
  const world = current!;
  const endMs = world.scheduler.nowMs + ms;
  world.story.tell(() => `${machine.name} works on a large entry for ${ms.toFixed(0)} ms`);
  while (world.scheduler.nowMs < endMs && !world.isHealed) {
    time.spend(STEP_MS);
    yield undefined;
  }
}

wrapDoors();
// The client gets only an ordinary error for such an exception, which a fault would seem to explain.
logFaultsTo({
  ...silentLogger,
  error: (message, fields) => current?.violation(`${message}: ${fields?.["error-stacktrace"] ?? fields?.error}`),
});
