import { toBinary } from "@bufbuild/protobuf";
import {
  Lease,
  type LeaseGrantRequest,
  LeaseGrantRequestSchema,
  LeaseGrantResponseSchema,
  LeaseKeepAliveRequestSchema,
  LeaseLeasesRequestSchema,
  LeaseRevokeResponseSchema,
  LeaseTimeToLiveRequestSchema,
} from "../../gen/etcdserverpb/lease_pb.ts";
import { LEASE_COST } from "../../member/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { AuditSubject } from "../declaration.ts";
import { fromMember } from "../errors.ts";
import type { MemberHost } from "../host.ts";
import { implement } from "../implement.ts";
import { encoded } from "../implementation.ts";
import { decoderOf } from "../request.ts";
import { fail } from "../response.ts";
import { prepareWrite, replicate, responseOf, type Write } from "../writes/mod.ts";
import { keepAlive } from "./lease_keep_alive.ts";
import { replyWithLeases, replyWithTimeToLive } from "./lease_lists.ts";

const GRANT: Write<LeaseGrantRequest, bigint> = {
  decode: decoderOf(LeaseGrantRequestSchema),
  admitTenants: (ID, { facade, call, caller }) => facade.namespaces.admitGrant(caller, call, ID),
  assess(request, { facade, bytes }) {
    // For an ID of 0 the server chooses one. It does so before replication, so that all members agree.
    const ID = request.ID || facade.leases.nextId();
    return {
      operation: RaftOperation.LEASE_GRANT,
      bytes: ID === request.ID ? bytes : toBinary(LeaseGrantRequestSchema, { ...request, ID }),
      operationCount: 1,
      cost: LEASE_COST,
      resultSize: undefined,
      subject: ID,
      objection: undefined,
      skipsSpaceWait: false,
      isMaintenance: false,
      readOnlyTxn: undefined,
    };
  },
};

const decodeKeepAlive = decoderOf(LeaseKeepAliveRequestSchema);
const decodeTimeToLive = decoderOf(LeaseTimeToLiveRequestSchema);

const setUp = ({ member: { facade }, metrics }: MemberHost) => ({ facade, headers: facade, metrics });

export const leaseService = implement(Lease, setUp, {
  leaseGrant: {
    access: "user",
    effect: "write",
    audit: ({ TTL }) => ({ about: { ttl: Number(TTL) } }),
    auditResponse: (response) => ({ about: { ...aboutLease(response).about, ttl: Number(response.TTL) } }),
    handle: (request, context) =>
      responseOf(LeaseGrantResponseSchema, (onResult) => {
        prepareWrite(GRANT, request, context, { onPrepared: (write) => write.propose(onResult), onRefused: onResult });
      }),
  },
  leaseRevoke: {
    access: "user",
    effect: "write",
    audit: aboutLease,
    handle: (_, context) => replicate(context, RaftOperation.LEASE_REVOKE, context.bytes, LeaseRevokeResponseSchema),
  },
  // This method is `encoded` because renewals are the most frequent request, and a stream has many in flight.
  leaseKeepAlive: encoded(decodeKeepAlive, {
    access: "request",
    effect: "renewal",
    // Renewals bypass client limits. Refusing them would expire the lease, with keys that other clients rely on.
    isExemptFromLimits: true,
    handle: keepAlive,
  }),
  // The responses of LeaseTimeToLive and LeaseLeases may list a million items, so they are encoded in steps.
  leaseTimeToLive: encoded(decodeTimeToLive, {
    access: "user",
    effect: "read",
    audit: aboutLease,
    handle(request, { facade }, call, caller) {
      facade.leases[request.keys ? "findStatus" : "findTime"](request.ID, (status, error) => {
        if (error !== undefined) fail(call, fromMember(error));
        else replyWithTimeToLive({ facade, call, caller }, request, status);
      }, call);
    },
  }),
  leaseLeases: encoded(decoderOf(LeaseLeasesRequestSchema), {
    access: "request",
    effect: "read",
    handle: (_, { facade }, call, caller) => replyWithLeases({ facade, call, caller }),
  }),
});

export function aboutLease({ ID }: { readonly ID: bigint }): AuditSubject {
  return { about: { lease: BigInt.asUintN(64, ID).toString(16) } };
}
