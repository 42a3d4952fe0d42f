import { remoteHost } from "../../base/addresses.ts";
import type { Handles } from "../../base/handles.ts";
import { WireWriter } from "../../base/varint.ts";
import type { LeaseKeepAliveRequest } from "../../gen/etcdserverpb/lease_pb.ts";
import { LeaseKeepAliveResponseField } from "../../gen/fields/etcdserverpb.ts";
import { clientNameOf, type Renewer, type StateFacade } from "../../member/mod.ts";
import type { StreamCall } from "../../transport/rpc/call/mod.ts";
import type { ApiMetrics } from "../api_metrics.ts";
import { fromRead } from "../errors.ts";
import type { CallContext, OnRequest } from "../implementation.ts";
import { fail } from "../response.ts";

/** A stream is not read while this many of its renewals wait for a response. */
export const LEASE_RENEWALS_MAX = 1024;

true satisfies Handles<LeaseKeepAliveRequest, "$typeName" | "$unknown" | "ID">;
true satisfies Handles<typeof LeaseKeepAliveResponseField, "header" | "ID" | "TTL">;

interface KeepAliveContext extends CallContext<StreamCall> {
  readonly facade: StateFacade;
  readonly metrics: ApiMetrics;
}

/**
 * Sends one response per request, in order. The header is written before the renewal, so that a client never sees a
 * renewal at a revision at which the lease was already revoked.
 */
export function keepAlive(onRequest: OnRequest<LeaseKeepAliveRequest>, context: KeepAliveContext): void {
  const { facade, metrics, call, caller } = context;
  let waitingCount = 0;
  let isBlocked = false;
  let isPaused = false;
  let isHalfClosed = false;
  let renewer: Renewer | undefined;
  // Keeps the responses in request order. Renewing an expired lease takes longer, and later responses wait here.
  let queue: { bytes: Uint8Array | undefined }[] = [];

  const flush = (): void => {
    while (queue.length > 0 && queue[0].bytes !== undefined) {
      const { bytes } = queue[0];
      queue.shift();
      if (!call.send(bytes)) isBlocked = true;
    }
    if (isHalfClosed && waitingCount === 0) call.end();
  };
  const pauseOrResume = (): void => {
    const mustPause = isBlocked || waitingCount >= LEASE_RENEWALS_MAX;
    if (mustPause === isPaused) return;
    isPaused = mustPause;
    if (mustPause) call.pause();
    else call.resume();
  };

  onRequest(({ ID }) => {
    const writer = new WireWriter(64);
    facade.writeHeader(writer, 0);
    writer.integer64Field(LeaseKeepAliveResponseField.ID, ID);
    const response: { bytes: Uint8Array | undefined } = { bytes: undefined };
    queue.push(response);
    waitingCount++;
    facade.leases.renew(caller, ID, (ttl, error) => {
      waitingCount--;
      if (error !== undefined) return fail(call, fromRead(error));
      renewer ??= { user: clientNameOf(caller), address: remoteHost(call.peer) };
      if (ttl > 0) facade.leases.noteRenewal(ID, renewer);
      writer.integerField(LeaseKeepAliveResponseField.TTL, ttl);
      response.bytes = writer.view();
      flush();
      pauseOrResume();
    }, call);
    pauseOrResume();
  });
  call.onDrain(() => {
    isBlocked = false;
    pauseOrResume();
  });
  call.onHalfClose(() => {
    isHalfClosed = true;
    flush();
  });
  call.onCancel((cause) => {
    queue = [];
    metrics.streamCancelled("lease-keepalive", cause);
  });
}
