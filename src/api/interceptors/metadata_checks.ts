import { EMPTY_BYTES } from "../../base/bytes.ts";
import {
  type Call,
  Code,
  type Metadata,
  type Method,
  RpcError,
  type StreamCall,
  type UnaryCall,
} from "../../transport/rpc/call/mod.ts";
import { ANONYMOUS, type Caller, type CallOptions, type Member, optionsOf } from "../../member/mod.ts";
import { AFTER_LOGOUT, ApiError, fromApply, fromLogin } from "../errors.ts";
import type { ApiMetrics, VersionCounts } from "../api_metrics.ts";
import { endedByOutage } from "./open_streams.ts";
import type { ServiceMethod } from "../service.ts";

/**
 * Makes the `Method`s that transports call. In etcd's order, they refuse a call that this member cannot serve in its
 * present state, or whose metadata is invalid. They then identify the caller.
 */
export function withMetadataChecks(methods: readonly ServiceMethod[], member: Member, metrics: ApiMetrics): Method[] {
  const { logins } = member.facade;
  const endWithOutage = endedByOutage(member);
  return methods.map((method): Method => {
    const { path, mayBlock } = method;
    const checkCaller = checkIdentified.bind(undefined, method, member);
    const checks = checksOf(method);
    if (method.kind === "unary") {
      const next = method.handle;
      const handle = (call: UnaryCall, request: Uint8Array) => {
        checkServing(method, request, member);
        const options = optionsOf(call.metadata);
        checkOptions(checks, options, member, metrics.unaryCalls);
        const caller = callerOf(checks, call, options, member);
        const handled = caller instanceof Promise
          ? handleLater(method, call, request.slice(), caller)
          : next(call, request, caller);
        // Keep the token valid while the call is open. Gets and puts, whose handlers return no promise, do not need
        // this, because they end within the request timeout.
        if (handled !== undefined && caller !== ANONYMOUS) logins.addUse(call, { token: options.token });
        return handled;
      };
      return { kind: method.kind, path, mayBlock, checkCaller, handle };
    }
    const handle = (call: StreamCall, request: Uint8Array = EMPTY_BYTES) => {
      checkServing(method, request, member);
      const options = optionsOf(call.metadata);
      checkOptions(checks, options, member, metrics.streamCalls);
      const needsLeader = (method.needsLeader || options.wantsLeader) && method.withoutLeader !== "stream_continues";
      endWithOutage(call, needsLeader ? "required" : "none");
      logins.addUse(call, { token: options.token, end: (certainty) => call.abort(AFTER_LOGOUT[certainty]) });
      const caller = callerOf(checks, call, options, member);
      if (!(caller instanceof Promise)) return method.handle(call, request, caller);
      if (method.kind === "server_streaming") return handleLater(method, call, request.slice(), caller);
      return handleUnread(method, call, caller);
    };
    const restated = method.restate ? restating(method.restate, handle) : handle;
    return { kind: method.kind, path, checkCaller, handle: restated };
  });
}

/**
 * The parts of a method's declaration that every call needs. Declarations have dozens of different layouts, so reading
 * one of their fields takes a search by name.
 */
interface MethodChecks {
  readonly isOpen: boolean;
  readonly servesGuests: boolean;
  readonly servesSetup: boolean;
  readonly needsLeader: boolean;
  readonly waitsForElection: boolean;
}

function checksOf(method: ServiceMethod): MethodChecks {
  return {
    isOpen: method.access === "open",
    servesGuests: method.servesGuests === true,
    servesSetup: method.servesSetup === true,
    needsLeader: method.needsLeader === true,
    waitsForElection: method.withoutLeader === "waits_for_election",
  };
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
function callerOf(checks: MethodChecks, call: Call, options: CallOptions, member: Member): Caller | Promise<Caller> {
  if (checks.isOpen) return ANONYMOUS;
  // The calls that renew a key's TTL over `/kv` are exempt from limits, so they get no guest access. A guest could
  // otherwise use them to read without limit.
  const use = checks.servesGuests && !call.part?.isRenewal ? "reader" : checks.servesSetup ? "setup" : "other";
  const caller = member.facade.callerOf(call, use, options);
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
  const { active } = member.impairments;
  if (active.length === 0) return;
  for (const { servesOnly, error } of active) {
    const serves = servesOnly === undefined || method[servesOnly];
    if (serves !== true && !serves?.(request)) throw ApiError[error];
  }
}

function checkOptions(checks: MethodChecks, options: CallOptions, member: Member, counts: VersionCounts): void {
  if (!options.isVersionValid) throw ApiError.INVALID_CLIENT_API_VERSION;
  counts.add(options.version);
  if (!options.wantsLeader && !checks.needsLeader) return;
  if (checks.waitsForElection ? member.leadership.isLost : member.raftStatus.leader === 0n) throw ApiError.NO_LEADER;
}
