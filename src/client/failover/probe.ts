/** Probes whether a member is ready and can serve a linearizable read. A plain health check would always pass. */

import { utf8 } from "../../base/bytes.ts";
import { EtcdError, type StatusName } from "../error.ts";
import { ETCDSERVERPB_CLUSTER_MEMBER_LIST, GRPC_HEALTH_V1_HEALTH_CHECK } from "../messages/gen/paths/mod.ts";
import { callUnary, REQUIRES_LEADER, type Transport } from "../transport.ts";
import { type ProbeResult, RECENT_MS, SUSPICION_MS } from "./facts.ts";

/**
 * A health check of the service "linearizable". It needs no login, and is exempt from rate limits and the audit log.
 */
const PROBE = utf8("\n\x0clinearizable");
/**
 * etcd lacks that health service, so it is probed with a linearizable MemberList, which completes the read before it
 * checks the login.
 */
const ETCD_PROBE = Uint8Array.of(8, 1);
const ACCESS_REFUSALS: readonly StatusName[] = ["INVALID_ARGUMENT", "UNAUTHENTICATED", "PERMISSION_DENIED"];

/**
 * Sends one probe, but never reopens a closed connection for it. The timeout is extended while calls that were sent
 * before the probe make progress, which `owner.aheadCount` counts.
 */
export async function ask(transport: Transport, owner = { role: "", aheadCount: 0 }): Promise<ProbeResult> {
  const isNew = transport.isConnected === false;
  const expiry = new AbortController();
  const { signal } = expiry;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const wait = (count = owner.aheadCount) => {
    timer = setTimeout(() => count < owner.aheadCount ? wait() : expiry.abort(), RECENT_MS);
  };
  const call = (path: string, request: Uint8Array) => {
    if (owner.role === "closed") expiry.abort();
    return callUnary(transport, path, request, REQUIRES_LEADER, signal, SUSPICION_MS);
  };
  try {
    if (isNew) await transport.connect?.();
    wait();
    await call(GRPC_HEALTH_V1_HEALTH_CHECK, PROBE).catch((error: EtcdError) =>
      error.status === "NOT_FOUND" ? call(ETCDSERVERPB_CLUSTER_MEMBER_LIST, ETCD_PROBE) : Promise.reject(error)
    );
  } catch (thrown) {
    const error = signal.aborted ? silenceOf(transport, signal.reason) : thrown as EtcdError;
    const { code, status, reason } = error;
    if (code !== status && !ACCESS_REFUSALS.includes(status)) return { outcome: "refusing", error };
    // The member has responded if the error has a reason, which only members give, or if the handshake has completed.
    const hasResponded = reason !== status || (isNew && transport.isConnected);
    if (status === "UNAVAILABLE") return { outcome: hasResponded ? "refusing" : "unreachable", error };
    // Any other error counts as success, since a proxy may not pass the probe on.
  } finally {
    clearTimeout(timer);
  }
  return { outcome: "serving" };
}

/** Rejects with the reason why a member is not ready, or with NOT_FOUND if it is etcd. It needs no login. */
export function checkReadiness(transport: Transport, signal: AbortSignal | undefined): Promise<unknown> {
  return callUnary(transport, GRPC_HEALTH_V1_HEALTH_CHECK, PROBE, [], signal);
}

export function silenceOf({ endpoint }: Transport, cause: Error, isUnsent?: boolean): EtcdError {
  return new EtcdError("UNAVAILABLE", `request to ${endpoint} failed: the member does not respond`, {
    cause,
    isUnsent,
  });
}

/**
 * Tells the gRPC proxy whether a member can serve a linearizable read. Rejects with an EtcdError if it does not
 * respond.
 */
export async function probe(transport: Transport): Promise<boolean> {
  const { outcome, error } = await ask(transport);
  if (outcome === "unreachable") throw error;
  return outcome === "serving";
}
