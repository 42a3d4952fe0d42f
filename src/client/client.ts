import { latin1 } from "../base/bytes.ts";
import { markAsHandle } from "../base/handle.ts";
import { refuseMore, wrongType } from "./arguments.ts";
import { Caller, type CallerOptions, type CallOptions } from "./caller.ts";
import { Entry } from "./entry.ts";
import type { EntryList, ListOptions, ReadOptions, WriteOptions } from "./key_values.ts";
import { grant, grantOnce, type Lease, revokeAll, wholeSeconds } from "./lease.ts";
import {
  type ClientElection,
  type Election,
  electionOf,
  type Held,
  hold,
  type HoldOptions,
  tryHold,
} from "./locks/mod.ts";
import { type Init, KeelsonAuth, KV, type Method } from "./messages/mod.ts";
import { Observed } from "./observed.ts";
import { BOOLEAN, CALL, CONDITIONAL, COUNT, ON_KEY, ON_KEYS, PARTIAL, SECONDS, UNSUPPORTED_READ } from "./options.ts";
import { children, type Scan, scan, type ScanOptions } from "./pages.ts";
import { type Bytes, type KeyRange, type Keys, rangeOf, rangeToDelete, toBytes } from "./range.ts";
import { checkMessage } from "./raw_request.ts";
import { type RegisterOptions, Registration } from "./registration.ts";
import type { ValueSchema } from "./typed/schema.ts";
import type { Transport } from "./transport.ts";
import { Turns } from "./turns.ts";
import { checkPut, leaseOf, PUT, Txn } from "./txn.ts";
import { type LeaseChoice, type OptionalUpdater, type Updater, Updates } from "./update.ts";
import { View } from "./typed/view.ts";
import { Watch, type WatchOptions } from "./watch.ts";

export interface ChildrenOptions extends ReadOptions {
  /** The separator between the levels of a key's path. Default: "/". */
  readonly delimiter?: string;
}

/**
 * `close` waits this many microtasks, so that ended loops can unwind their generators. It uses no timer, which would
 * never fire in a test with fake timers.
 */
const LOOP_END_MICROTASKS = 32;

const READ = { revision: COUNT, isSerializable: BOOLEAN };
const OPTIONS = {
  get: ON_KEY.with(READ, UNSUPPORTED_READ),
  list: ON_KEYS.with({ ...READ, limit: COUNT }, UNSUPPORTED_READ),
  scan: ON_KEYS.with({ ...READ, pageSize: COUNT }, { ...UNSUPPORTED_READ, limit: "pass pageSize, or leave the loop" }),
  count: ON_KEYS.with(READ, UNSUPPORTED_READ),
  children: CALL.with({
    ...READ,
    delimiter: ["a string that is not empty", (given) => typeof given === "string" && given !== ""],
  }, { separator: "did you mean delimiter?" }),
  put: PUT.with({ ttl: SECONDS }),
  delete: ON_KEY.with({}, { ...CONDITIONAL, value: "use a transaction with a condition" }),
  deleteAll: ON_KEYS.with({}, { ...CONDITIONAL, ...PARTIAL }),
  watch: ON_KEYS.with({ fromRevision: COUNT, hasPrevious: BOOLEAN }, {
    "revision rev startRevision since after": "did you mean fromRevision?",
    "prevKv prev": "did you mean hasPrevious?",
    "filter filters noPut noDelete type events": "select the events in the loop",
  }),
  observe: ON_KEYS.with({}, {
    "revision fromRevision limit filter": "observe holds the current state of all its keys",
  }),
  lease: CALL.with({}, { "id keepAlive autoKeepAlive": "use call(Lease.grant, request), or put with { ttl }" }),
};

/**
 * A client of one cluster. A failed call rejects with an EtcdError. An invalid argument causes a TypeError: `observe`
 * and the methods that return no promise throw it at once, and the others reject with it.
 */
export class Client implements Disposable, AsyncDisposable {
  readonly #caller: Caller;
  readonly #updates: Updates;
  /** Orders the writes to each key, so that a put that waits for its lease cannot overwrite a later put. */
  readonly #turns: Turns;
  #closed: Promise<void> | undefined;

  static {
    markAsHandle(this, "Client");
  }

  constructor(transports: readonly Transport[], options: CallerOptions) {
    this.#caller = new Caller(transports, options);
    this.#updates = new Updates(this.#caller);
    this.#turns = new Turns(this.#caller);
  }

