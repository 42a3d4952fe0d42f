import { bytesFromLatin1, EMPTY_BYTES } from "../../base/bytes.ts";
import { strictText } from "../../base/text/strict_utf8.ts";
import {
  type Call,
  Code,
  type Metadata,
  type Method,
  RpcError,
  type StreamCall,
  type UnaryCall,
} from "../../transport/rpc/call/mod.ts";
import { ANONYMOUS, type Caller, type Member, tokenOf } from "../../member/mod.ts";
import { AFTER_LOGOUT, ApiError, fromApply, fromLogin } from "../errors.ts";
import type { ApiMetrics, VersionCounts } from "../api_metrics.ts";
import { endedByOutage, OpenStreams } from "./open_streams.ts";
import type { ServiceMethod } from "../service.ts";

/**
 * Makes the `Method`s that transports call. In etcd's order, they refuse a call that this member cannot serve in its
 * present state, or whose metadata is invalid. They then identify the caller.
 */
export function withMetadataChecks(methods: readonly ServiceMethod[], member: Member, metrics: ApiMetrics): Method[] {
  const { logins } = member.facade;
  const streams = endedByOutage(member);
  const needingLeader = new OpenStreams();
  // Only open streams have to be ended. Later ones are refused.
  member.onLeaderLost(() => needingLeader.endAll(ApiError.NO_LEADER));
  return methods.map((method): Method => {
    const { path, mayBlock } = method;
    const checkCaller = checkIdentified.bind(undefined, method, member);
    if (method.kind === "unary") {
      const handle = (call: UnaryCall, request: Uint8Array) => {
        checkServing(method, request, member);
        checkMetadata(method, call, member, metrics.unaryCalls);
        const caller = callerOf(method, call, member);
        const handled = caller instanceof Promise
          ? handleLater(method, call, request.slice(), caller)
          : method.handle(call, request, caller);
        // Keep the token valid while the call is open. Gets and puts, whose handlers return no promise, do not need
        // this, because they end within the request timeout.
        if (handled !== undefined && caller !== ANONYMOUS) logins.addUse(call, { token: tokenOf(call) });
        return handled;
      };
      return { kind: method.kind, path, mayBlock, checkCaller, handle };
    }
    const handle = (call: StreamCall, request: Uint8Array = EMPTY_BYTES) => {
      checkServing(method, request, member);
      checkMetadata(method, call, member, metrics.streamCalls);
      streams.add(call);
      logins.addUse(call, { token: tokenOf(call), end: (certainty) => call.abort(AFTER_LOGOUT[certainty]) });
      if ((method.needsLeader || optionsOf(call.metadata).wantsLeader) && method.withoutLeader !== "stream_continues") {
        needingLeader.add(call);
      }
      const caller = callerOf(method, call, member);
      if (!(caller instanceof Promise)) return method.handle(call, request, caller);
      if (method.kind === "server_streaming") return handleLater(method, call, request.slice(), caller);
      return handleUnread(method, call, caller);
    };
    const restated = method.restate ? restating(method.restate, handle) : handle;
    return { kind: method.kind, path, checkCaller, handle: restated };
  });
}

type StreamHandler = (call: StreamCall, request?: Uint8Array) => void | Promise<void>;

function restating(restate: (refusal: RpcError) => RpcError, handle: StreamHandler): StreamHandler {
  return async (call, request) => {
    try {
      await handle(call, request);
    } catch (reason) {
      throw reason instanceof RpcError ? restate(reason) : reason;
    }
  };
}

/** Identifies the user who makes the call. Rejects with an RpcError if the call's token cannot be checked. */
function callerOf(
  { access, servesGuests, servesSetup }: ServiceMethod,
  call: Call,
  member: Member,
): Caller | Promise<Caller> {
  // The calls that renew a key's TTL over `/kv` are exempt from limits, so they get no guest access. A guest could
  // otherwise use them to read without limit.
  const use = servesGuests && !call.part?.isRenewal ? "reader" : servesSetup ? "setup" : "other";
  const caller = access === "open" ? ANONYMOUS : member.facade.callerOf(call, use);
  if (!(caller instanceof Promise)) return caller;
  return caller.then((found) => typeof found === "string" ? Promise.reject(fromLogin(found)) : found);
}

