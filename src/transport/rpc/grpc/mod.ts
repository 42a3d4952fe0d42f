/**
 * gRPC over HTTP/2: finds the method of a request, cuts its messages out of the stream and gives them to the handler,
 * with deadline, cancellation, metadata and compression; codes and texts are grpc-go's. It knows nothing of etcd, of
 * protobuf (messages are bytes) or of sockets; there is no client side, and no retry, load balancing or reflection.
 *
 * Invariants
 * 1. A call ends once: by its handler's response, or by cancellation, which the handler hears of if it has not responded.
 * 2. A message too large is refused by its prefix, before anything of it is kept.
 * 3. A message that is large or arrives in parts is taken only once there is space for all of it; its stream is paused until
 *    then. A unary request counts until its call has ended, as its handler may keep it.
 * 4. No call owns a timer: deadlines share one wheel.
 *
 * To read in this order: timeout, status, gzip, request; deadlines, shared; call, unary_call, stream_call; router.
 */
export { GrpcRouter, type GrpcRouterOptions } from "./router.ts";
