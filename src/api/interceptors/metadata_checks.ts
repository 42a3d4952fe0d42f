import { bytesFromLatin1 } from "../../base/bytes.ts";
import type { Call, Metadata, Method, RpcError, StreamCall, UnaryCall } from "../../transport/rpc/call/mod.ts";
import { ANONYMOUS, type Caller, type Member, ReplaceableCaller } from "../../member/mod.ts";
import { decodeRangeRequest } from "../../transport/wire/mod.ts";
import { ApiError, fromLogin } from "../errors.ts";
import type { ApiMetrics, VersionCounts } from "../api_metrics.ts";
import { OpenStreams } from "./open_streams.ts";
import { decode } from "../request.ts";
import { AUTHENTICATE, type ServiceMethod } from "../service.ts";

const strictDecoder = new TextDecoder("utf-8", { fatal: true });
const UNVERIFIED: Caller = { proof: "none", credential: undefined, identify: () => "invalid_auth_token" };

/** The calls that a learner serves, besides ranges that need no other member. */
const LEARNER_UNARY = "/etcdserverpb.Maintenance/Status";
const LEARNER_STREAM = "/etcdserverpb.Maintenance/Snapshot";
const RANGE = "/etcdserverpb.KV/Range";
/** Ours responds from the state of the member that is asked. */
const INSPECT = "/keelson.v1.Inspect/";
/** What a member in quarantine still serves: its status, and liveness. Nothing of its data. */
const QUARANTINE_METHODS: ReadonlySet<string> = new Set([
  "/etcdserverpb.Maintenance/Status",
  "/etcdserverpb.Maintenance/HashKV",
  "/grpc.health.v1.Health/Check",
]);
/** What a member that is behind for lack of space still serves: what diagnoses it, frees its disk or saves its data. */
const BEHIND_METHODS: ReadonlySet<string> = new Set([
  ...QUARANTINE_METHODS,
  "/etcdserverpb.Cluster/MemberList",
  "/etcdserverpb.Maintenance/Defragment",
  "/etcdserverpb.Maintenance/Snapshot",
]);

/**
 * The same methods as the transports call them. Calls that etcd refuses for what this member is, or for their metadata, are refused
 * in its order, before the request is looked at; the others are told who asks.
 */
export function withMetadataChecks(methods: readonly ServiceMethod[], member: Member, metrics: ApiMetrics): Method[] {
  const streams = new Streams(member);
  return methods.map((method): Method => {
    // One case per shape of a call: their handlers differ in type.
    switch (method.kind) {
      case "unary": {
        const handle = (call: UnaryCall, request: Uint8Array) => {
          checkServing(call, member);
          if (member.isLearner) checkLearnerUnary(method.path, request);
          check(call, member, metrics.unaryCalls);
          const caller = callerOf(method, call, member);
          if (caller instanceof Promise) return handleLater(method, call, request.slice(), caller);
          return method.handle(call, request, caller);
        };
        return { ...method, handle };
      }
      case "server_streaming": {
        const handle = (call: StreamCall, request: Uint8Array) => {
          checkStream(call, member, streams, metrics);
          const caller = callerOf(method, call, member);
          if (caller instanceof Promise) return handleLater(method, call, request.slice(), caller);
          return method.handle(call, request, caller);
        };
        return { ...method, handle };
      }
      default: {
        const handle = (call: StreamCall) => {
          checkStream(call, member, streams, metrics);
          const caller = callerOf(method, call, member);
          return method.handle(call, caller instanceof Promise ? awaited(call, caller) : caller);
        };
        return { ...method, handle };
      }
    }
  });
}

/** Rejects with an RpcError if the call's token cannot be checked. */
function callerOf({ access }: ServiceMethod, call: Call, member: Member): Caller | Promise<Caller> {
  const caller = access === "open" ? ANONYMOUS : member.facade.callerOf(call);
  if (!(caller instanceof Promise)) return caller;
  return caller.then((found) => typeof found === "string" ? Promise.reject(fromLogin(found)) : found);
}

