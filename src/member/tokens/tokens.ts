import { create, toBinary } from "@bufbuild/protobuf";
import { assert } from "../../base/assert.ts";
import { base64 } from "../../base/bytes.ts";
import { hasServed } from "../../cluster/membership/mod.ts";
import { AuthUserChangePasswordRequestSchema } from "../../gen/etcdserverpb/auth_pb.ts";
import { within } from "../../io/clock.ts";
import { failed, type LoginFields, type Outcome } from "../../state/apply/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { Common, MemberError, Patience } from "../common/mod.ts";
import { TokenExchange, type TokenExchangeParts } from "./exchange.ts";
import { TokenFile, type TokenFileParts } from "./file.ts";
import { type LogoutObstacle, Logouts, type LogoutsParts } from "./logouts.ts";
import { hashedKeyOf, hasKey, loginIndexOf, secretDigestOf } from "./names.ts";
import { OpenCalls } from "./open_calls.ts";
import type { TokenTable } from "./table.ts";

/** The interval between fetches from each peer, and between appends to the file. A very short TTL shortens it. */
const INTERVAL_MS = 1000;
/**
 * The table is out of date if the peers' changes have not been fetched for this long. This is also the longest that a
 * start, a snapshot install or a call at a member that has caught up waits for the peers' tables.
 */
const TABLE_AGE_MS_MAX = 3 * INTERVAL_MS;
/** The fetch interval while calls wait. It is short, so that a client with a short deadline learns to log in again. */
const AWAITED_INTERVAL_MS = 100;
/** Maximum calls that wait for the peers' next changes. Further ones wait for a linearizable read instead. */
const WAITERS_MAX = 16_384;

export interface SimpleTokensParts
  extends
    TokenFileParts,
    LogoutsParts,
    Omit<TokenExchangeParts, "onFetched">,
    Pick<Common, "replica" | "linearizableRead"> {
  readonly proposeAsRoot: Common["propose"];
}

/** A wait until every peer has been asked for its tokens, by a request that began at `sinceMs` or later. */
interface Wait {
  readonly sinceMs: number;
  /** Before this time, a quorum must also have responded. */
  readonly untilMs: number;
}

interface Waiter extends Wait {
  readonly token: string;
  readonly resume: () => void;
}

/** Checks the simple tokens of calls, and keeps the table up to date. */
export class SimpleTokens {
  /** The open calls, whose tokens count as in use. */
  readonly openCalls = new OpenCalls();
  readonly #parts: SimpleTokensParts;
  readonly #table: TokenTable;
  readonly #file: TokenFile;
  readonly #exchange: TokenExchange;
  readonly #logouts: Logouts;
  /** The waiting calls, keyed by `hashedKeyOf(token)`. */
  readonly #waiters = new Map<string, Waiter[]>();
  #waiterCount = 0;
  #isFetchingForWaiters = false;
  /**
   * When this member last applied a login whose token had expired, or nearly so, according to its timestamp. That token
   * may be in use elsewhere, or a clock may be wrong.
   */
  #lateLoginMs = -Infinity;
  /**
   * Open streams have been checked, up to this log index, for logouts that this member never applied because they were
   * part of a database that it loaded.
   */
  #checkedLogoutIndex: number;
  /** See `caughtUpMs`. It rises to `#barrier.ms` once `#barrier.index` is applied. */
  #caughtUpMs = -Infinity;
  #barrier = { ms: -Infinity, index: 0 };
  #phase: "new" | "loaded" | "started" = "new";

