/**
 * gRPC over HTTP/2: finds the method of a request, cuts its messages out of the stream and gives them to the handler,
 * with deadline, cancellation, metadata and compression; codes and texts are grpc-go's. It knows nothing of etcd, of
 * protobuf (messages are bytes) or of sockets; there is no client side, and no retry, load balancing or reflection.
 *
 * Invariants
 * 1. A call ends once: by its handler's response, or by cancellation, of which the handler is notified.
 * 2. An oversized message is refused on its length prefix, before any of it is buffered.
 * 3. A message that is large or arrives in parts is taken only once there is space for all of it; its stream is paused
 *    until then. A unary request stays charged to the memory budget until its call ends, as its handler may keep it.
 * 4. No call owns a timer: deadlines share one wheel.
 * 5. The memory of a message is reused once its handler returns, so a handler copies the bytes that it keeps.
 *
 * Read: go_quote, timeout, status, gzip, request; deadlines, message_buffers, shared; call, unary_call, stream_call;
 * router.
 */
export { GrpcRouter, type GrpcRouterOptions } from "./router.ts";
