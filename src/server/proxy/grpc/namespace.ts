/**
 * Adds a prefix to the keys of each request, and removes it from each response. Nothing outside the prefix can be read,
 * watched or changed, whatever range is asked for.
 *
 * Each message type that holds keys has one rule, which applies wherever the type is nested. A translated message loses
 * its unknown fields, since a newer member could read keys from them.
 */

import { assert } from "../../../base/assert.ts";
import { runThrough } from "../../../base/steps.ts";
import { concatBytes, firstKey, isFromKey } from "../../../base/bytes.ts";
import { countDepth, TXN_DEPTH_MAX } from "../../../transport/wire/mod.ts";
import { prefixEnd } from "../../../client/mod.ts";
import * as messages from "../../../client/messages/mod.ts";
import type { Method, RangeRequest, Schema } from "../../../client/messages/mod.ts";
import { Code, RpcError } from "../../../transport/rpc/call/mod.ts";
import type { Translation } from "./forward.ts";

/** The codecs of the services that have translated RPCs. */
const CODECS: readonly Method<unknown, unknown>[] = [messages.KV, messages.Watch, messages.Lease, messages.Namespaces]
  .flatMap((service) => Object.values(service));

const EMPTY_KEY = new RpcError(Code.INVALID_ARGUMENT, "etcdserver: key is not provided");
const TOO_MANY_OPERATIONS = new RpcError(Code.INVALID_ARGUMENT, "etcdserver: too many operations in txn request");

type Keys = Pick<RangeRequest, "key" | "range_end">;
type Bytes = Uint8Array | readonly Uint8Array[] | undefined;
type BytesFields<Message> = { [Name in keyof Message as Message[Name] extends Bytes ? Name : never]: Message[Name] };
type Rule = (message: unknown) => object;

/**
 * Pairs a message type with the function that translates its keys for the namespace. Any bytes field may be a key, so
 * `translate` must return them all, and a field that is added to the message later causes a type error.
 */
function rule<Message>(
  schema: Schema<Message>,
  translate: (message: Message) => NoInfer<BytesFields<Message>>,
): [Schema<unknown>, Rule] {
  return [schema, translate as Rule];
}

export class Namespace {
  readonly rules: ReadonlyMap<Schema<unknown>, Rule>;

  /** `prefix` is not empty. */
  constructor(prefix: Uint8Array) {
    const add = (key: Uint8Array): Uint8Array => concatBytes([prefix, key]);
    const remove = (key: Uint8Array): Uint8Array => key.subarray(prefix.length);
    const isInside = (key: Uint8Array): boolean => prefix.every((byte, i) => key[i] === byte);
    const range = ({ key, range_end: end }: Keys): Keys => ({
      key: add(required(key)),
      range_end: end.length === 0 ? end : isFromKey(end) ? prefixEnd(prefix) : add(end),
    });
    this.rules = new Map([
      rule(messages.RangeRequest, range),
      rule(messages.DeleteRangeRequest, range),
      rule(messages.Compare, (compare) => ({ ...range(compare), value: compare.value })),
      rule(messages.PutRequest, ({ key, value }) => ({ key: add(required(key)), value })),
      // In a watch request, an empty key means the smallest key.
      rule(messages.WatchCreateRequest, (watch) => range({ ...watch, key: firstKey(watch.key) })),
      // Translate only the request's `prefix` field, since the other keys of this RPC are relative to it.
      rule(messages.CheckPlanRequest, (request) => ({ prefix: add(request.prefix) })),
      rule(messages.KeyValue, ({ key, value }) => ({ key: remove(key), value })),
      rule(messages.LeaseTimeToLiveResponse, ({ keys }) => ({ keys: keys.filter(isInside).map(remove) })),
    ]);
  }

  translation(path: string): Translation {
    const method = CODECS.find((each) => each.path === path);
    assert(method !== undefined, `the service of ${path} is missing from the proxy's CODECS`);
    return { request: this.#translator(method.request), response: this.#translator(method.response) };
  }

  #translator(schema: Schema<unknown>): (message: Uint8Array) => Uint8Array {
    if (typesIn(schema).isDisjointFrom(this.rules)) return (message) => message;
    return (message) => {
      // Decoding is recursive, so deep nesting would overflow the stack.
      if (schema === messages.TxnRequest && runThrough(countDepth(message)) > TXN_DEPTH_MAX) throw TOO_MANY_OPERATIONS;
      return schema.encode(this.#rewrite(schema, schema.decode(message)));
    };
  }

  /** Adds or removes the namespace prefix on the keys of a decoded message, recursively and in place. Returns it. */
  #rewrite(schema: Schema<unknown>, message: unknown): object {
    const values = message as Record<string, unknown>;
    for (const [name, field] of schema.fields) {
      if (field.schema === undefined || values[name] === undefined) continue;
      const value = values[name];
      for (const nested of Array.isArray(value) ? value : [value]) this.#rewrite(field.schema(), nested);
    }
    return Object.assign(values, this.rules.get(schema)?.(message));
  }
}

/** Returns a message type and all types that are nested in it. */
function typesIn(schema: Schema<unknown>): Set<Schema<unknown>> {
  const types = new Set([schema]);
  for (const { fields } of types) for (const [, field] of fields) if (field.schema) types.add(field.schema());
  return types;
}

function required(key: Uint8Array): Uint8Array {
  if (key.length === 0) throw EMPTY_KEY;
  return key;
}
