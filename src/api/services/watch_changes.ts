/**
 * keelson.v1.Watch/Change: the requests that a stream of etcd's Watch would carry, for clients that cannot stream them.
 */

import { create, toBinary } from "@bufbuild/protobuf";
import { latin1 } from "../../base/bytes.ts";
import { WatchRequestSchema } from "../../gen/etcdserverpb/watch_pb.ts";
import { WatchChangeRequestSchema } from "../../gen/keelson/v1/watch_pb.ts";
import { type Caller, type Member, ReplaceableCaller, shownToken, type WatchChangeOutcome } from "../../member/mod.ts";
import { type Call, metadataFromPairs, ownError, type RpcError, tryLater } from "../../transport/rpc/call/mod.ts";
import { watchCreatesIn } from "../../transport/wire/mod.ts";
import { AFTER_LOGOUT, fromApply } from "../errors.ts";
import type { CallContext } from "../implementation.ts";
import { decode, decoderOf } from "../request.ts";

const STREAM_ID_SIZE = 16;
const BY_TOKEN = "token=";
const BY_USER = "user=";

export interface ChangeableStream extends Call {
  /** Whether earlier requests have yet to be passed to the stream's watch handler. */
  readonly isBusy: boolean;
  abort(error: RpcError): void;
  /** Passes encoded WatchRequests to the stream. `createCount` is the number of them that create a watcher. */
  take(requests: Iterator<Uint8Array, void>, createCount: number): void;
}

interface Changeable {
  readonly stream: ChangeableStream;
  readonly opener: Caller;
  /** The caller of the last Change that created watchers. It replaces the opener, whose token may have expired. */
  readonly caller: ReplaceableCaller;
  sequence: bigint;
}

export class WatchChanges {
  readonly memberId: bigint;
  /** The member in this process. Undefined in a proxy, whose watch streams keep the token that opened them. */
  readonly #member: Member | undefined;
  readonly #streams = new Map<string, Changeable>();

  constructor(member: Member | undefined) {
    this.memberId = member?.id ?? 0n;
    this.#member = member;
    member?.watchRelay.onChange((change, credentials) => this.#apply(change, credentials));
  }

  /**
   * Registers a stream. Returns the caller for its create requests, or undefined if the ID is taken. Throws an
   * RpcError.
   */
  add(id: Uint8Array, stream: ChangeableStream, opener: Caller): Caller | undefined {
    if (id.length !== STREAM_ID_SIZE) {
      throw ownError("INVALID_REQUEST", { detail: `a stream_id must have ${STREAM_ID_SIZE} bytes` });
    }
    const key = latin1(id);
    if (this.#streams.has(key)) return undefined;
    const caller = new ReplaceableCaller(opener);
    this.#streams.set(key, { stream, opener, caller, sequence: 0n });
    stream.onCancel(() => this.#streams.delete(key));
    return caller;
  }

  /** Applies a change, or relays it to the member that holds its stream. Rejects with an RpcError. */
  async deliver(memberId: bigint, { call, caller, bytes: change }: CallContext): Promise<void> {
    const credentials = credentialsOf(call, caller);
    const outcome =
      await (memberId === this.memberId
        ? this.#apply(change, credentials)
        : this.#member?.watchRelay.send(memberId, change, credentials) ?? "gone");
    if (outcome === "gone") throw ownError("WATCH_STREAM_NOT_FOUND");
    if (outcome === "busy") throw tryLater("WATCH_STREAM_BUSY");
    if (outcome !== "done") throw fromApply(outcome);
  }

  async #apply(change: Uint8Array, credentials: string): Promise<WatchChangeOutcome> {
    const { streamId, sequence, cancels, creates } = decode(decoderOf(WatchChangeRequestSchema), change);
    const found = this.#streams.get(latin1(streamId));
    if (found === undefined) return "gone";
    const caller = creates.length === 0 ? found.caller.current : await this.#callerOf(credentials, found);
    if (typeof caller === "string") return caller;
    if (found.stream.isClosed) return "gone";
    if (sequence <= found.sequence) return "done";
    if (found.stream.isBusy) return "busy";
    found.caller.current = caller;
    if (caller.proof === "simple token") {
      const { stream } = found;
      const token = caller.credential as string;
      this.#member?.facade.logins.addUse(stream, { token, end: (certainty) => stream.abort(AFTER_LOGOUT[certainty]) });
    }
    found.sequence = sequence;
    found.stream.take(requestsOf(cancels, change), creates.length);
    return "done";
  }

  /**
   * Identifies the caller of a Change request, or returns why it is refused. This runs on the member that holds the
   * stream, which checks the token itself even if another member has relayed the request.
   */
  async #callerOf(credentials: string, { stream, opener }: Changeable): Promise<Caller | WatchChangeOutcome> {
    if (this.#member === undefined) return opener;
    if (!credentials.startsWith(BY_TOKEN)) return credentials === credentialsOf(stream, opener) ? opener : "gone";
    const metadata = metadataFromPairs([["token", decodeURIComponent(credentials.slice(BY_TOKEN.length))]]);
    const caller = await this.#member.facade.callerOf({ metadata, certificate: undefined, isClosed: false }, "reader");
    if (typeof caller === "string") return "busy";
    const user = caller.identify();
    return user === "invalid_auth_token" || user === "auth_old_revision" ? "invalid_auth_token" : caller;
  }
}

/**
 * Encodes a caller's credentials so that they can be relayed: its token, or else the user name from its certificate.
 * The certificate itself cannot be presented to another member, so a caller without a token may change a stream only if
 * it is the user who opened it.
 */
function credentialsOf(call: Call, { proof, credential }: Caller): string {
  const token = shownToken(call);
  if (token) return BY_TOKEN + encodeURIComponent(token);
  return BY_USER + (proof === "certificate" ? encodeURIComponent(String(credential ?? "")) : "");
}

function* requestsOf(cancels: readonly bigint[], change: Uint8Array): Generator<Uint8Array, void> {
  for (const watchId of cancels) {
    const requestUnion = { case: "cancelRequest", value: { watchId } } as const;
    yield toBinary(WatchRequestSchema, create(WatchRequestSchema, { requestUnion }));
  }
  yield* watchCreatesIn(change);
}
