/** Encodes responses, adds their header, and sends them. */
import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { concatBytes } from "../base/bytes.ts";
import { ResponseHeaderSchema } from "../gen/etcdserverpb/header_pb.ts";
import {
  type BodyPart,
  DeferredCopy,
  type FoundRange,
  rangeBody,
  RESPONSE_COPY_SIZE_MAX,
  type SmallRange,
  writeSmallRange,
} from "../state/apply/mod.ts";
import { Reservation, Use } from "../transport/admission/mod.ts";
import { WireWriter } from "../base/varint.ts";
import {
  type Call,
  RESPONSE_DROPPED,
  type RpcError,
  type StreamCall,
  type UnaryCall,
} from "../transport/rpc/call/mod.ts";
import type { StateFacade } from "../member/mod.ts";
import { type Part, Parts } from "../transport/wire/mod.ts";
import { fromApply } from "./errors.ts";

/** One buffer for all small responses: a reply is copied before the next one is written. */
const scratch = new WireWriter(4096);

export type HeaderWriter = Pick<StateFacade, "writeHeader">;

/** The fields of a response message of any method, as its handler returns them before they are encoded. */
export type ResponseInit = MessageInitShape<DescMessage> & { readonly header?: { readonly revision?: bigint } };

/**
 * Returns the encoder for a method's responses. If `headers` is a `HeaderWriter`, the encoder adds this member's
 * header, with the revision that the handler has set or else the current one.
 */
export function encoderOf(
  schema: DescMessage,
  headers: HeaderWriter | "from_handler" | "omitted",
): (response: ResponseInit) => Uint8Array {
  const names = new Set(["$typeName", "$unknown", ...schema.members.map(({ localName }) => localName)]);
  const header = schema.fields.find(({ message }) => message === ResponseHeaderSchema);
  const encode = (response: ResponseInit): Uint8Array => {
    // These checks catch two mistakes that compile: an unknown field that a handler's declared return type hides, and a
    // missing header, since `header` is optional in the generated types.
    for (const name in response) if (!names.has(name)) throw new Error(`${schema} has no field "${name}"`);
    if (headers === "from_handler" && header && !response.header) throw new Error(`the handler must return ${header}`);
    return toBinary(schema, create(schema, response));
  };
  if (typeof headers === "string" || header === undefined) return encode;
  if (header.number !== 1) throw new Error(`${header} must have the number 1`);
  return ({ header, ...rest }) => {
    scratch.reset();
    headers.writeHeader(scratch, Number(header?.revision ?? 0));
    return concatBytes([scratch.view(), encode(rest)]);
  };
}

export function fail(call: UnaryCall | StreamCall, error: RpcError): void {
  call.fail(error.code, error.message, error.details);
}

/**
 * Responds with a response header followed by `body`. A revision of 0 is replaced by the store's current one, as in
 * etcd. `reservation` holds the memory and records that `body` needs, and ends with the response.
 */
export function replyWithHeader(
  call: UnaryCall,
  facade: StateFacade,
  revision: number,
  body: readonly BodyPart[],
  reservation?: Reservation,
): void {
  const size = smallSizeOf(body);
  if (size === undefined && !isReady(body)) return replyAfterReads(call, facade, revision, body, reservation);
  scratch.reset();
  facade.writeHeader(scratch, revision);
  if (size === undefined || (reservation !== undefined && size > UNCOUNTED_SIZE_MAX && isShortOfSpace(call))) {
    return replyWithParts(call, [scratch.finish(), ...body as readonly Part[]], reservation);
  }
  for (let i = 0; i < body.length; i++) scratch.raw(body[i] as Uint8Array);
  call.reply(scratch.view());
  reservation?.end();
}

/**
 * Whether memory is too scarce to copy a response to the transport. Copying ends the response's reservation before the
 * bytes are sent, so the next response could reserve the same memory.
 */
