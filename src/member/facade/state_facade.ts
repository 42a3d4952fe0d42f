import {
  type ApplyError,
  estimateApplyMs,
  failed,
  isAuthOperation,
  mayPropose,
  type Outcome,
} from "../../state/apply/mod.ts";
import type { AuthError, Requester } from "../../state/auth/mod.ts";
import { type Reservation, Scheduler, type TimeAccount } from "../../transport/admission/mod.ts";
import type { WireWriter } from "../../base/varint.ts";
import type { Clock } from "../../io/clock.ts";
import type { Entropy } from "../../io/entropy.ts";
import { metadataFromPairs } from "../../transport/rpc/call/mod.ts";
import { alarmName, type Keyspace } from "../../state/keyspace/mod.ts";
import type { KeyValueHash } from "../../state/mvcc/mod.ts";
import { type WatchCreateRequest, WatchStream } from "../../state/watch/mod.ts";
import { RaftOperation, type RangeRequest, type TxnRequest } from "../../transport/wire/mod.ts";
import { SetupTokens } from "../tokens/mod.ts";
import { type CallerError, Callers, type CallersParts, type Credentials, type GuestUse } from "./callers.ts";
import type { Capacity, CompactionQueue, SpaceAlarm } from "../space/mod.ts";
import { Inspection } from "../inspection/mod.ts";
import type { Job } from "../../base/steps.ts";
import {
  type Begin,
  type Caller,
  type CallOptions,
  type Common,
  type MemberOptions,
  NO_DEADLINE,
  optionsOf,
  type Patience,
  type Settle,
  SharedWork,
  usersOf,
  type WaitingCall,
} from "../common/mod.ts";
import type { HashSettle, KvHashSettle } from "../integrity/mod.ts";
import { Logins, type LoginsParts } from "./logins.ts";
import { MaintenanceWrites } from "./maintenance_writes.ts";
import { type AdmittedWrite, NamespaceAdministration, NamespaceGate } from "../namespaces/mod.ts";
import { OpenCredentials } from "./open_credentials.ts";
import { PlanCheck, type PlanCheckParts } from "./plan_check.ts";
import type { ResponseHeaders } from "./response_headers.ts";
import { ResultSizes } from "./result_sizes.ts";
import { StateAccess } from "./state_access.ts";
import { StateLeases, type StateLeasesParts } from "./state_leases.ts";
import {
  type PartOptions,
  type PartSettle,
  type RangeSettle,
  StateReads,
  type StateReadsParts,
  type TxnSettle,
} from "./state_reads.ts";
import { CompactionDenials } from "./compaction_denials.ts";
import { type StateUsage, usageOf } from "./state_usage.ts";
import { type GuardedWatch, WatchRights } from "./watch_rights.ts";

export interface StateFacadeParts extends StateReadsParts, StateLeasesParts, CallersParts, LoginsParts {
  readonly clock: Clock;
  readonly tasks: Common["tasks"];
  readonly options: PlanCheckParts["options"] & Pick<MemberOptions, "compactionRetention">;
  readonly entropy: Entropy;
  readonly headers: ResponseHeaders;
  readonly compactions: CompactionQueue;
  readonly spaceAlarm: SpaceAlarm;
  readonly capacity: Capacity;
  readonly hash: (settle: HashSettle) => void;
  readonly hashKv: (revision: number, settle: KvHashSettle, isCancelled?: () => boolean) => void;
  readonly wake: () => void;
}

export interface NamedAlarm {
  readonly memberId: bigint;
  readonly name: string;
}

/** Options of a stream of watchers. */
export interface WatchOptions extends GuardedWatch {
  /** Whether the stream is a guest's, whose events are sent after those of users. Default: false. */
  readonly isGuest?: boolean;
  /** Whether `prepareResumption` may be called on the stream. Default: false. */
  readonly tracksResumption?: boolean;
  /** Whether the stream finds the watchers that need `finalProgress`. Default: false. */
  readonly tracksStarts?: boolean;
  /** A watcher that asked for fragments gets no larger message. */
  readonly responseSizeMax: number;
  /** Milliseconds between automatic progress notifications. */
  readonly progressIntervalMs: number;
}

/**
 * The only interface between the services and the replicated state. Requests come in as bytes or decoded, responses
 * leave as bytes or as bodies that are read in pieces; the store, the lessor and the hub of watchers stay behind it.
 * Each member has one facade.
 */
