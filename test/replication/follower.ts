/** One member for scripted tests: the production driver with the real Raft, and the real WAL on a simulated disk. */

import {
  EMPTY_CONF_STATE,
  type Entry,
  type Message,
  MessageType,
  newMessage,
  Raft,
  RaftLog,
} from "../../src/cluster/raft/mod.ts";
import { silentLogger } from "../../src/io/log.ts";
import {
  Driver,
  type DriverParts,
  Inbox,
  RAFT_EXTENSIONS,
  Sender,
  type StagedProposal,
} from "../../src/replication/mod.ts";
import { Wal } from "../../src/storage/wal/mod.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";
import { SimulatedDisk } from "../harness/simulated_disk.ts";
import { Random } from "../simulation/world/random.ts";

export const WAL = { directory: "wal", clock: new SimulatedClock(), log: silentLogger, segmentSize: 65_536 };

class NoClients extends Sender<StagedProposal> {
  protected version = 0;
  protected prepareAttempt = () => "done" as const;
  protected mayBePassed = () => false;
  protected isOutdated = () => false;
  protected giveUp() {}
  protected read() {}
}

/** Begins a WAL write only when the test says so, as if the disk were stalled until then. */
class ScriptedDriver extends Driver {
  readonly startWrite = this.log.start.bind(this.log);

  constructor(parts: DriverParts) {
    super(parts);
    this.log.start = () => {};
  }
}

/** A message to the follower. By default it comes from member 2, which leads term 1. */
export function message(type: MessageType, fields: Partial<Message> = {}): Message {
  return { ...newMessage(type, 1n), from: 2n, term: 1, ...fields };
}

/** An append of the entries [first, last] of a term. Each is longer than a sector, so that a write can be torn. */
export function append(first: number, last: number, fields: Partial<Message> = {}, data = new Uint8Array(600)) {
  const { term = 1 } = fields;
  const logTerm = first === 1 ? 0 : term;
  const entries = Array.from(
    { length: last - first + 1 },
    (_, i): Entry => ({ term, index: first + i, type: 0, data }),
  );
  return message(MessageType.APPEND, { index: first - 1, logTerm, entries, ...fields });
}

export async function startFollower(
  {
    disk = new SimulatedDisk({ seed: 1 }),
    voters = [1n, 2n, 3n],
    parts = {} as Partial<DriverParts>,
    onReplaced = () => {},
  } = {},
) {
  const wal = await Wal.create(disk, { ...WAL, metadata: { memberId: 1n, clusterId: 9n } });
  const inbox = new Inbox();
  const confState = { ...EMPTY_CONF_STATE, voters };
  const hardState = { term: 0, vote: 0n, commit: 0 };
  const raft = new Raft({
    ...{ id: 1n, log: new RaftLog(), hardState, confState, applied: 0, ...RAFT_EXTENSIONS },
    ...{ random: () => 0, electionTicks: 10, committedSizeMax: Infinity },
  });
  const replica = { applied: { index: 0, term: 0 }, appliedIndex: 0, isInstalling: false };
  const sent: Message[] = [];
  const statistics = { announcedCommitIndex: 0, repeatedProposalCount: 0 };
  const ignore = (): void => {};
  const options = { entropy: new Random(1), tickMs: 100, electionTicks: 10 };
  let written = Promise.withResolvers<void>();
  const driver = new ScriptedDriver({
    ...{ raft, wal, inbox, replica, statistics },
    sender: new NoClients({ options, statistics, newBarrier: () => ({ id: 0, data: new Uint8Array(1) }) }),
    send: (messages) => sent.push(...messages),
    honorsFences: () => true,
    leadership: { takesProposals: true, isLeading: false },
    admission: { isLimited: false, admitAppend: () => true, admitProposal: () => true },
    holdsWrites: () => false,
    reconfiguration: { take: () => false, propose: ignore },
    ...{ saveSnapshot: () => Promise.resolve(), discardSnapshot: ignore },
    machine: {
      ...{ addInputs: ignore, onReady: ignore, apply, onReplaced },
      onReplacing: () => replica.isInstalling = true,
    },
    onWritten: () => written.resolve(),
    onFailed: (error) => written.reject(error),
    retention: { catchUpEntries: 1000, sizeMax: () => Infinity, heldIndex: () => Infinity, onCompacting: ignore },
    ...{ wake: ignore, turn: { startMs: 0, isPast: () => false } },
    timeline: { onWriteBegun: ignore, onWritten: ignore },
    ...parts,
  });

  function apply(): void {
    while (driver.committed.next !== undefined) {
      const entry = driver.committed.take();
      replica.applied = entry;
      replica.appliedIndex = entry.index;
      driver.onApplied(entry);
    }
  }

  /** Takes a turn with these messages, but begins no write. */
  function receive(...messages: Message[]): void {
    for (const message of messages) inbox.add(message);
    driver.takeTurn();
  }

  /** Lets the disk write all that waits for it. */
  async function write(): Promise<void> {
    for (driver.startWrite(); driver.writes.isWriting; driver.startWrite()) {
      written = Promise.withResolvers();
      await written.promise;
    }
  }

  return { raft, wal, driver, replica, confState, statistics, sent, receive, write };
}
