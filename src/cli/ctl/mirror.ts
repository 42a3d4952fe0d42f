/** `make-mirror` copies the current keys to another cluster, and then replicates every change in order. */

import { setTimeout as sleep } from "node:timers/promises";
import { concatBytes } from "../../base/bytes.ts";
import { rawBytes } from "../../base/text/raw_text.ts";
import { type Caller, EtcdError, prefixRange, watchResponses } from "../../client/mod.ts";
import { type Init, type KeyValue, KV, type RequestOp } from "../../client/messages/mod.ts";
import {
  badArguments,
  type Console,
  failed,
  type FlagValues,
  Interruption,
  type Invocation,
} from "../../terminal/command_line/mod.ts";
import { LiveLine } from "../../terminal/output/mod.ts";
import {
  type ClientSettings,
  explain,
  openCaller,
  openSession,
  readLogin,
  type Session,
  tlsOf,
  warningsOf,
} from "../../connection/mod.ts";

/** The approximate size in bytes of one page read from the source, and of one transaction at the destination. */
const MIRROR_PAGE_SIZE = 4 * 1024 * 1024;
const MIRROR_TXN_SIZE = 512 * 1024;
/** The delay before a retry while the destination is unavailable. */
const MIRROR_RETRY_MS = 1000;

/** The interval at which the number of copied changes is printed (etcdctl's value). */
const REPORT_INTERVAL_MS = 30_000;
/** The number of keys in the first page. Later pages are sized to fill MIRROR_PAGE_SIZE. */
const FIRST_PAGE = 100;
const PAGE_MAX = 10_000;
const DELETE = 1;

export async function makeMirror(invocation: Invocation): Promise<number> {
  const { arguments: args, flags, console } = invocation;
  if (args.length !== 1) throw badArguments("make-mirror takes one destination argument");
  const prefix = flags.string("prefix");
  const newPrefix = flags.string("dest-prefix");
  const hasNone = flags.boolean("no-dest-prefix");
  if (hasNone && newPrefix !== "") {
    throw badArguments("`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
  }
  const [certificateFile, keyFile, caFile] = ["cert", "key", "cacert"].map((name) => flags.string(`dest-${name}`));
  const hasTls = certificateFile + keyFile + caFile !== "" || !flags.boolean("dest-insecure-transport");
  const tls = hasTls ? await tlsOf({ certificateFile, keyFile, caFile }, args, warningsOf(console)) : undefined;
  const login = await readLogin(
    flags.string("dest-user"),
    flags.string("dest-password"),
    "",
    () => console.askSecret("Destination Password: "),
  );
  const session = await openSession(invocation);
  const settings = { ...session.settings, endpoints: [args[0]], tls, login };
  const destination = new Destination(
    openCaller(settings),
    settings,
    { from: rawBytes(prefix), to: rawBytes(hasNone ? "" : newPrefix || prefix) },
    Number(flags.integer("max-txn-ops")),
    console,
  );
  return await mirror(session, destination, prefix, flags, console);
}

async function mirror(
  session: Session,
  destination: Destination,
  prefix: string,
  flags: FlagValues,
  console: Console,
): Promise<number> {
  const interruption = new Interruption(console);
  const { signal } = interruption;
  const report = setInterval(() => console.out(`${destination.changeCount}\n`), REPORT_INTERVAL_MS);
  const range = prefix === ""
    ? { key: new Uint8Array(1), range_end: new Uint8Array(1) }
    : prefixRange(rawBytes(prefix));
  const line = new LiveLine(console);
  const show = () =>
    line.show(() => `${destination.changeCount} changes${next > 0n ? `, up to revision ${next - 1n}` : ""}`);
  /** The next revision to copy, or 0 if the initial copy is not complete. */
  let next = flags.integer("rev") > 1n ? flags.integer("rev") : 0n;
  const copy = async () => {
    if (next === 0n) next = await copyAll(session.caller, range, destination, show, signal) + 1n;
    const create = { ...range, start_revision: next };
    for await (
      const { events, canceled, compact_revision, cancel_reason } of watchResponses(session.caller, create, { signal })
    ) {
      if (canceled) {
        const reason = compact_revision > 0n ? "mvcc: required revision has been compacted" : cancel_reason;
        throw new EtcdError("OUT_OF_RANGE", `etcdserver: ${reason.replace("etcdserver: ", "")}`);
      }
      // The changes of one revision are written together.
      for (const [revision, changes] of Map.groupBy(events, ({ kv }) => kv!.mod_revision)) {
        await destination.write(changes.map(({ type, kv }) => ({ kv: kv!, isDeleted: type === DELETE })), signal);
        next = revision + 1n;
        show();
      }
    }
  };
  try {
    await session.checked(copy());
    throw failed("the watch has ended");
  } catch (error) {
    line.clear();
    if (next > 0n) console.error(`${destination.changeCount} changes copied; to continue: --rev ${next}\n`);
    if (interruption.exitCode === undefined) throw error;
    return interruption.exitCode;
  } finally {
    clearInterval(report);
    interruption.release();
    destination.close();
  }
}

/** Copies all keys as of one revision, and returns that revision. */
async function copyAll(
  source: Caller,
  { key, range_end }: { readonly key: Uint8Array; readonly range_end: Uint8Array },
  destination: Destination,
  onPage: () => void,
  signal: AbortSignal,
): Promise<bigint> {
  let revision = 0n;
  let from = key;
  for (let limit = FIRST_PAGE;;) {
    const request = { key: from, range_end, revision, limit: BigInt(limit) };
    const { header, kvs, more } = await source.call(KV.range, request, { signal });
    if (revision === 0n) revision = header!.revision;
    await destination.write(kvs.map((kv) => ({ kv, isDeleted: false })), signal);
    onPage();
    if (!more) return revision;
    from = concatBytes([kvs.at(-1)!.key, new Uint8Array(1)]);
    const size = kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 0);
    limit = Math.max(1, Math.min(PAGE_MAX, Math.floor(kvs.length * MIRROR_PAGE_SIZE / size)));
  }
}