export class StateFacade {
  readonly leases: StateLeases;
  readonly access: StateAccess;
  /** The caller of this member's own requests, which pass all permission checks. */
  readonly ownCaller: Caller = {
    proof: "none",
    credential: undefined,
    identify: () => this.#keyspace.auth.ownRequester,
  };
  readonly logins: Logins;
  readonly compactionDenials: CompactionDenials;
  readonly openCredentials: OpenCredentials;
  readonly inspection: Inspection;
  readonly resultSizes: ResultSizes;
  readonly maintenance: MaintenanceWrites;
  readonly namespaces: NamespaceGate;
  readonly namespaceAdministration: NamespaceAdministration;
  readonly planCheck: PlanCheck;
  /** Lets a write wait for capacity. Consult it before checking any limit that could refuse the write. */
  readonly capacity: Pick<Capacity, "mustWait" | "wait">;
  readonly #parts: StateFacadeParts;
  readonly #keyspace: Keyspace;
  readonly #scheduler: Scheduler;
  readonly #reads: StateReads;
  readonly #hashes = new SharedWork<HashSettle>();
  readonly #kvHashes = new SharedWork<KvHashSettle>();
  readonly #callers: Callers;
  readonly #watchRights: WatchRights;

  constructor(parts: StateFacadeParts) {
    this.#parts = parts;
    this.#keyspace = parts.replica.keyspace;
    this.#scheduler = Scheduler.of(parts.clock);
    this.capacity = parts.capacity;
    this.#reads = new StateReads(parts);
    this.leases = new StateLeases(parts);
    this.access = new StateAccess(parts.replica, parts.requests, parts.access);
    const setupTokens = new SetupTokens(parts);
    this.logins = new Logins(parts, setupTokens);
    this.compactionDenials = new CompactionDenials(parts);
    this.openCredentials = new OpenCredentials(parts);
    this.inspection = new Inspection(parts);
    this.resultSizes = new ResultSizes(this.#keyspace, this.access);
    this.maintenance = new MaintenanceWrites({
      keyspace: this.#keyspace,
      proposeOwn: parts.requests.propose,
      propose: (...proposal) => this.propose(...proposal),
    });
    this.namespaces = new NamespaceGate(parts);
    this.namespaceAdministration = new NamespaceAdministration({
      gate: this.namespaces,
      requests: parts.requests,
      keyspace: this.#keyspace,
      hasRetention: parts.options.compactionRetention !== undefined,
      propose: ({ caller, call }, txn, settle) =>
        this.maintenance.propose(caller, RaftOperation.TXN, txn, settle, undefined, call),
    });
    this.planCheck = new PlanCheck({
      ...parts,
      keyspace: this.#keyspace,
      gate: this.namespaces,
      maintenance: this.maintenance,
    });
    this.#callers = new Callers(parts, setupTokens);
    this.#watchRights = new WatchRights(parts);
  }

  /**
   * Writes the header of a response as field 1, with the store's current revision where `revision` is 0, as etcd does.
   */
  writeHeader(writer: WireWriter, revision: number): void {
    this.#parts.headers.write(writer, revision || this.#keyspace.store.revision);
  }

  /** Identifies the caller. Returns a promise if the credential needs asynchronous verification, which may fail. */
  callerOf(
    call: Credentials,
    guest: GuestUse = "other",
    options: CallOptions = optionsOf(call.metadata),
  ): Caller | Promise<Caller | CallerError> {
    return this.#callers.callerOf(call, guest, options);
  }

  /**
   * Whether the token is that of an administrator, or undefined if that is not known. Without authentication every
   * caller is one.
   */
  async isAdministrator(token: string | undefined): Promise<boolean | undefined> {
    if (!this.access.isEnabled) return true;
    const metadata = metadataFromPairs(token === undefined ? [] : [["token", token]]);
    const caller = await this.callerOf({ metadata, certificate: undefined, isClosed: false });
    return typeof caller === "string" ? undefined : this.access.checkAdmin(caller) === undefined;
  }

  // --- keys

  /**
   * Reads a range: at once where `request` is serializable, else when the state is as new as every acknowledged write.
   */
  range(caller: Caller, call: WaitingCall, request: RangeRequest, settle: RangeSettle): void {
    this.#reads.range(caller, call, request, settle);
  }

  /**
   * Like `range`, for one part of a longer response. The part's memory is counted in `options.held`. `request` must not
   * refer to a buffer that will be reused.
   */
  rangePart(
    caller: Caller,
    call: WaitingCall,
    request: RangeRequest,
    options: PartOptions,
    settle: PartSettle,
  ): void {
    this.#reads.rangePart(caller, call, request, options, settle);
  }

  /**
   * Executes a read-only transaction, all of it at one revision. `request` must not refer to a buffer that will be
   * reused. `held` is the reservation in the client's memory budget in which the result's memory is counted.
   */
  readTxn(caller: Caller, call: WaitingCall, request: TxnRequest, held: Reservation, settle: TxnSettle): void {
    this.#reads.txn(caller, call, request, held, settle);
  }

  /**
   * Replicates an operation (a RaftOperation and its request in wire form, which is copied) and settles with its
   * outcome. `reservation` counts the memory of the response's records in the client's budget. The caller must end it,
   * even after an error, at which point the entry may still be half applied. The caller also ends `tenants`.
   */
  propose(
    caller: Caller,
    operation: number,
    body: Uint8Array,
    settle: Settle,
    reservation?: Reservation,
    call: Patience = NO_DEADLINE,
    tenants?: AdmittedWrite,
  ): void {
    // Unidentified callers propose nothing, or anyone who reaches a public port could fill the WAL.
    if (caller.refusal !== undefined) return settle(failed(caller.refusal), undefined);
    const requester = this.#identify(caller, operation, body);
    if (typeof requester === "string") return settle(failed(requester), undefined);
    this.#parts.requests.propose(operation, body, settle, { requester, caller, call, reservation, tenants });
  }

  /**
   * Identifies the caller again, to repeat a write after users or roles have changed. `admitted` is the user and the
   * auth revision with which the write was first checked.
   *
   * It returns an error if the change concerns the caller:
   * - The caller may have lost a permission.
   * - The caller has gained a permission, and there are namespaces. A write that lacked permission was not counted
   *   against their limits, and would now bypass them.
   */
  identifyAgain(caller: Caller, operation: number, body: Uint8Array, admitted: Requester): Requester | AuthError {
    const requester = this.#identify(caller, operation, body);
    const { auth } = this.#keyspace;
    // Operations on users and roles count against no namespace, so they need no check here. Applying checks their
    // permission.
    if (typeof requester === "string" || !auth.isEnabled || isAuthOperation(operation)) return requester;
    const hasNamespaces = this.namespaces.directory.namespaces.length > 0;
    const isConcerned = ({ username }: Requester): boolean =>
      (hasNamespaces ? auth.changeRevisionOf(username) : auth.lossRevisionOf(username)) > admitted.authRevision;
    const users = [admitted, ...usersOf(caller) as Requester[]];
    if (!users.some(isConcerned) && auth.user(admitted.username) !== undefined) return requester;
    return mayPropose(this.#keyspace, operation, body, requester) ? "auth_old_revision" : "permission_denied";
  }

  #identify(caller: Caller, operation: number, body: Uint8Array): Requester | AuthError {
    return caller.proof === "oidc" ? this.#chooseUser(caller, operation, body) : caller.identify();
  }

  /** Chooses among an OIDC caller's users. It is a separate method, so that other writes allocate no closure. */
  #chooseUser(caller: Caller, operation: number, body: Uint8Array): Requester | AuthError {
    return caller.identify((user) => mayPropose(this.#keyspace, operation, body, user));
  }

  /** Compacts the history; `isPhysical`: settles only when the deletions have been executed. */
  compact(caller: Caller, body: Uint8Array, isPhysical: boolean, settle: Settle, call: Patience): void {
    const onApplied: Settle = (outcome, error) => {
      if (outcome?.compaction === undefined || !isPhysical) return settle(outcome, error);
      const whole: Outcome = { ...outcome, revision: 0 };
      this.#parts.compactions.whenDone(outcome.compaction, () => settle(whole, undefined));
    };
    this.propose(caller, RaftOperation.COMPACTION, body, onApplied, undefined, call);
  }

  /** Whether the quota has space for a request of that cost. */
  hasRoomFor(cost: number): boolean {
    return this.#keyspace.quota.hasRoomFor(cost);
  }

  /** Raises this member's NOSPACE alarm, and calls `done` once that has succeeded or failed. */
  raiseSpaceAlarm(done: () => void): void {
    this.#parts.spaceAlarm.raise(done);
  }

  // --- watchers

  /** Opens a stream of watchers, whose owner takes responses out of it while its client reads. */
  watch(options: WatchOptions): WatchStream {
    const { clock, headers } = this.#parts;
    const stream = new WatchStream(this.#keyspace.watchHub, {
      ...options,
      header: headers.bytes,
      progressIntervalMs: this.#jitter(options.progressIntervalMs),
      now: clock.monotonicMs(),
    });
    this.#watchRights.open(stream, options);
    return stream;
  }

  /** Returns an error if the caller lacks permission to create this watcher. */
  checkWatch(caller: Caller, stream: WatchStream, request: WatchCreateRequest): AuthError | undefined {
    return this.#watchRights.check(stream, caller, request);
  }

  /**
   * Returns true if the stream may send its queued responses. Returns false while its watchers' permissions are being
   * checked again; `WatchOwner.drain` is then called when that check is done.
   */
  authorizeOrHold(stream: WatchStream): boolean {
    return this.#watchRights.authorizeOrHold(stream);
  }

  /** Closes a watch stream whose client is gone. */
  endWatch(stream: WatchStream): void {
    this.#watchRights.close(stream);
    stream.close();
  }

  /** Rechecks the watchers' permissions after users or roles have changed, or auth was enabled or disabled. */
  onAccessChanged(): void {
    this.#watchRights.onChanged();
  }

  /** Wakes the loop if watchers can make progress. Call it after reading from a stream or changing it. */
  serveWatchers(): void {
    if (this.#keyspace.watchHub.hasWork) this.#parts.wake();
  }

  // --- about the state

  /** The alarms that members have raised, by etcd's names. */
  get alarms(): readonly NamedAlarm[] {
    return this.#keyspace.alarms.list().map(({ memberId, type }) => ({ memberId, name: alarmName(type) }));
  }

  get revision(): number {
    return this.#keyspace.store.revision;
  }

  /** How much is stored, how much may be, and what is running: for operators and for metrics. */
  get usage(): StateUsage {
    return usageOf(this.#keyspace, this.#parts.tokens.count);
  }

  /** Hashes everything stored. The promise never settles if `isGone` returns true while the request is queued. */
  hash(isGone: () => boolean): Promise<{ readonly hash: number; readonly revision: number } | "unreadable"> {
    const begin: Begin<HashSettle> = (done) => this.#parts.hash(done);
    return new Promise((resolve) => {
      const settle: HashSettle = (hash, revision) => resolve(hash === undefined ? "unreadable" : { hash, revision });
      this.#hashes.ask(0, begin, settle, isGone);
    });
  }

  /** Like `hash`, for the revisions up to `upTo`, or up to the newest if that is not positive. */
  hashKv(upTo: number, isGone: () => boolean): Promise<KeyValueHash & { readonly revision: number } | ApplyError> {
    const begin: Begin<KvHashSettle> = (done, isCancelled) => this.#parts.hashKv(upTo, done, isCancelled);
    return new Promise((resolve) => {
      const settle: KvHashSettle = (hash, revision, error = "unreadable") =>
        resolve(hash ? { ...hash, revision } : error);
      this.#kvHashes.ask(Math.max(upTo, 0), begin, settle, isGone);
    });
  }

  /** Runs a job in steps, charged to a client's `account`, or as background work without one. */
  runJob(job: Job, account?: TimeAccount): void {
    this.#parts.runJob(job, account);
  }

  /**
   * Charges a client's CPU time account for applying a write of this many operations and bytes. Returns the estimated
   * milliseconds, which must be passed to `endWrite`.
   */
  beginWrite({ budget: { time } }: WaitingCall, operationCount: number, size: number): number {
    const estimatedMs = estimateApplyMs(operationCount, size);
    if (time !== undefined) this.#scheduler.beginWrite(time, estimatedMs);
    return estimatedMs;
  }

  endWrite({ budget: { time } }: WaitingCall, estimatedMs: number): void {
    if (time !== undefined) this.#scheduler.endWrite(time, estimatedMs);
  }

  /** An interval lengthened at random by up to a tenth, so that timers of many clients do not fall together. */
  #jitter(intervalMs: number): number {
    const random = new DataView(this.#parts.entropy.fill(new Uint8Array(4)).buffer).getUint32(0);
    return intervalMs * (1 + random / 2 ** 32 / 10);
  }
}
