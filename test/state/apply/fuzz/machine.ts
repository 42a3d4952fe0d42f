/** One member's state machine, which can be started again from its own database file. */
import { Applier, applyConfChange, readEntry } from "../../../../src/state/apply/mod.ts";
import { Budget } from "../../../../src/transport/admission/budget.ts";
import { Reservation } from "../../../../src/transport/admission/reservation.ts";
import { silentLogger } from "../../../../src/io/log.ts";
import { Keyspace } from "../../../../src/state/keyspace/mod.ts";
import { captureState, KeyBucket, otherBuckets } from "../../../../src/member/database/buckets.ts";
import { confStateOf } from "../../../../src/member/common/conf_state.ts";
import { LeaseRows } from "../../../../src/member/database/lease_rows.ts";
import { readMeta, restoreState } from "../../../../src/member/database/restore.ts";
import { hashState } from "../../../../src/member/integrity/state_hash.ts";
import { Membership } from "../../../../src/cluster/membership/mod.ts";
import type { CompactionJob } from "../../../../src/state/mvcc/mod.ts";
import { type ConfState } from "../../../../src/cluster/raft/mod.ts";
import { BoltDatabase, BoltWriter } from "../../../../src/storage/bolt/mod.ts";
import { runThrough } from "../../../../src/base/steps.ts";
import { wholePart } from "../world.ts";
import { SimulatedDisk } from "../../../harness/simulated_disk.ts";
import { recordsOf } from "../../lease/support.ts";
import type { FuzzedEntry } from "./requests.ts";
import { changeConfState } from "../../../cluster/raft/conf_change/change_conf_state.ts";

export interface MachineOptions {
  /** Whether a client waits for the responses, so that they are built and read. */
  readonly isWaitedFor: boolean;
  readonly isPrimary: boolean;
  readonly hashSeed: number;
  readonly slabSize: number;
  readonly quotaBackendBytes: number;
}

/** What every member has to agree on. */
export interface Result {
  readonly error: string | undefined;
  readonly revision: number;
}

export class Machine {
  readonly #options: MachineOptions;
  #keyspace: Keyspace;
  #membership = new Membership();
  #applier: Applier;
  #confState: ConfState;
  /** The budget that responses are charged to. */
  readonly #client = new Budget().share("client");
  #index = 0;
  #nowMs = 0;

  constructor(options: MachineOptions) {
    this.#options = options;
    this.#keyspace = newKeyspace(options);
    this.#membership.add({ id: 1n, name: "one", peerUrls: ["http://m1:1"], clientUrls: [], isLearner: false });
    this.#applier = new Applier(this.#keyspace, this.#membership);
    this.#confState = confStateOf(this.#membership);
  }

  get revision(): number {
    return this.#keyspace.store.revision;
  }

  get authRevision(): number {
    return this.#keyspace.auth.revision;
  }

  apply({ isConfChange, data }: FuzzedEntry): Result {
    this.#index++;
    if (isConfChange) return this.#change(data);
    const request = readEntry(data);
    const { isWaitedFor } = this.#options;
    const reservation = isWaitedFor ? new Reservation(this.#client) : undefined;
    const context = {
      index: this.#index,
      nowMs: this.#nowMs++,
      isWaitedFor,
      reservation,
      isReplay: false,
      requester: request,
    };
    const result = this.#applier.apply(request.operation, request.body, context);
    const { error, revision, body, compaction } = "next" in result ? runThrough(result) : result;
    for (const part of body) wholePart(part);
    reservation?.end();
    if (this.#client.used > 0) throw new Error("a reservation that is over still holds something");
    if (compaction !== undefined) finishCompaction(compaction);
    // Members may have different quotas. A member that exceeds its quota executes the request too.
    return { error: error === "no_space" ? undefined : error, revision };
  }

  #change(data: Uint8Array): Result {
    const { type, memberId, error } = applyConfChange(this.#membership, data);
    // Like Raft, this refuses an impossible configuration change.
    this.#confState = changeConfState(this.#confState, { type: type as never, memberId });
    return { error, revision: 0 };
  }

  /** A hash over every bucket of the database. */
  hash(): number {
    const state = { keyspace: this.#keyspace, membership: this.#membership, confState: confStateOf(this.#membership) };
    return runThrough(hashState(state))!;
  }

  /** Leases with their keys, which are in no bucket. */
  get leases(): string {
    const { lessor } = this.#keyspace;
    return recordsOf(lessor.records()).map(({ id }) => `${id}: ${lessor.timeToLive(id, 0)!.keyCount}`).sort().join();
  }

  /** The voters according to Raft and according to the membership, which must agree. */
  get votes(): readonly [raft: ConfState, members: ConfState] {
    return [this.#confState, confStateOf(this.#membership)];
  }

  /** Writes the state as a checkpoint does, and continues with the state that is read back. */
  async restart(): Promise<void> {
    const database = await this.#write();
    const keyspace = newKeyspace(this.#options);
    const membership = new Membership();
    const target = { keyspace, membership, log: silentLogger };
    const { compaction } = await restoreState(database, await readMeta(database), target);
    if (compaction !== undefined) finishCompaction(compaction);
    this.#keyspace = keyspace;
    this.#membership = membership;
    this.#applier = new Applier(keyspace, membership);
  }

  async #write(): Promise<BoltDatabase> {
    const parts = { keyspace: this.#keyspace, membership: this.#membership, confState: this.#confState };
    const state = captureState({ ...parts, index: this.#index, term: 1 });
    const leases = new LeaseRows(state.leases);
    while (!leases.prepare(1000));
    const buckets = [
      KeyBucket.whole(this.#keyspace.store, state),
      ...otherBuckets(state, leases, state.compactRevision),
    ];
    const file = await new SimulatedDisk({ seed: 1 }).open("db", { write: true, create: true });
    const writer = BoltWriter.create(file, buckets);
    while (!writer.plan());
    while (!(await writer.step()));
    return await BoltDatabase.open(file);
  }
}

function newKeyspace({ hashSeed, slabSize, quotaBackendBytes, isPrimary }: MachineOptions): Keyspace {
  const keyspace = new Keyspace({
    electionTimeoutMs: 1000,
    revokeRetryMs: 7000,
    hashSeed,
    slabSize,
    quotaBackendBytes,
    leaseCheckpointIntervalMs: 300_000,
  });
  if (isPrimary) keyspace.lessor.promote(0, 0);
  return keyspace;
}

/** No read is open, so nothing may delay the compaction. */
function finishCompaction(job: CompactionJob): void {
  for (let state = job.step(1000); state !== "done"; state = job.step(1000)) {
    if (state === "waiting") throw new Error("a response that was read to its end still pins revisions");
  }
}