/** Apart from the handlers, which would otherwise allocate the variables of this closure for every call. */
function handleLater<Own extends Call>(
  method: { handle(call: Own, request: Uint8Array, caller: Caller): void | Promise<void> },
  call: Own,
  request: Uint8Array,
  verified: Promise<Caller>,
): Promise<void> {
  return verified.then((caller) => method.handle(call, request, caller));
}

/** The caller of a stream whose token is still being verified: meanwhile no message of the call is read. */
function awaited(call: StreamCall, verified: Promise<Caller>): Caller {
  const caller = new ReplaceableCaller(UNVERIFIED);
  call.pause();
  verified.then((found) => {
    caller.current = found;
    call.resume();
  }, (error: RpcError) => call.abort(error));
  return caller;
}

/** Streams that end when something happens to this member. (One that is opened afterwards is refused anyway.) */
class Streams {
  /** A snapshot of a member without a leader continues: its contents were fixed when it began. */
  readonly leaderless = new OpenStreams();
  readonly all = new OpenStreams();

  constructor(member: Member) {
    member.onLeaderLost(() => this.leaderless.endAll(ApiError.NO_LEADER));
    member.onOutOfService(() => this.all.endAll(member.isInQuarantine ? ApiError.IN_QUARANTINE : ApiError.BEHIND));
  }
}

/** This and the next three throw what the call is refused with. */
function checkServing({ path }: Call, member: Member): void {
  if (member.isInQuarantine && !QUARANTINE_METHODS.has(path)) throw ApiError.IN_QUARANTINE;
  // Its reads and writes would time out and its watches stay silent, and no client leaves a member for that.
  if (member.capacity.isFallingBehind && !BEHIND_METHODS.has(path) && !path.startsWith(INSPECT)) throw ApiError.BEHIND;
}

function checkLearnerUnary(path: string, request: Uint8Array): void {
  if (
    path === LEARNER_UNARY || path.startsWith(INSPECT) ||
    path === RANGE && decode(decodeRangeRequest, request).serializable
  ) return;
  throw ApiError.LEARNER_UNSUPPORTED;
}

function checkStream(call: StreamCall, member: Member, streams: Streams, metrics: ApiMetrics): void {
  checkServing(call, member);
  if (member.isLearner && call.path !== LEARNER_STREAM && !call.path.startsWith(INSPECT)) {
    throw ApiError.LEARNER_UNSUPPORTED;
  }
  check(call, member, metrics.streamCalls);
  streams.all.add(call);
  if (optionsOf(call.metadata).wantsLeader && call.path !== LEARNER_STREAM) streams.leaderless.add(call);
}

function check(call: Call, member: Member, counts: VersionCounts): void {
  const { version, isVersionValid, wantsLeader } = optionsOf(call.metadata);
  if (!isVersionValid) throw ApiError.INVALID_CLIENT_API_VERSION;
  counts.add(version);
  if (!wantsLeader) return;
  // Go's client logs in to resume a stream, so a login gets as much time for an election as an open stream.
  if (call.path === AUTHENTICATE ? member.isLeaderLost : member.raftStatus.leader === 0n) throw ApiError.NO_LEADER;
}

/** What etcd's clients say in the metadata of a call. */
interface CallOptions {
  readonly metadata: Metadata;
  readonly version: string | undefined;
  readonly isVersionValid: boolean;
  readonly wantsLeader: boolean;
}

/** Calls with equal headers share one Metadata, and come in batches. Reading it for each would be 3 % of a get. */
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
    if (latin1Text.charCodeAt(i) < 0x80) continue;
    try {
      strictDecoder.decode(bytesFromLatin1(latin1Text));
      return true;
    } catch (error) {
      if (error instanceof TypeError) return false;
      throw error;
    }
  }
  return true;
}
