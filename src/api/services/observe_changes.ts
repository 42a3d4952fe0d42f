/**
 * The second phase of an Observe call: it forwards one watcher's encoded events, with a position (the client's resume
 * token) in front of them.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Handles } from "../../base/handles.ts";
import { WireReader, WireWriter } from "../../base/varint.ts";
import { WatchRequestSchema } from "../../gen/etcdserverpb/watch_pb.ts";
import { WatchResponseField, WatchResponseTag } from "../../gen/fields/etcdserverpb.ts";
import { ObserveResponseField } from "../../gen/fields/keelson.v1.ts";
import { EventTag, KeyValueTag } from "../../gen/fields/mvccpb.ts";
import type { WatchBody } from "../../member/mod.ts";
import type { MessageBody, RpcError, StreamCall } from "../../transport/rpc/call/mod.ts";
import { Parts } from "../../transport/wire/mod.ts";
import { ApiError } from "../errors.ts";
import { fail } from "../response.ts";
import { BrowserWatch, type Heartbeats } from "./browser_watch_stream.ts";
import { type Observation, withStandardCode } from "./observe_call.ts";
import type { Positions } from "./positions.ts";
import { PrefixedBody } from "./prefixed_body.ts";

true satisfies Handles<
  typeof ObserveResponseField,
  "reset" | "entries" | "events" | "synced" | "progress" | "position" | "revision"
>;
// Encoded events include their field tag, so both messages must use the same field number.
`${ObserveResponseField.events}` as const satisfies `${WatchResponseField.events}`;

/** One buffer for all small responses: a call copies a message before the next one is written. */
const scratch = new WireWriter(4096);
const reader = new WireReader(EMPTY_BYTES);

export class ObservedChanges extends BrowserWatch {
  readonly #positions: Positions;
  /** The revision of the client's position, or 0 while the client has only some of a revision's events. */
  #revision: number;
  #refusal: RpcError | undefined = undefined;

  /** `revision` is the revision up to which the client already has every change. The watcher starts after it. */
  constructor(call: StreamCall, heartbeats: Heartbeats, observation: Observation, revision: number) {
    const value = { ...observation.range, startRevision: BigInt(revision + 1), fragment: !observation.isSelfContained };
    const request = create(WatchRequestSchema, { requestUnion: { case: "createRequest", value } });
    super(call, heartbeats, [toBinary(WatchRequestSchema, request)].values(), 1);
    this.#positions = observation.positions;
    this.#revision = revision;
  }

  /**
   * Remembers why the watcher was refused. The watcher is canceled next, and `end` then fails the call with this error,
   * at which point the audit log records it.
   */
  override refused(_request: Uint8Array, reason: RpcError): void {
    this.#refusal = reason;
  }

  /** The audit log has recorded the call with its first message, so its watcher gets no line. */
  override noteKeys(): void {}

  /**
   * Fails the call because its watcher was canceled. Unless the watcher was refused, its revision has been compacted.
   */
  override end(): void {
    fail(this, withStandardCode(this.#refusal ?? ApiError.COMPACTED));
  }

  override abort(cause: RpcError): void {
    super.abort(withStandardCode(cause));
  }

  override onOutage(cause: RpcError): void {
    this.abort(cause);
  }

  protected override sendResponse(response: Uint8Array): boolean {
    const events = eventsOf(response);
    if (events === undefined) return true;
    scratch.reset();
    scratch.raw(this.#advance(events.completeRevision));
    scratch.raw(response.subarray(events.headSize));
    return this.target.send(scratch.view());
  }

  protected override sendResponseBody(body: MessageBody): boolean {
    const events = body instanceof Parts ? eventsOf(body.head!) : body as WatchBody;
    if (events !== undefined) {
      return this.target.sendBody(new PrefixedBody(this.#advance(events.completeRevision), body, events.headSize));
    }
    body.close();
    return true;
  }

  protected override sendHeartbeat(revision: number): boolean {
    if (revision === 0) return this.target.send(this.#positions.heartbeat(this.#revision));
    this.#revision = revision;
    return this.target.send(this.#positions.progress(revision));
  }

  /** Moves the client's position to `completeRevision`, and returns the encoded fields that precede the events. */
  #advance(completeRevision: number): Uint8Array {
    this.#revision = completeRevision;
    return completeRevision === 0 ? EMPTY_BYTES : this.#positions.synced(completeRevision);
  }
}

/**
 * Returns the offset of a response's events and the last event's revision, or undefined if it has no events. The
 * header's revision is not used, because it is the MVCC store's, which is ahead while a watcher catches up.
 */
function eventsOf(response: Uint8Array): Pick<WatchBody, "headSize" | "completeRevision"> | undefined {
  let headSize = 0;
  let lastEvent = 0;
  reader.reset(response);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === WatchResponseTag.events) lastEvent = reader.position;
    reader.skip(tag);
    if (lastEvent === 0) headSize = reader.position;
  }
  if (lastEvent === 0) return undefined;
  reader.position = lastEvent;
  enterUpTo(EventTag.kv);
  enterUpTo(KeyValueTag.modRevision);
  return { headSize, completeRevision: reader.int64() };
}

/** `reader` must be at the length prefix of a nested message. Advances it to the value with the tag `wanted`. */
function enterUpTo(wanted: number): void {
  reader.length();
  for (let tag = reader.nextTag(); tag !== wanted; tag = reader.nextTag()) reader.skip(tag);
}
