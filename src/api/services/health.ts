import { create, toBinary } from "@bufbuild/protobuf";
import {
  HealthCheckRequestSchema,
  HealthCheckResponse_ServingStatus as ServingStatus,
  HealthCheckResponseSchema,
  HealthListRequestSchema,
  HealthListResponseSchema,
} from "../../gen/grpc/health/v1/health_pb.ts";
import { Code, RpcError } from "../../transport/rpc/call/mod.ts";
import type { Member } from "../../member/mod.ts";
import { ApiError, fromMember } from "../errors.ts";
import { decodeMessage, decodeStreamMessage, fail, ignoringRequest } from "../request.ts";
import type { ServiceMethod } from "../service.ts";

const SERVICE = "/grpc.health.v1.Health/";

/**
 * grpc.health.v1.Health as grpc-go's health server implements it for etcd: the one service it knows is "", the server as a
 * whole, and that serves as long as it responds at all. (etcd changes that only while defragmenting, behind a feature gate.)
 * `Check` also knows "linearizable", which responds once this member could serve a linearizable read. A proxy passes a
 * function instead, which asks its cluster.
 */
export function healthService(member: Member | (() => Promise<void>)): ServiceMethod[] {
  return [
    {
      kind: "unary",
      path: `${SERVICE}Check`,
      access: "open",
      handle: (call, request) => {
        const { service } = decodeMessage(HealthCheckRequestSchema, request);
        if (service === "") return call.reply(statusMessage(ServingStatus.SERVING));
        if (service !== "linearizable") throw new RpcError(Code.NOT_FOUND, "unknown service");
        if (typeof member === "function") return member().then(() => call.reply(statusMessage(ServingStatus.SERVING)));
        if (member.isInQuarantine) throw ApiError.IN_QUARANTINE;
        member.linearizableRead((error) => {
          if (error === undefined) call.reply(statusMessage(ServingStatus.SERVING));
          else fail(call, fromMember(error));
        }, call);
      },
    },
    {
      kind: "unary",
      path: `${SERVICE}List`,
      access: "open",
      handle: ignoringRequest(HealthListRequestSchema, (call) => {
        const statuses = { "": create(HealthCheckResponseSchema, { status: ServingStatus.SERVING }) };
        call.reply(toBinary(HealthListResponseSchema, create(HealthListResponseSchema, { statuses })));
      }),
    },
    {
      kind: "server_streaming",
      path: `${SERVICE}Watch`,
      access: "open",
      handle: (call, request) => {
        // The stream stays open either way: an unknown service might be registered one day.
        const isKnown = decodeStreamMessage(HealthCheckRequestSchema, request).service === "";
        call.send(statusMessage(isKnown ? ServingStatus.SERVING : ServingStatus.SERVICE_UNKNOWN));
      },
    },
  ];
}

function statusMessage(status: ServingStatus): Uint8Array {
  return toBinary(HealthCheckResponseSchema, create(HealthCheckResponseSchema, { status }));
}