  /** Reads one key. Resolves to undefined if it does not exist. */
  async get(key: Bytes, options: ReadOptions = {}): Promise<Entry | undefined> {
    OPTIONS.get.check(options);
    return (await this.#read(rangeOf({ key }), options))[0];
  }

  /** Reads a prefix or range, in key order. */
  async list(keys: Keys, options: ListOptions = {}): Promise<EntryList> {
    OPTIONS.list.check(options);
    return await this.#read(rangeOf(keys), options);
  }

  /** As `list`, for any number of keys: it reads them in pages while the loop runs, all at one revision. */
  scan(keys: Keys, options: ScanOptions = {}): Scan {
    OPTIONS.scan.check(options);
    return scan(this.#caller, rangeOf(keys), options);
  }

  /** The number of keys in a prefix or range. */
  async count(keys: Keys, options: ReadOptions = {}): Promise<number> {
    OPTIONS.count.check(options);
    const request = { ...rangeOf(keys), ...readingOf(options), count_only: true };
    return Number((await this.#caller.call(KV.range, request, options)).count);
  }

  /**
   * Lists the names one level below a prefix, in key order and without the prefix. A folder's name ends with the
   * delimiter.
   */
  async children(prefix: Bytes, options: ChildrenOptions = {}): Promise<string[]> {
    OPTIONS.children.check(options);
    return await children(this.#caller, toBytes(prefix), options.delimiter ?? "/", options);
  }

  /** The keys below `prefix`, with JSON values of the type that `schema` checks. */
  view<Input, Output>(prefix: string, schema: ValueSchema<Input, Output>): View<Input, Output> {
    return new View(this.#caller, this, prefix, schema);
  }

  async #read(range: KeyRange, options: ListOptions): Promise<EntryList> {
    const request = { ...range, ...readingOf(options), limit: BigInt(options.limit ?? 0) };
    const { kvs, header } = await this.#caller.call(KV.range, request, options);
    const value = Number(request.revision || (header?.revision ?? 0));
    return Object.defineProperty(kvs.map((kv) => new Entry(kv)), "revision", { value });
  }

  /** Writes a key, and resolves to the revision of the new value. */
  async put(key: Bytes, value: Bytes, options: WriteOptions = {}): Promise<number> {
    checkPut(OPTIONS.put, options);
    const request = { key: toBytes(key), value: toBytes(value, "value") };
    const choice = leaseChoiceOf(options) ?? 0n;
    const granted = typeof choice === "object"
      ? grantOnce(this.#caller, choice.TTL, options).then(({ ID }) => ID)
      : choice;
    const put = (lease: bigint, queued?: CallOptions) => this.#caller.call(KV.put, { ...request, lease }, queued);
    return Number((await this.#turns.send(latin1(request.key), options, put, granted)).header!.revision);
  }

  /**
   * Replaces the value with the result of `change`, and returns the new entry. If another client changes the key in
   * between, `change` runs again. The key keeps its lease unless the options name another.
   */
  update(key: Bytes, change: Updater, options?: WriteOptions): Promise<Entry>;
  /**
   * If `change` returns `SKIP` or `DELETE`, this resolves to what the key then holds: undefined if it does not exist.
   */
  update(key: Bytes, change: OptionalUpdater, options?: WriteOptions): Promise<Entry | undefined>;
  async update(key: Bytes, change: OptionalUpdater, options: WriteOptions = {}): Promise<Entry | undefined> {
    checkPut(OPTIONS.put, options);
    return await this.#updates.run(toBytes(key), change, leaseChoiceOf(options), options);
  }

  /** Deletes one key, and resolves to whether it existed. */
  async delete(key: Bytes, options?: CallOptions): Promise<boolean> {
    OPTIONS.delete.check(options);
    const request = { key: toBytes(key) };
    const remove = (_: unknown, queued?: CallOptions) => this.#caller.call(KV.deleteRange, request, queued);
    return (await this.#turns.send(latin1(request.key), options, remove)).deleted > 0n;
  }

  /** Deletes a prefix or range, and resolves to the number of deleted keys. */
  async deleteAll(keys: Keys, options?: CallOptions): Promise<number> {
    OPTIONS.deleteAll.check(options);
    return Number((await this.#caller.call(KV.deleteRange, rangeToDelete(keys), options)).deleted);
  }

  /** Begins a transaction, which `commit` runs. */
  txn(...rest: never[]): Txn {
    refuseMore(rest, "use txn().when(...).do((t) => ...).commit()");
    return new Txn(this.#caller);
  }

  /** Delivers every change from now on, in order and once, across lost connections. Leaving the loop ends the watch. */
  watch(keys: Keys, options: WatchOptions = {}, ...rest: never[]): Watch {
    OPTIONS.watch.check(options);
    refuseMore(rest, "read the events with `for await`");
    return new Watch(this.#caller, rangeOf(keys), options);
  }

  /** Resolves to a map of the current entries, which follows every change until it is closed or `signal` is aborted. */
  observe(keys: Keys, options: CallOptions = {}): Promise<Observed> {
    OPTIONS.observe.check(options);
    return Observed.open(this.#caller, rangeOf(keys), options);
  }

  /** Grants a lease of `ttl` seconds, and renews it until it is revoked or the client is closed. */
  async lease(ttl: number, options?: CallOptions): Promise<Lease> {
    OPTIONS.lease.check(options);
    return await grant(this.#caller, ttl, options);
  }

  /** Writes a key that lives as long as this client, and writes it again if it is deleted or its lease ends. */
  async register(key: Bytes, value: Bytes, options?: RegisterOptions): Promise<Registration> {
    return await Registration.open(this.#caller, toBytes(key), toBytes(value, "value"), options);
  }

  /** Resolves once the lock is held. Without a lease it grants one, which is revoked with the lock. */
  async lock(name: string, options?: HoldOptions, ...rest: never[]): Promise<Held> {
    refuseMore(rest, "do the work after `await lock(name)`, then release it");
    return await hold(this.#caller, name, "", options);
  }

  /** As `lock`, but it does not wait: it resolves to undefined if the lock is held. */
  async tryLock(name: string, options?: HoldOptions, ...rest: never[]): Promise<Held | undefined> {
    refuseMore(rest, "do the work after `await tryLock(name)`, then release it");
    return await tryHold(this.#caller, name, options);
  }

  /** The election of this name, to campaign in or to observe. */
  election<Result extends Election = ClientElection>(name: string, ...rest: never[]): Result;
  /**
   * @internal With this signature and the type parameter above, a mock of this method may return a plain `Election`.
   */
  election(name: string, ...rest: never[]): Election;
  election(name: string, ...rest: never[]): Election {
    if (typeof name !== "string") throw wrongType("the name", "a string", name);
    refuseMore(rest, "pass the options to campaign");
    return electionOf(this.#caller, name);
  }

  /** Calls any unary RPC. */
  async call<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options?: CallOptions,
  ): Promise<Response> {
    CALL.check(options);
    checkMessage(method.request, request);
    return await this.#caller.call(method, request, options);
  }

  /** Calls any server-streaming RPC. Leaving the loop ends the call. */
  stream<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options?: CallOptions,
  ): AsyncGenerator<Response, void, undefined> {
    CALL.check(options);
    checkMessage(method.request, request);
    return this.#caller.stream(method, request, options);
  }

  /**
   * Aborts the `lost` signal of each handle, and revokes the leases that the client renews, which releases its locks,
   * leaderships and registrations. Then loops over watches and observers end, and pending calls reject. Returns a
   * `Promise<void>` that resolves within two seconds. The type is `any`, so that code that expects `void` still
   * compiles.
   */
  // deno-lint-ignore no-explicit-any
  close(): any {
    return this.#closed ??= this.#close();
  }

  /**
   * Closes the client, and then revokes its simple token on all members, also for other clients that use it. If that
   * fails, it rejects and can be called again. A JWT cannot be revoked.
   */
  async logout(options?: CallOptions): Promise<void> {
    CALL.check(options);
    await this.close();
    const last = this.#caller.reopen({});
    await last.call(KeelsonAuth.logout, {}, options).finally(() => last.close());
  }

  async #close(): Promise<void> {
    this.#caller.close(() => revokeAll(this.#caller));
    await this.#caller.untilEnded();
    for (let i = 0; i < LOOP_END_MICROTASKS; i++) await undefined;
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

function readingOf({ revision, isSerializable }: ReadOptions): { revision: bigint; serializable: boolean } {
  return { revision: BigInt(revision ?? 0), serializable: !!isSerializable };
}

function leaseChoiceOf(options: WriteOptions): LeaseChoice {
  const given = leaseOf(options);
  if (!options.ttl) return options.lease === undefined ? undefined : given;
  const TTL = wholeSeconds(Number(options.ttl));
  if (given === 0n) return { TTL };
  if ((options.lease as Lease).ttl === Number(TTL)) return given;
  throw new TypeError("the options ttl and lease contradict each other: a key expires with its lease");
}
