/** Has a member check the idempotency keys of the proxy's clients, since a duplicate may reach another proxy. */

import { EtcdError } from "../../../client/mod.ts";
import { ClaimRequest, ClaimResponse, Idempotency } from "../../../client/messages/mod.ts";
import type { Upstream } from "./upstream.ts";

/** How long a claim may take. The member may need half of it to ask a peer. */
const CLAIM_MS_MAX = 2000;

/** Resolves to undefined if the member checks no keys, as etcd. Without a response, the key counts as a duplicate. */
export async function forwardClaim(
  upstream: Upstream,
  key: string,
): Promise<{ isFirst: boolean; prefix?: string } | undefined> {
  const { promise, resolve } = Promise.withResolvers<Uint8Array | EtcdError | undefined>();
  const request = ClaimRequest.encode({ key });
  const cancel = upstream.call({ path: Idempotency.claim.path, request, headers: [], onDone: resolve });
  const timer = upstream.clock.after(CLAIM_MS_MAX, () => {
    resolve(undefined);
    cancel();
  });
  const outcome = await promise;
  timer.cancel();
  if (outcome instanceof EtcdError && outcome.status === "UNIMPLEMENTED") return undefined;
  if (!(outcome instanceof Uint8Array)) return { isFirst: false };
  const { is_first: isFirst, prefix } = ClaimResponse.decode(outcome);
  return { isFirst, prefix };
}