interface Change {
  readonly kv: KeyValue;
  readonly isDeleted: boolean;
}

/** The destination cluster. The writes are idempotent, so they can be retried if it does not respond. */
class Destination {
  readonly #caller: Caller;
  readonly #settings: ClientSettings;
  readonly #prefix: { readonly from: Uint8Array; readonly to: Uint8Array };
  readonly #operationsMax: number;
  readonly #console: Console;
  changeCount = 0;

  constructor(
    caller: Caller,
    settings: ClientSettings,
    prefix: { readonly from: Uint8Array; readonly to: Uint8Array },
    operationsMax: number,
    console: Console,
  ) {
    this.#caller = caller;
    this.#settings = settings;
    this.#prefix = prefix;
    this.#operationsMax = Math.max(1, operationsMax);
    this.#console = console;
  }

  /** Writes the changes in transactions that stay within --max-txn-ops and MIRROR_TXN_SIZE. */
  async write(changes: readonly Change[], signal: AbortSignal): Promise<void> {
    let operations: Init<RequestOp>[] = [];
    let size = 0;
    for (const { kv, isDeleted } of changes) {
      const key = concatBytes([this.#prefix.to, kv.key.subarray(this.#prefix.from.length)]);
      const ownSize = key.length + kv.value.length;
      const isFull = operations.length === this.#operationsMax || size + ownSize > MIRROR_TXN_SIZE;
      if (operations.length > 0 && isFull) {
        await this.#commit(operations, signal);
        operations = [];
        size = 0;
      }
      operations.push(isDeleted ? { request_delete_range: { key } } : { request_put: { key, value: kv.value } });
      size += ownSize;
    }
    if (operations.length > 0) await this.#commit(operations, signal);
  }

  /** Commits one transaction. After the first successful write, an unavailable destination is retried forever. */
  async #commit(success: readonly Init<RequestOp>[], signal: AbortSignal): Promise<void> {
    for (;;) {
      try {
        await this.#caller.call(KV.txn, { success }, { signal });
        this.changeCount += success.length;
        return;
      } catch (error) {
        if (signal.aborted || !(error instanceof EtcdError)) throw error;
        const reason = await explain(error, this.#settings);
        if (this.changeCount === 0 || error.status !== "UNAVAILABLE") throw failed(reason);
        this.#console.error(`${this.#settings.endpoints[0]}: ${reason}\nTrying again.\n`);
      }
      await sleep(MIRROR_RETRY_MS);
    }
  }

  close(): void {
    this.#caller.close();
  }
}
