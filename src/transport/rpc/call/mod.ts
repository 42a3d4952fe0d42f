/**
 * The contract between transports and services: a `Method` takes and returns protobuf bytes through a `Call`.
 *
 * It knows nothing of HTTP or of etcd.
 *
 * Read: call, statistics, retry_info, space, forward, local, tracing.
 */

export {
  type Call,
  Code,
  type MessageBody,
  type Metadata,
  type Method,
  RpcError,
  type StreamCall,
  type UnaryCall,
} from "./call.ts";
export { CallMetrics, UNCOUNTED } from "./call_metrics.ts";
export { ForwardedStreamCall, ForwardedUnaryCall } from "./forward.ts";
export {
  callUnary,
  gatherMessage,
  type LocalCallOptions,
  type LocalMessage,
  type LocalStreamCall,
  metadataFromPairs,
  NO_METADATA,
  startStream,
  startUnary,
  statusOf,
  type StreamMethod,
  type UnaryMethod,
  wholeMessage,
} from "./local.ts";
export { retryAfterHeader, retryAfterMs, tryLater } from "./retry_info.ts";
export { NO_BUFFER_SPACE, RESPONSE_DROPPED, RESULT_TOO_LARGE, retryWithRoom } from "./room.ts";
export type { Span, Tracer } from "./tracing.ts";
