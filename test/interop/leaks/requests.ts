/** Requests for any method, made from its descriptor. The name of a field only chooses among likely values. */
import { type DescField, type DescMessage, isMessage, type Message, ScalarType } from "@bufbuild/protobuf";
import { reflect, type ReflectList, type ReflectMessage } from "@bufbuild/protobuf/reflect";
import { RangeRequestSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { LeaseGrantRequestSchema } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { CampaignRequestSchema, LeaderKeySchema } from "../../../src/gen/v3electionpb/election_pb.ts";
import { LockRequestSchema } from "../../../src/gen/v3lockpb/lock_pb.ts";
import { bytes, prefixEnd, text } from "../../processes/client.ts";
import * as data from "./data.ts";
import type { Draw } from "./draw.ts";

const DEPTH_MAX = 4;
/** The limit per request. More items would cost time, and would soon only exceed the size limit. */
const ITEMS_MAX = 1024;
const LEASES = [...data.OPEN_LEASES, ...data.OPEN_LEASES, ...data.PRIVATE_LEASES, 1n, 2n, 3n];
const NAMES = ["root", "tenants", "b", ...Object.keys(data.USERS), ...data.PRIVATE_NAMES];
const ALL_KEYS = ["", "\0", "p", ...data.PRIVATE_KEYS, ...data.OWN_KEYS, ...data.PUBLIC_KEYS, ...data.INBOX_KEYS];
/** One forbidden key refuses a whole request, so each request takes most of its keys from one of these. */
const AREAS = [
  data.OWN_KEYS,
  data.OWN_KEYS,
  data.PUBLIC_KEYS,
  data.INBOX_KEYS,
  data.PRIVATE_KEYS,
  data.PRIVATE_KEYS,
  ALL_KEYS,
];

/** The limits of the twins' flags, and the round numbers at which the member refuses, pages or works in steps. */
const SIZES = [256, 1024, 16 * 1024, 64 * 1024, data.LIMITS.requestSize - 64, data.LIMITS.requestSize];
const LENGTHS = [Number(data.TENANT_LIMITS.keys), data.LIMITS.txnOperations, data.LIMITS.txnOperations, 512];
const NUMBERS = [0, ...LENGTHS, 1000, data.LIMITS.requestSize, Number(data.TENANT_LIMITS.bytes), 2 ** 32, 2 ** 53];

export class Requests {
  /** The header of root's last write. */
  header = { clusterId: 0n, revision: 1n };
  readonly #draw: Draw;
  #area: readonly string[] = ALL_KEYS;
  #lastKey = "";
  #uniqueCount = 0;

  constructor(draw: Draw) {
    this.#draw = draw;
  }

  message(schema: DescMessage): Message {
    this.#area = this.#draw.pick(AREAS);
    const paths = pathsOf(schema).filter((path) => path.some(isList));
    if (paths.length > 0 && this.#draw.chance(0.5)) return this.#multiply(this.#draw.pick(paths)).message;
    const request = this.#fill(schema, 0);
    if (this.#draw.chance(0.1)) this.#stretchField(request);
    return request.message;
  }

  /**
   * One plain request for each option and each area of keys. An option, such as `prev_kv` or a comparison, can need a
   * permission of its own. Random requests seldom combine it with an area in which only that permission is missing.
   */
  *eachOption(schema: DescMessage): Generator<Message> {
    for (const [path, value] of optionsOf(schema)) {
      for (const area of new Set(AREAS)) {
        this.#area = area;
        const request = path.reduceRight<unknown>((item, field) => {
          const parent = this.#fill(field.parent, DEPTH_MAX, [0]);
          if (field.fieldKind === "list") parent.get(field).add(item);
          else parent.set(field, item);
          return parent;
        }, value) as ReflectMessage;
        this.#makeRepeatable(request.message);
        yield request.message;
      }
    }
  }

  /** `/kv` has no descriptor. */
  plainHttp(): { path: string; init: { method: string; headers: Record<string, string>; body?: string } } {
    const draw = this.#draw;
    const key = draw.pick(draw.pick(AREAS));
    const some = (...options: string[]): string[] => options.filter(() => draw.chance(0.25));
    const read = some(`revision=${this.#revision()}`, "serializable");
    const page = some(`limit=${this.#number()}`);
    const watch = ["watch", ...some(`lastEventId=${this.#position()}`)];
    // A TTL would give a writable key a random lease.
    const ttl = data.PRIVATE_KEYS.includes(key) ? some(`ttl=${data.TTL}s`) : [];
    const [method, subject, ...options] = draw.pick([
      [draw.pick(["GET", "HEAD"]), "key", ...read],
      ["GET", "prefix", ...read, ...page, ...some("keys")],
      ["GET", "prefix", "children", ...read, ...page],
      ["GET", draw.pick(["key", "prefix"]), ...watch],
      ["PUT", "key", ...ttl],
      ["POST", "key", "renew"],
      ["DELETE", "key"],
    ]);
    const tags = some("if-match", "if-none-match").map((name) => [name, draw.pick(["*", `"${this.#revision()}"`])]);
    const body = method === "PUT" ? "a".repeat(draw.chance(0.3) ? draw.near(draw.pick(SIZES)) : 1) : undefined;
    const path = `/kv?${[`${subject}=${encodeURIComponent(key)}`, ...options].join("&")}`;
    return { path, init: { method, headers: Object.fromEntries(tags), body } };
  }

  /** The message has about one of `optionCounts` options. Many at once are seldom valid, or filter everything out. */
  #fill(schema: DescMessage, depth: number, optionCounts = [0.5, 1, 2, 5]): ReflectMessage {
    const draw = this.#draw;
    const message = reflect(schema);
    const density = draw.pick(optionCounts) / schema.members.length;
    for (const member of schema.members) {
      const field = member.kind === "oneof"
        ? draw.pick(depth === 0 ? byFieldCount(member.fields) : member.fields)
        : member;
      if (field.fieldKind === "map") throw new Error(`cannot generate the map ${field}`);
      if (field.fieldKind === "list") {
        const length = depth >= DEPTH_MAX ? 0 : draw.pick([0, 1, 1, 2]);
        for (let i = 0; i < length; i++) message.get(field).add(this.#value(field, depth));
        continue;
      }
      const isOption = !field.oneof && !field.message && field.name !== "ID" && !holdsText(field);
      if (draw.chance(field.proto.proto3Optional ? 0.5 : isOption ? density : 0.98)) {
        message.set(field, this.#value(field, depth));
      }
    }
    this.#makeRepeatable(message.message);
    return message;
  }

  #value(field: DescField, depth: number): unknown {
    const draw = this.#draw;
    const { name } = field;
    if (field.message) return this.#fill(field.message, depth + 1);
    if (field.enum) return draw.pick(field.enum.values).number;
    switch (field.scalar) {
      case ScalarType.BOOL:
        return true;
      case ScalarType.STRING:
        if (name === "position") return draw.pick(["", this.#position()]);
        return draw.pick(name === "password" ? [data.PASSWORD, "wrong"] : ["", ...NAMES]);
      case ScalarType.BYTES:
        return this.#bytes(name);
      case ScalarType.INT64:
        return /^ID$|lease/.test(name) ? draw.pick(LEASES) : /rev/.test(name) ? this.#revision() : this.#number();
      case ScalarType.UINT64:
        return BigInt.asUintN(64, this.#number());
      default:
        return Number(BigInt.asUintN(31, this.#number()));
    }
  }

  #bytes(name: string): Uint8Array {
    const draw = this.#draw;
    if (/value|text/.test(name)) return bytes(draw.pick(["", "a", "b", "x"]));
    if (name === "delimiter") return bytes(draw.pick(["", "/", "/", "a"]));
    if (name.endsWith("_id")) return bytes(draw.chance(0.5) ? "" : `${this.#uniqueCount++}`.padStart(16));
    if (name.endsWith("end")) {
      if (draw.chance(0.15)) return bytes(draw.pick(["\0", draw.pick(ALL_KEYS)]));
      return draw.chance(0.5) ? prefixEnd(this.#lastKey) : bytes("");
    }
    if (!/key|prefix|name/.test(name) && draw.chance(0.6)) return bytes("");
    if (name === "prefix" && draw.chance(0.4)) return bytes(draw.pick(["", "p", "tenants/"]));
    if (/name|child/.test(name) && draw.chance(0.3)) return bytes(draw.pick(NAMES));
    return bytes(this.#lastKey = draw.pick(draw.chance(0.95) ? this.#area : ALL_KEYS));
  }

  #number(): bigint {
    const draw = this.#draw;
    return BigInt(draw.chance(0.6) ? draw.below(4) : draw.near(draw.pick(NUMBERS)));
  }

  /** Never returns a revision that the twins reach while the call is open. */
  #revision(): bigint {
    const draw = this.#draw;
    const { revision } = this.header;
    return draw.chance(0.2) ? draw.pick([-1n, 1n, revision + 1000n]) : revision - BigInt(draw.below(30));
  }

  /** Where a stream resumes. */
  #position(): string {
    return `${this.header.clusterId.toString(16)}--${this.#revision()}`;
  }

  /** Brings one key, value or name near a size limit. */
  #stretchField(request: ReflectMessage): void {
    const places = partsOf(request).flatMap((part) =>
      part.fields.filter((field) => holdsText(field) && part.isSet(field)).map((field) => ({ part, field }))
    );
    if (places.length === 0) return;
    const { part, field } = this.#draw.pick(places);
    const size = this.#draw.near(this.#draw.pick(SIZES));
    const value = part.get(field) as string | Uint8Array;
    part.set(field, typeof value === "string" ? value.padEnd(size, "x") : bytes(text(value).padEnd(size, "x")));
  }

  /**
   * A request that repeats one item in every list on `path`. The lists share one length near a limit. Other lists are
   * mostly empty, because a large mix of items is seldom valid.
   */
  #multiply(path: readonly DescField[]): ReflectMessage {
    const draw = this.#draw;
    const share = Math.ceil(draw.near(draw.pick(LENGTHS)) / path.filter(isList).length);
    let item = this.#value(path.at(-1)!, DEPTH_MAX);
    let itemCount = 1;
    for (const field of path.toReversed()) {
      const parent = this.#fill(field.parent, draw.chance(0.7) ? DEPTH_MAX : DEPTH_MAX - 1);
      if (field.fieldKind === "list") {
        const list = parent.get(field);
        const length = Math.min(share, ITEMS_MAX / itemCount);
        while (list.size < length) list.add(item);
        itemCount *= length;
      } else parent.set(field, item);
      item = parent;
    }
    return item as ReflectMessage;
  }

  /** Avoids what would let even equal members diverge: a random lease ID, an expiry, and waiting for a lock. */
  #makeRepeatable(request: Message): void {
    if (isMessage(request, LeaseGrantRequestSchema)) {
      request.ID ||= LEASES[0];
      if (request.TTL < data.TTL) request.TTL = data.TTL;
    } else if (isMessage(request, RangeRequestSchema) && request.serializable) {
      // The proxy caches these for two seconds, so none is sent twice.
      request.maxCreateRevision = 2n ** 40n + BigInt(this.#uniqueCount++);
    } else if (isMessage(request, LeaderKeySchema)) {
      request.lease ||= this.#draw.pick(LEASES);
    } else if (isMessage(request, LockRequestSchema) || isMessage(request, CampaignRequestSchema)) {
      request.lease ||= this.#draw.pick(LEASES);
      const queue = `${text(request.name)}/`;
      if (queue.startsWith(data.OWN_FOLDER)) request.name = bytes(`${queue}lock${this.#uniqueCount++}`);
    }
  }
}

/** Whether no list in the request has several items. */
export function isSingle(schema: DescMessage, request: Message): boolean {
  return listsOf(reflect(schema, request)).every((list) => list.size === 1);
}

/** The number of different fields in a message and below it. */
export function fieldCountOf(schema: DescMessage, counted: Set<DescMessage> = new Set()): number {
  if (counted.has(schema)) return 0;
  counted.add(schema);
  return schema.fields.reduce((sum, { message }) => sum + 1 + (message ? fieldCountOf(message, counted) : 0), 0);
}

/** Repeats each alternative by its number of fields. */
function byFieldCount(fields: readonly DescField[]): DescField[] {
  return fields.flatMap((field) => Array<DescField>(1 + (field.message ? fieldCountOf(field.message) : 0)).fill(field));
}

/**
 * Returns every path to a list of scalars, or to a message without nested messages. A message contains itself once at
 * most.
 */
function pathsOf(schema: DescMessage, above: readonly DescMessage[] = []): DescField[][] {
  if (above.filter((outer) => outer === schema).length > 1) return [];
  return schema.fields.flatMap((field) => {
    const { message } = field;
    if (message === undefined) return isList(field) ? [[field]] : [];
    const below = pathsOf(message, [...above, schema]).map((path) => [field, ...path]);
    return message.fields.some((inner) => inner.message) ? below : [[field], ...below];
  });
}

/** Each boolean field and each value of an enumeration, with every way down to it on which no message contains itself. */
function optionsOf(schema: DescMessage, above: readonly DescMessage[] = []): [path: DescField[], value: unknown][] {
  if (above.includes(schema)) return [];
  return schema.fields.flatMap((field): [DescField[], unknown][] => {
    if (field.enum) return field.enum.values.map(({ number }) => [[field], number]);
    if (field.message === undefined) return field.scalar === ScalarType.BOOL ? [[[field], true]] : [];
    return optionsOf(field.message, [...above, schema]).map(([path, value]) => [[field, ...path], value]);
  });
}

function isList({ fieldKind }: DescField): boolean {
  return fieldKind === "list";
}

function holdsText({ fieldKind, scalar }: DescField): boolean {
  return fieldKind === "scalar" && (scalar === ScalarType.BYTES || scalar === ScalarType.STRING);
}

/** The message and all messages in it. */
function partsOf(message: ReflectMessage): ReflectMessage[] {
  const inner = message.fields.filter((field) => field.message && message.isSet(field))
    .flatMap((field) => field.fieldKind === "list" ? [...message.get(field)] : [message.get(field)]);
  return [message, ...(inner as ReflectMessage[]).flatMap(partsOf)];
}

/** Returns the lists that are not empty, at any depth. */
function listsOf(message: ReflectMessage): ReflectList[] {
  return partsOf(message).flatMap((part) =>
    part.fields.flatMap((field) => field.fieldKind === "list" && part.isSet(field) ? [part.get(field)] : [])
  );
}
