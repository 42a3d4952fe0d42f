/**
 * The gRPC health service. As in etcd, the service name "" stands for the whole server, which is SERVING whenever it
 * responds. `Check` also accepts "linearizable", which is SERVING when `/readyz` passes. `Watch` also accepts
 * "heartbeats", and repeats SERVING every 2 s for as long as that holds.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import {
  Health,
  HealthCheckResponse_ServingStatus as ServingStatus,
  HealthCheckResponseSchema,
} from "../../gen/grpc/health/v1/health_pb.ts";
import type { Member } from "../../member/mod.ts";
import { BudgetShare } from "../../transport/admission/mod.ts";
import { type Call, Code, RpcError } from "../../transport/rpc/call/mod.ts";
import { ApiError, completion, fromMember } from "../errors.ts";
import { implement } from "../implement.ts";
import { Wakeup } from "../message_streams.ts";
import type { DerivedHost } from "./local_services.ts";

const SERVING = { status: ServingStatus.SERVING };
const HEARTBEAT = toBinary(HealthCheckResponseSchema, create(HealthCheckResponseSchema, SERVING));

/**
 * The options that the health methods share. They are exempt from client limits, because a supervisor kills a member
 * that does not report its health.
 */
const PROBE = { access: "open", effect: "none", isExemptFromLimits: true } as const;

export const healthService = implement(
  Health,
  ({ checkCluster, frequent }: Pick<DerivedHost, "checkCluster" | "frequent">) => ({ checkCluster, frequent }),
  {
    check: {
      ...PROBE,
      inQuarantine: true,
      whileBehind: true,
      handle({ service }, { checkCluster, call }) {
        if (service === "") return SERVING;
        if (service !== "linearizable") throw new RpcError(Code.NOT_FOUND, "unknown service");
        return checkCluster(call).then(() => SERVING);
      },
    },
    list: { ...PROBE, handle: () => ({ statuses: { "": SERVING } }) },
    watch: {
      ...PROBE,
      async *handle({ service }, { call, frequent }) {
        if (service === "heartbeats") frequent.add(call, HEARTBEAT);
        else yield service === "" ? SERVING : { status: ServingStatus.SERVICE_UNKNOWN };
        // Each idle client holds such a stream, which is never refused. So it must not count against the limits on open
        // calls.
        const share = call.budget instanceof BudgetShare ? call.budget : undefined;
        share?.endCall(0);
        // The protocol keeps the stream open even for an unknown service, which might be registered later.
        await new Wakeup(call).wait();
        share?.tryBeginCall(0);
      },
    },
  },
);

/**
 * Resolves if the member is ready. An impairment whose check is the linearizable read is left to that read, which may
 * wait. It implements `DerivedHost.checkCluster`.
 */
export async function checkMember(member: Member, call?: Call): Promise<void> {
  const unready = () => member.impairments.active.find(({ check }) => check && check !== "linearizable_read");
  if (!unready()) await completion(fromMember, (settle) => member.linearizableRead(settle, call));
  if (!unready()) await member.disk.whenJudged();
  if (unready()) throw ApiError[unready()!.error];
}
