/**
 * The contract between transports and services: a `Method` takes and returns protobuf bytes through a `Call`.
 *
 * It knows nothing of HTTP or of etcd.
 *
 * Read: call, paths, call_metrics, errors, faults, room, forward, local, tracing.
 */

export {
  type Call,
  CANCELED,
  Code,
  type MessageBody,
  type Metadata,
  type Method,
  OUT_OF_TIME,
  PROXY_METADATA,
  type RequestPart,
  RpcError,
  type SharedTail,
  type StreamCall,
  TIMEOUT_UNIT_MS,
  type UnaryCall,
} from "./call.ts";
export { CallMetrics, UNCOUNTED } from "./call_metrics.ts";
export {
  countedCode,
  errorInfoJson,
  errorWithDetails,
  factsOf,
  messageWithoutHint,
  ownError,
  retryAfterHeader,
  retryAfterMs,
  TOKEN_RENEWED,
  tokenEnded,
  tryLater,
  withHint,
} from "./errors.ts";
export { logFaultsTo, reportFault, statusOf, statusOfFault } from "./faults.ts";
export { ForwardedStreamCall, ForwardedUnaryCall } from "./forward.ts";
export {
  callUnary,
  gatherMessage,
  type LocalCallOptions,
  type LocalMessage,
  type LocalStreamCall,
  type LocalUnaryCall,
  metadataFromPairs,
  NO_METADATA,
  startStream,
  startUnary,
  type StreamMethod,
  type StreamReceiver,
  type UnaryMethod,
} from "./local.ts";
export { type MethodTable, pathOf } from "./paths.ts";
export { callEvicted, memoryErrors, noBufferSpace, RESPONSE_DROPPED, RESULT_TOO_LARGE, retryWithRoom } from "./room.ts";
export type { Span, Tracer } from "./tracing.ts";