/** Refuses every unidentified caller but a guest whom the method serves. No open method needs a large request. */
async function checkIdentified(method: ServiceMethod, member: Member, metadata: Metadata): Promise<void> {
  try {
    // A member that is out of service may not know a valid token. Only the call itself can judge a learner's request.
    checkServing({ ...method, onLearner: method.onLearner && true }, EMPTY_BYTES, member);
    const caller = await member.facade.callerOf({ metadata, certificate: undefined, isClosed: false });
    if (typeof caller === "string") throw fromLogin(caller);
    if (caller.refusal === undefined || (method.servesGuests && caller.proof === "guest")) return;
    const error = fromApply(caller.refusal);
    throw method.dropsEtcdCodes ? new RpcError(Code.UNKNOWN, error.message, error.details) : error;
  } catch (reason) {
    throw reason instanceof RpcError && method.restate ? method.restate(reason) : reason;
  }
}

/**
 * This is a separate function because an inline closure would make the handlers allocate its variables on every call.
 */
function handleLater<Own extends Call>(
  method: { handle(call: Own, request: Uint8Array, caller: Caller): void | Promise<void> },
  call: Own,
  request: Uint8Array,
  verified: Promise<Caller>,
): Promise<void> {
  return verified.then((caller) => method.handle(call, request, caller));
}

/** Starts the handler of a stream once its token is verified. The stream's messages wait until then. */
async function handleUnread(
  method: Exclude<ServiceMethod, { kind: "unary" }>,
  call: StreamCall,
  verified: Promise<Caller>,
): Promise<void> {
  call.pause();
  const caller = await verified;
  if (call.isClosed) return;
  const handled = method.handle(call, EMPTY_BYTES, caller);
  call.resume();
  return handled;
}

/** Refuses the call if this member is impaired. A call that timed out instead would make no client fail over. */
function checkServing(method: ServiceMethod, request: Uint8Array, member: Member): void {
  for (const { servesOnly, error } of member.impairments.active) {
    const serves = servesOnly === undefined || method[servesOnly];
    if (serves !== true && !serves?.(request)) throw ApiError[error];
  }
}

function checkMetadata(method: ServiceMethod, call: Call, member: Member, counts: VersionCounts): void {
  const { version, isVersionValid, wantsLeader } = optionsOf(call.metadata);
  if (!isVersionValid) throw ApiError.INVALID_CLIENT_API_VERSION;
  counts.add(version);
  if (!wantsLeader && !method.needsLeader) return;
  const waits = method.withoutLeader === "waits_for_election";
  if (waits ? member.leadership.isLost : member.raftStatus.leader === 0n) throw ApiError.NO_LEADER;
}

/** The options that etcd's clients send in the metadata of a call. */
interface CallOptions {
  readonly metadata: Metadata;
  readonly version: string | undefined;
  readonly isVersionValid: boolean;
  readonly wantsLeader: boolean;
}

/**
 * Caches the options of the last call. Calls with equal headers share one Metadata object and arrive in batches.
 * Reading the options for each call would take 3% of a get's time.
 */
let lastOptions: CallOptions | undefined;

function optionsOf(metadata: Metadata): CallOptions {
  if (lastOptions?.metadata === metadata) return lastOptions;
  const version = metadata.get("client-api-version");
  const isVersionValid = version === undefined || isUtf8(version);
  return lastOptions = { metadata, version, isVersionValid, wantsLeader: metadata.get("hasleader") === "true" };
}

/** Metadata arrives as one UTF-16 unit per byte. */
function isUtf8(latin1Text: string): boolean {
  for (let i = 0; i < latin1Text.length; i++) {
    if (latin1Text.charCodeAt(i) >= 0x80) return strictText(bytesFromLatin1(latin1Text)) !== undefined;
  }
  return true;
}
