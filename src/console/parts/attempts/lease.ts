import { Lease } from "../../../client/messages/mod.ts";
import type { EtcdError } from "../../../client/mod.ts";
import { call, settle } from "../writer.ts";
import { findWrites } from "./keys.ts";

export interface Revocation {
  readonly keys: readonly Uint8Array[];
  /** The revision that has deleted the keys. It is undefined if the history does not show it. */
  readonly revision: bigint | undefined;
}

/** Revokes a lease that has `keys`. Rejects with an Error if the lease does not exist. */
export async function revokeLease(ID: bigint, keys: readonly Uint8Array[]): Promise<Revocation> {
  const { TTL, header } = await call(Lease.timeToLive, { ID });
  const since = header!.revision;
  const revocation = await settle<Revocation>(`lease ${ID}`, {
    send: () =>
      call(Lease.revoke, { ID }).then(({ header }) => ({ keys, revision: header!.revision }), (error: EtcdError) => {
        if (error.reason !== "REQUESTED_LEASE_NOT_FOUND") throw error;
        return undefined;
      }),
    async find() {
      if (TTL < 0n) return "refused";
      if ((await call(Lease.timeToLive, { ID })).TTL >= 0n) return "pending";
      if (keys.length === 0) return { made: { keys, revision: undefined } };
      const found = await findWrites([keys[0], keys.at(-1)!].map((key) => ({ key, value: undefined })), since);
      // A change of a key does not prevent a revocation, but it hides the revision.
      return { made: { keys, revision: typeof found === "string" ? undefined : found.made } };
    },
  });
  if (revocation === undefined) throw new Error("The lease no longer exists.");
  return revocation;
}