  constructor(parts: SimpleTokensParts) {
    this.#parts = parts;
    this.#table = parts.table;
    this.#checkedLogoutIndex = parts.keyspace.auth.skippedLogoutIndex;
    this.#file = new TokenFile(parts);
    this.#exchange = new TokenExchange({ ...parts, onFetched: (beganMs) => this.#onFetched(beganMs) });
    this.#logouts = new Logouts(parts, this.#exchange);
    parts.table.onLogout = (key, loginIndex) => {
      for (const { token, end } of this.openCalls.ofLogin(loginIndex)) {
        if (hasKey(parts.options.crypto, token, key)) end?.("applied");
      }
    };
    parts.table.onLogin = (hashedKey, remainingMs) => {
      if (remainingMs < TABLE_AGE_MS_MAX) this.#lateLoginMs = parts.clock.monotonicMs();
      if (remainingMs > 0) this.#resume(hashedKey, () => true);
    };
    parts.tasks.onStop(() => this.#resumeWaiters());
  }

  get count(): number {
    return this.#table.count;
  }

  /** This member has applied every entry that was committed at this monotonic time, as the peers' responses show. */
  get caughtUpMs(): number {
    if (this.#parts.replica.appliedIndex >= this.#barrier.index) this.onCaughtUp(this.#barrier.ms);
    return this.#caughtUpMs;
  }

  /**
   * Records that this member has applied every entry that was committed at the monotonic time `ms`, for example because
   * a linearizable read that began then has finished.
   */
  onCaughtUp(ms: number): void {
    this.#caughtUpMs = Math.max(this.#caughtUpMs, ms);
  }

  /** Returns Keelson's extra fields for a login entry. `secretDigest` is omitted while a peer needs the secret. */
  loginFields(user: string, secret: string): LoginFields {
    const { clock, options } = this.#parts;
    const stamp = { wallMs: clock.wallMs(), ttlMs: this.#table.ttlMs };
    return this.#logouts.hasOlderPeer
      ? stamp
      : { ...stamp, user, secretDigest: secretDigestOf(options.crypto, secret) };
  }

  /** Ends a token that `userOf` has just accepted. See logouts.ts. */
  async logOut(token: string): Promise<Outcome | MemberError | LogoutObstacle> {
    const key = this.#table.keyOf(token);
    return key === undefined ? failed("invalid_auth_token") : await this.#logouts.end(key, loginIndexOf(token)!);
  }

  /** Loads the token file, or removes it if the cluster is new or restored. Rejects with DiskError. */
  async load(): Promise<void> {
    await (hasServed(this.#parts.raft.term) ? this.#file.load() : this.#file.remove());
    this.#phase = "loaded";
  }

  /**
   * Starts the periodic upkeep of simple tokens, and fetches the peers' tokens. Call it once this member has caught up
   * with the log, and before it serves clients.
   */
  async start(): Promise<void> {
    const { options, tasks, table } = this.#parts;
    if (options.signedTokens !== undefined) return;
    if (options.forcesNewCluster) await this.#revokeAll();
    this.#phase = "started";
    tasks.every(table.publishIntervalMs, () => this.#renewOpenCalls());
    tasks.every(Math.min(INTERVAL_MS, table.publishIntervalMs), () => this.#tick());
    await this.fetchAll();
    // Expire the tokens whose logins have no timestamp, since they date from before an upgrade and may be of any age.
    // Keep them if a peer runs etcd, because some may then still be in use.
    if (!this.#exchange.hasOtherProgram) table.expireLocal();
  }

  /** Renews a token, and returns its user. Undefined if it is not valid, as far as this member knows. */
  userOf(token: string): string | undefined {
    const username = this.#table.use(token);
    if (username !== undefined) return username;
    // A peer can send a token's row before its login is applied here. Do not accept the token until then, since its
    // user name may still belong to an earlier user.
    const isApplied = (loginIndexOf(token) ?? Infinity) <= this.#parts.replica.appliedIndex;
    return isApplied && this.#table.recognize(token) ? this.#table.use(token) : undefined;
  }

  /**
   * Returns undefined if the result of `userOf` is reliable now. Otherwise the token may be valid at other members, and
   * the promise resolves once this one knows, or with the reason why it cannot find out. A client discards a token that
   * is reported as invalid.
   */
  whenDecided(token: string, call: Patience): Promise<MemberError | undefined> | undefined {
    if (this.userOf(token) !== undefined) return undefined;
    const index = loginIndexOf(token);
    if (index === undefined) return undefined;
    const { clock, replica } = this.#parts;
    const nowMs = clock.monotonicMs();
    const sinceMs = index > replica.appliedIndex ? nowMs : Math.max(nowMs - TABLE_AGE_MS_MAX, this.#lateLoginMs);
    return this.#isRuledOut(index, sinceMs) ? undefined : this.#decide(token, index, sinceMs, call);
  }

  /** Responds to a peer's request for tokens with one encoded page of the token table. */
  respond(request: Uint8Array): Uint8Array {
    return this.#exchange.respond(request);
  }

  /** Fetches the peers' whole tables, since a snapshot does not say which tokens were revoked. Never rejects. */
  async fetchAll(): Promise<void> {
    const { clock, keyspace } = this.#parts;
    if (this.#phase === "started" && keyspace.auth.isEnabled) {
      await within(clock, TABLE_AGE_MS_MAX, this.#exchange.fetchAll());
    }
  }

  /** Handles an installed snapshot. If it contained logouts, calls whose tokens are no longer valid are ended. */
  onInstalled(): void {
    const { auth } = this.#parts.keyspace;
    const hasLogouts = auth.skippedLogoutIndex > this.#checkedLogoutIndex;
    this.#checkedLogoutIndex = auth.skippedLogoutIndex;
    for (const { token, end } of hasLogouts && auth.isEnabled ? this.openCalls.all() : []) {
      if (this.userOf(token) === undefined) end?.("possible");
    }
    void this.fetchAll();
  }

  /** Brings the token file up to date, unless it is not loaded yet. Call it before a database checkpoint. */
  async save(): Promise<void> {
    if (this.#phase !== "new") await this.#file.saveAll();
  }

  /** Saves the table a last time. Call it once no more entries are applied. */
  stop(): Promise<void> {
    this.#table.publishRenewals(0);
    return this.save();
  }

  /**
   * Revokes all tokens after `--force-new-cluster`, which may have lost the entry that revoked a token but kept its
   * login. It sets each password to its current hash. That puts the revocation into the log, so it also applies on
   * members that join later.
   */
  async #revokeAll(): Promise<void> {
    const { keyspace: { auth }, table, proposeAsRoot, log } = this.#parts;
    const schema = AuthUserChangePasswordRequestSchema;
    for (const name of auth.isEnabled ? auth.userNames() : []) {
      const { password } = auth.user(name) ?? {};
      if (!password?.length) continue;
      const request = toBinary(schema, create(schema, { name, hashedPassword: base64(password) }));
      const error = await new Promise<string | undefined>((resolve) =>
        proposeAsRoot(
          RaftOperation.AUTH_USER_CHANGE_PASSWORD,
          request,
          (outcome, error) => resolve(error ?? outcome?.error),
        )
      );
      if (error !== undefined) log.warn("cannot revoke a user's tokens; set its password", { user: name, error });
    }
    // Also empty the table. A row from a peer that was ahead may have so high an auth revision that these revocations
    // would not affect it.
    table.dropExpired(Infinity);
    await this.#file.remove();
  }

  #tick(): void {
    const { clock, tasks, table } = this.#parts;
    if (table.count > 0) {
      table.publishRenewals(table.publishIntervalMs);
      table.dropExpired(clock.monotonicMs());
      this.#file.saveChanges();
    }
    // Without tokens nothing is fetched. That would add a sixth to the CPU time of an idle cluster that uses only mTLS.
    if (table.count > 0) tasks.run(() => this.#exchange.fetchChanges());
  }

  #onFetched(beganMs: number): void {
    const index = this.#exchange.quorumLastIndex(beganMs);
    if (index !== undefined && beganMs > this.caughtUpMs) this.#barrier = { ms: beganMs, index };
    this.#resumeWaiters();
  }

  #renewOpenCalls(): void {
    if (this.#table.count === 0) return;
    for (const { token } of this.openCalls.all()) this.userOf(token);
  }

  /**
   * Whether an unknown token whose login has this log index can be rejected: if it were valid, this member would have
   * learned of it by now.
   */
  #isRuledOut(index: number, sinceMs: number): boolean {
    const lastIndex = this.#exchange.quorumLastIndex(sinceMs);
    if (lastIndex === undefined || !this.#exchange.hasAskedAll(sinceMs)) return false;
    return index <= this.#parts.replica.appliedIndex || index > lastIndex;
  }

  async #decide(token: string, index: number, sinceMs: number, call: Patience): Promise<MemberError | undefined> {
    const { clock, linearizableRead } = this.#parts;
    await this.#whenAskedOrIssued(token, { sinceMs, untilMs: sinceMs });
    if (this.userOf(token) !== undefined || this.#isRuledOut(index, sinceMs)) return undefined;
    // The token is still undecided: this member lags, is partitioned, or has etcd peers. Make a linearizable read,
    // which waits until the member has caught up, or fails.
    const error = await new Promise<MemberError | undefined>((resolve) => linearizableRead(resolve, call));
    if (error !== undefined || this.userOf(token) !== undefined) return error;
    // After a partition, the leader's messages can arrive before this member's own connections have recovered.
    const readMs = clock.monotonicMs();
    await this.#whenAskedOrIssued(token, { sinceMs: readMs, untilMs: readMs + TABLE_AGE_MS_MAX });
    return undefined;
  }

  #whenAskedOrIssued(token: string, wait: Wait): Promise<void> | undefined {
    if (this.#isWaitOver(wait) || this.#waiterCount >= WAITERS_MAX) return undefined;
    const key = hashedKeyOf(this.#parts.options.crypto, token);
    const waiters = this.#waiters.get(key) ?? [];
    this.#waiters.set(key, waiters);
    this.#waiterCount++;
    const resumed = new Promise<void>((resume) => waiters.push({ ...wait, token, resume }));
    if (!this.#isFetchingForWaiters) this.#fetchForWaiters();
    return resumed;
  }

  #fetchForWaiters(): void {
    const { tasks } = this.#parts;
    this.#resumeWaiters();
    this.#isFetchingForWaiters = this.#waiterCount > 0;
    assert(this.#isFetchingForWaiters === this.#waiters.size > 0, "peers are asked as long as a call waits for them");
    if (!this.#isFetchingForWaiters) return;
    tasks.run(() => this.#exchange.fetchChanges());
    tasks.after(AWAITED_INTERVAL_MS, () => this.#fetchForWaiters());
  }

  #isWaitOver({ sinceMs, untilMs }: Wait): boolean {
    const { tasks, clock, keyspace } = this.#parts;
    const needsQuorum = clock.monotonicMs() < untilMs && this.#exchange.quorumLastIndex(sinceMs) === undefined;
    return tasks.isStopped || !keyspace.auth.isEnabled || (!needsQuorum && this.#exchange.hasAskedAll(sinceMs));
  }

  #resumeWaiters(): void {
    for (const [key, [{ token }]] of this.#waiters) {
      const isValid = this.userOf(token) !== undefined;
      this.#resume(key, (waiter) => isValid || this.#isWaitOver(waiter));
    }
  }

  #resume(key: string, isDue: (waiter: Waiter) => boolean): void {
    const left: Waiter[] = [];
    for (const waiter of this.#waiters.get(key) ?? []) {
      if (isDue(waiter)) {
        this.#waiterCount--;
        waiter.resume();
      } else left.push(waiter);
    }
    if (left.length > 0) this.#waiters.set(key, left);
    else this.#waiters.delete(key);
  }
}
