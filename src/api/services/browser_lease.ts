import { ApiError } from "../errors.ts";
import { startStream, type StreamMethod, type UnaryCall, wholeMessage } from "../../transport/rpc/call/mod.ts";
import type { LocalServices } from "./local_client.ts";
import type { ServiceMethod } from "../service.ts";

/** keelson.v1.Lease: one renewal per call, over etcd's stream of them. */
export function browserLeaseService(services: LocalServices): ServiceMethod[] {
  return [{
    kind: "unary",
    path: "/keelson.v1.Lease/KeepAlive",
    access: "request",
    handle: (call, request, caller) =>
      renew(services.stream("/etcdserverpb.Lease/LeaseKeepAlive", caller), call, request),
  }];
}

async function renew(keepAlive: StreamMethod, call: UnaryCall, request: Uint8Array): Promise<void> {
  const renewal = startStream(keepAlive, undefined, call);
  call.onCancel((cause) => renewal.cancel(cause));
  renewal.write(request);
  renewal.halfClose();
  const response = await renewal.receive();
  if (response === undefined) throw ApiError.STOPPED;
  call.reply(wholeMessage(response));
  renewal.cancel(ApiError.STOPPED);
}
