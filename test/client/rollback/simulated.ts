/** The rollback engine as a client of members that run on a simulated clock. */

import { abortError, EtcdError, STATUS_NAMES, type StatusName } from "../../../src/client/mod.ts";
import type { Cluster } from "../../../src/client/rollback/mod.ts";
import type { Clock } from "../../../src/io/clock.ts";
import type { Member } from "../../../src/member/mod.ts";
import { type Method, RpcError } from "../../../src/transport/rpc/call/call.ts";
import { callUnary, metadataFromPairs, type UnaryMethod } from "../../../src/transport/rpc/call/local.ts";
import { servicesOf } from "../../harness/services.ts";

export function methodsOf(member: Member, clock: Clock, txnOperationsMax?: number): Method[] {
  return servicesOf(member, clock, { txnOperationsMax });
}

/** Calls `methods` as the client does: with its metadata and deadline, and with EtcdErrors. */
export function simulatedCluster(methods: readonly Method[], clock: Clock, token?: string): Cluster {
  return {
    clock,
    async call(method, request, { signal, isMaintenance } = {}) {
      const found = methods.find(({ path }) => path === method.path) as UnaryMethod | undefined;
      if (found === undefined) throw new EtcdError("UNIMPLEMENTED", `unknown method ${method.path}`);
      const pairs: [string, string][] = token === undefined ? [] : [["token", token]];
      if (isMaintenance) pairs.push(["keelson-maintenance", "true"]);
      const aborted = new Promise<never>((_, reject) =>
        signal?.addEventListener("abort", () => reject(abortError(signal)))
      );
      try {
        const response = callUnary(found, method.request.encode(request), { metadata: metadataFromPairs(pairs) });
        return method.response.decode(await Promise.race([response, aborted]));
      } catch (error) {
        throw error instanceof RpcError ? new EtcdError(STATUS_NAMES[error.code] as StatusName, error.message) : error;
      }
    },
  };
}
