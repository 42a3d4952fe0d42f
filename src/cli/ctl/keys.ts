/** Implements `get`, `put`, `del` and `compaction`. `txn` reuses the request builders of the first three. */

import { setTimeout as sleep } from "node:timers/promises";
import { goQuoted } from "../../base/text/go_syntax.ts";
import { rawBytes } from "../../base/text/raw_text.ts";
import { prefixRange } from "../../client/mod.ts";
import {
  type DeleteRangeRequest,
  type Init,
  KV,
  Lease,
  type PutRequest,
  type RangeRequest,
  type RangeResponse,
} from "../../client/messages/mod.ts";
import {
  badArguments,
  badFeature,
  type Console,
  failed,
  type FlagValues,
  type Invocation,
} from "../../terminal/command_line/mod.ts";
import { quotedText } from "../../terminal/output/mod.ts";
import { refuseDoubt } from "../target.ts";
import { expectArguments, parseDecimal, parseLeaseId } from "./numbers.ts";
import { openSession, type Session } from "../../connection/mod.ts";

/** Milliseconds in which `del` of a range can still be interrupted (etcdctl's value). */
const DELETE_GRACE_MS = 2000;

const ZERO = new Uint8Array(1);
/** The values of etcd's enums SortOrder and SortTarget. */
const ORDERS: Readonly<Record<string, number>> = { "": 0, ASCEND: 1, DESCEND: 2 };
const TARGETS: Readonly<Record<string, number>> = { "": 0, KEY: 0, VERSION: 1, CREATE: 2, MODIFY: 3, VALUE: 4 };

export async function get(invocation: Invocation): Promise<void> {
  const { flags } = invocation;
  const request = rangeRequest(invocation.arguments, flags);
  const session = await openSession(invocation);
  const response = flags.boolean("stream")
    ? await rangeStream(session, request)
    : await session.call(KV.range, request);
  if (flags.boolean("count-only") && session.display.format !== "fields") {
    throw badArguments("--count-only is only for `--write-out=fields`");
  }
  const isValueOnly = flags.boolean("print-value-only");
  if (isValueOnly && session.display.format !== "simple") {
    throw badArguments("print-value-only is only for `--write-out=simple`");
  }
  session.show("get", { response, isValueOnly });
  const { console } = invocation;
  const isMissing = response.count === 0n && request.range_end === undefined;
  if (isMissing && console.isOutputTerminal && console.program === "keelson") {
    await notePrefix(session, request, console);
  }
}

/** Tells the user if a missing key is a prefix of others. It is only a hint, so errors are ignored. */
async function notePrefix(session: Session, request: Init<RangeRequest>, console: Console): Promise<void> {
  const below = { ...prefixRange(request.key!), revision: request.revision, serializable: true, count_only: true };
  const { count } = await session.caller.call(KV.range, below, session.deadline()).catch(() => ({ count: 0n }));
  if (count === 0n) return;
  const others = count === 1n ? "1 other key" : `${count} other keys`;
  console.error(
    `No key ${goQuoted(request.key!)}, but it is a prefix of ${others}: add --prefix, or use \`keelson ls\`.\n`,
  );
}

/** Reads a range with RangeStream and merges the chunks, for results that are too large for one response. */
async function rangeStream(session: Session, request: Init<RangeRequest>): Promise<RangeResponse> {
  const kvs: RangeResponse["kvs"][number][] = [];
  let last: RangeResponse | undefined;
  const read = async () => {
    for await (const { range_response } of session.caller.stream(KV.rangeStream, request, session.deadline())) {
      last = { ...last, ...range_response! };
      kvs.push(...range_response!.kvs);
    }
  };
  await session.checked(read());
  return { ...last!, kvs };
}

/** Builds the request of `get`. Throws a CommandError for invalid arguments or flags. */
export function rangeRequest(args: readonly string[], flags: FlagValues): Init<RangeRequest> {
  if (args.length === 0) {
    throw badArguments("get command needs one argument as key and an optional argument as range_end");
  }
  refuseBoth(flags, "prefix", "from-key");
  refuseBoth(flags, "keys-only", "count-only");
  const serializable = isSerializable(flags.string("consistency"));
  const range = rangeOf(args, flags);
  const order = ORDERS[flags.string("order").toUpperCase()];
  if (order === undefined) throw badFeature(`bad sort order ${flags.string("order")}`);
  const target = TARGETS[flags.string("sort-by").toUpperCase()];
  if (target === undefined) throw badFeature(`bad sort target ${flags.string("sort-by")}`);
  const bound = (name: string) => positive(flags.integer(name));
  const bounds = {
    min_create_revision: bound("min-create-rev"),
    max_create_revision: bound("max-create-rev"),
    min_mod_revision: bound("min-mod-rev"),
    max_mod_revision: bound("max-mod-rev"),
  };
  refuseCrossed("getMinCreateRev", bounds.min_create_revision, "getMaxCreateRev", bounds.max_create_revision);
  refuseCrossed("getMinModRev", bounds.min_mod_revision, "getMaxModRev", bounds.max_mod_revision);
  return {
    ...range,
    ...bounds,
    serializable,
    limit: flags.integer("limit"),
    revision: positive(flags.integer("rev")),
    // Ascending key order is the server's default, and needs no sorting.
    sort_order: target === 0 && order === 1 ? 0 : order,
    sort_target: target,
    keys_only: flags.boolean("keys-only"),
    count_only: flags.boolean("count-only"),
  };
}

