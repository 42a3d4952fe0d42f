/** keelson.v1.Idempotency, by which a gRPC proxy has its clients' idempotency keys checked. */

import { Idempotency } from "../gen/keelson/v1/idempotency_pb.ts";
import type { MemberHost } from "./host.ts";
import { implement } from "./implement.ts";

export const idempotencyService = implement(Idempotency, ({ member }: MemberHost) => ({ relay: member.claimRelay }), {
  claim: {
    access: "open",
    effect: "read",
    // The request that the proxy then forwards is the one that counts.
    isExemptFromLimits: true,
    handle: ({ key }, { relay }) => relay.claimForProxy(key),
  },
});