function isShortOfSpace({ budget }: Call): boolean {
  return budget.isTight === true || budget.isCrowded === true;
}

/** Whether a range's records are copied into the response at once, instead of gradually as the client reads. */
export function isCopied(call: Call, found: FoundRange): boolean {
  return found.size <= RESPONSE_COPY_SIZE_MAX && found.isInMemory && !isShortOfSpace(call);
}

/** Responds with the result of a range read. `held` is the read's memory reservation, which ends with the response. */
export function replyWithRange(call: UnaryCall, facade: StateFacade, found: FoundRange, held: Reservation): void {
  if (!isCopied(call, found)) {
    return replyWithHeader(call, facade, found.headerRevision, rangeBody(found), held);
  }
  replyWithSmallRange(call, facade, found);
  held.end();
}

/** Responds with a range of few records, which are copied only once on their way to the transport. */
export function replyWithSmallRange(call: UnaryCall, facade: StateFacade, found: SmallRange): void {
  scratch.reset();
  facade.writeHeader(scratch, found.headerRevision);
  writeSmallRange(scratch, found);
  call.reply(scratch.view());
}

/** Responds with a whole message. */
export function replyWithMessage(call: UnaryCall, message: Uint8Array): void {
  if (message.length <= SMALL_PART_SIZE_MAX) call.reply(message);
  else replyWithParts(call, [message], undefined);
}

function isReady(body: readonly BodyPart[]): body is readonly Part[] {
  for (const part of body) if (part instanceof DeferredCopy) return false;
  return true;
}

/** Responds once the records in `body` that are still being read from disk have arrived. */
function replyAfterReads(
  call: UnaryCall,
  facade: StateFacade,
  revision: number,
  body: readonly BodyPart[],
  reservation: Reservation | undefined,
): void {
  const held = reservation ?? owedReservation(call);
  const copies = body.filter((part) => part instanceof DeferredCopy);
  for (const copy of copies) held.keep(copy);
  if (reservation === undefined && !held.tryHold(sizeOf(copies))) {
    held.end();
    return fail(call, RESPONSE_DROPPED);
  }
  void Promise.all(copies.map(({ wait }) => wait ?? Promise.resolve())).then(() => {
    if (copies.every(({ isComplete }) => isComplete)) {
      const parts = body.map((part) => part instanceof DeferredCopy ? part.bytes : part);
      return replyWithHeader(call, facade, revision, parts, held);
    }
    held.end();
    fail(call, fromApply("unreadable"));
  });
}

/** Returns the size of a body whose parts are all encoded and small enough to be copied, or else undefined. */
function smallSizeOf(body: readonly BodyPart[]): number | undefined {
  let size = 0;
  for (let i = 0; i < body.length; i++) {
    const part = body[i];
    if (!(part instanceof Uint8Array) || part.length > SMALL_PART_SIZE_MAX) return undefined;
    size += part.length;
  }
  return size;
}

function replyWithParts(call: UnaryCall, parts: readonly Part[], responseBudget: Reservation | undefined): void {
  if (responseBudget !== undefined) return call.replyBody(new Parts(parts, responseBudget));
  const reservation = owedReservation(call);
  const message = new Parts(parts, reservation);
  if (reservation.tryHold(message.size)) call.replyBody(message);
  else fail(call, RESPONSE_DROPPED);
}

/** Returns a reservation for a result that has already been computed, and so cannot wait for memory. */
function owedReservation(call: UnaryCall): Reservation {
  const reservation = new Reservation(call.budget, Use.RESULT);
  reservation.isOwed = true;
  return reservation;
}

export function sizeOf(body: readonly BodyPart[]): number {
  return body.reduce((sum, part) => sum + (part instanceof Uint8Array ? part.length : part.size), 0);
}

const SMALL_PART_SIZE_MAX = 256 * 1024;
/** A response up to this size needs no reservation, because the fixed cost counted for each call covers it. */
const UNCOUNTED_SIZE_MAX = 1024;
