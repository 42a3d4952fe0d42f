/** keelson.v1.Lease: one renewal per call, for clients that cannot stream their requests. */
import { Lease as EtcdLease } from "../../gen/etcdserverpb/lease_pb.ts";
import { Lease } from "../../gen/keelson/v1/lease_pb.ts";
import { implement } from "../implement.ts";
import { aboutLease } from "./lease.ts";
import { LocalClient } from "./local_client.ts";
import type { DerivedHost } from "./local_services.ts";

export const browserLeaseService = implement(Lease, ({ local }: DerivedHost) => ({ local }), {
  keepAlive: {
    access: "request",
    effect: "renewal",
    audit: aboutLease,
    isExemptFromLimits: true,
    isDirect: true,
    handle: (request, context) => new LocalClient(context).exchange(EtcdLease.method.leaseKeepAlive, request),
  },
});