export function isSerializable(consistency: string): boolean {
  if (consistency !== "s" && consistency !== "l") {
    throw badFeature(`unknown consistency flag ${quotedText(consistency)}`);
  }
  return consistency === "s";
}

function positive(value: bigint): bigint {
  return value > 0n ? value : 0n;
}

function refuseCrossed(leastName: string, least: bigint, mostName: string, most: bigint): void {
  if (most > 0n && least > most) throw badFeature(`${leastName}(=${least}) > ${mostName}(=${most})`);
}

function refuseBoth(flags: FlagValues, one: string, other: string): void {
  if (!flags.boolean(one) || !flags.boolean(other)) return;
  throw badArguments(`\`--${one}\` and \`--${other}\` cannot be set at the same time, choose one`);
}

/** Returns the key or range that the arguments, `--prefix` and `--from-key` select. */
function rangeOf(args: readonly string[], flags: FlagValues): { key: Uint8Array; range_end?: Uint8Array } {
  const isPrefix = flags.boolean("prefix");
  const isFromKey = flags.boolean("from-key");
  const key = rawBytes(args[0]);
  if (args.length > 1) {
    if (isPrefix || isFromKey) {
      throw badArguments("too many arguments, only accept one argument when `--prefix` or `--from-key` is set");
    }
    return { key, range_end: rawBytes(args[1]) };
  }
  if (isPrefix) return prefixRange(key);
  return isFromKey ? { key: key.length === 0 ? ZERO : key, range_end: ZERO } : { key };
}

export async function put(invocation: Invocation): Promise<void> {
  const { flags } = invocation;
  const TTL = flags.integer("ttl");
  if (flags.isSet("ttl")) {
    if (TTL <= 0n) throw badArguments("--ttl must be more than 0");
    const other = ["lease", "ignore-lease"].find((name) => flags.isSet(name));
    if (other !== undefined) {
      throw badArguments(`--ttl and --${other} cannot be used together: --ttl grants a new lease`);
    }
  }
  const request = await putRequest(invocation.arguments, flags, invocation.console);
  const session = await openSession(invocation);
  const lease = TTL > 0n ? (await session.call(Lease.grant, { TTL })).ID : request.lease;
  session.show("put", { response: await session.call(KV.put, { ...request, lease }) });
}

/** Builds the request of `put`. Throws a CommandError for invalid arguments or flags. */
export async function putRequest(
  args: readonly string[],
  flags: FlagValues,
  console: Console,
): Promise<Init<PutRequest>> {
  const usage = "put command needs 1 argument and input from stdin or 2 arguments";
  if (args.length === 0) throw badArguments(usage);
  const ignore_value = flags.boolean("ignore-value");
  if (ignore_value && args.length > 1) {
    throw badArguments("put command needs only 1 argument when 'ignore-value' is set");
  }
  if (args.length > 2 && console.program === "keelson") {
    refuseDoubt({ flags }, "The arguments after the value would be ignored. Quote a value that has spaces.");
  }
  const isTyped = !ignore_value && args.length === 1;
  if (isTyped && console.isInputTerminal) console.error(`Type the value of ${quotedText(args[0])}, then Ctrl-D:\n`);
  const value = isTyped ? await (await import("./input.ts")).readAll(console.input()) : rawBytes(args[1] ?? "");
  if (isTyped && value.length === 0) throw badArguments(usage);
  const lease = parseLeaseId(flags.string("lease"), "bad lease ID");
  const prev_kv = flags.boolean("prev-kv");
  const ignore_lease = flags.boolean("ignore-lease");
  return { key: rawBytes(args[0]), value, lease, prev_kv, ignore_value, ignore_lease };
}

export async function del(invocation: Invocation): Promise<void> {
  const request = await deleteRequest(invocation.arguments, invocation.flags, invocation.console);
  const session = await openSession(invocation);
  session.show("del", { response: await session.call(KV.deleteRange, request) });
}

/** A range end without `--range` may be a mistake, so this warns and waits briefly. Throws a CommandError. */
export async function deleteRequest(
  args: readonly string[],
  flags: FlagValues,
  console: Console,
): Promise<Init<DeleteRangeRequest>> {
  if (args.length === 0 || args.length > 2) {
    throw badArguments("del command needs one argument as key and an optional argument as range_end");
  }
  refuseBoth(flags, "prefix", "from-key");
  const range = rangeOf(args, flags);
  if (args.length === 2 && !flags.boolean("range")) {
    console.error(
      `Warning: Keys between ${quotedText(args[0])} and ${quotedText(args[1])} will be deleted. ` +
        "Please interrupt the command within next 2 seconds to cancel. " +
        "You can provide `--range` flag to avoid the delay.\n",
    );
    await sleep(DELETE_GRACE_MS);
  }
  return { ...range, prev_kv: flags.boolean("prev-kv") };
}

export async function compaction(invocation: Invocation): Promise<void> {
  expectArguments(invocation, 1, "compaction command needs 1 argument");
  const revision = parseDecimal(invocation.arguments[0], (reason) => failed(reason));
  const session = await openSession(invocation);
  await session.call(KV.compact, { revision, physical: invocation.flags.boolean("physical") });
  invocation.console.out(`compacted revision ${revision}\n`);
}
