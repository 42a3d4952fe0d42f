/**
 * The responses that list all leases, or the keys of one. They are encoded in steps, and reserve memory as they grow.
 */
import type { Handles } from "../../base/handles.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { beginJob, type JobState, type Steps } from "../../base/steps.ts";
import { WireWriter } from "../../base/varint.ts";
import type { LeaseTimeToLiveRequest } from "../../gen/etcdserverpb/lease_pb.ts";
import {
  LeaseLeasesResponseField,
  LeaseStatusField,
  LeaseTimeToLiveResponseField,
} from "../../gen/fields/etcdserverpb.ts";
import {
  type Caller,
  LEASE_KEYS_PER_STEP,
  LEASES_PER_STEP,
  type LeaseStatus,
  type StateFacade,
} from "../../member/mod.ts";
import type { ApplyError } from "../../state/apply/mod.ts";
import { Reservation, Use } from "../../transport/admission/mod.ts";
import { RESULT_TOO_LARGE, retryWithRoom, type UnaryCall } from "../../transport/rpc/call/mod.ts";
import { fromApply } from "../errors.ts";
import { fail, replyWithHeader } from "../response.ts";

true satisfies Handles<LeaseTimeToLiveRequest, "$typeName" | "$unknown" | "ID" | "keys">;
true satisfies Handles<typeof LeaseTimeToLiveResponseField, "header" | "ID" | "TTL" | "grantedTTL" | "keys">;
true satisfies Handles<typeof LeaseLeasesResponseField, "header" | "leases">;
true satisfies Handles<typeof LeaseStatusField, "ID">;

interface ListContext {
  readonly facade: StateFacade;
  readonly call: UnaryCall;
  readonly caller: Caller;
}

/** Writes a response without its header, or returns why the caller may not have it. */
type ListWriter = (writer: WireWriter) => Steps<ApplyError | undefined>;

/**
 * Sends a LeaseTimeToLive response, with the lease's keys if they were requested. `status` is undefined for a lease
 * that does not exist.
 */
export function replyWithTimeToLive(
  context: ListContext,
  request: LeaseTimeToLiveRequest,
  status: LeaseStatus | undefined,
): void {
  const { facade, call, caller } = context;
  const times = new WireWriter(64);
  times.integer64Field(LeaseTimeToLiveResponseField.ID, request.ID);
  times.integerField(LeaseTimeToLiveResponseField.TTL, status === undefined ? -1 : status.ttl ?? 0);
  times.integerField(LeaseTimeToLiveResponseField.grantedTTL, status?.grantedTtl ?? 0);
  if (!request.keys || !status?.keyCount) return replyWithHeader(call, facade, 0, [times.view()]);
  replyInSteps(context, function* (writer) {
    writer.raw(times.view());
    const nextKeys = facade.leases.keys(caller, request.ID);
    for (;;) {
      const keys = nextKeys(LEASE_KEYS_PER_STEP);
      if (typeof keys === "string") return keys;
      if (keys.length === 0) return undefined;
      for (const key of keys) writer.messageField(LeaseTimeToLiveResponseField.keys, key);
      yield;
    }
  });
}

export function replyWithLeases(context: ListContext): void {
  replyInSteps(context, function* (writer) {
    const listing = yield* context.facade.leases.list(context.caller);
    const lease = new WireWriter(16);
    if (typeof listing === "string") return listing;
    while (!listing.step(JOB_STEP_BUDGET)) yield;
    for (let i = 0; i < listing.count; i++) {
      if (i > 0 && i % LEASES_PER_STEP === 0) yield;
      lease.reset();
      lease.integer64Field(LeaseStatusField.ID, listing.id(i));
      writer.messageField(LeaseLeasesResponseField.leases, lease.view());
    }
    return undefined;
  });
}

/** If memory runs out, the partial response is dropped, and encoded again once enough memory is free. */
function replyInSteps(context: ListContext, write: ListWriter, granted?: Reservation): void {
  const { facade, call } = context;
  const held = granted ?? new Reservation(call.budget, Use.RESULT);
  const writer = new WireWriter();
  const steps = write(writer);
  let size = 0;
  const step = (): JobState => {
    const next = call.isClosed ? undefined : steps.next();
    if (next?.done && next.value !== undefined) fail(call, fromApply(next.value));
    if (next === undefined || call.isClosed) held.end();
    else if (!held.tryHold(writer.bytes.length - size)) waitForMemory(context, write, held);
    else if (next.done) replyWithHeader(call, facade, 0, [writer.view()], held);
    else {
      size = writer.bytes.length;
      return "running";
    }
    return "done";
  };
  beginJob({ step }, (job) => facade.runJob(job, call.budget.time));
}

function waitForMemory(context: ListContext, write: ListWriter, refused: Reservation): void {
  const resume = (granted: Reservation): void => replyInSteps(context, write, granted);
  if (!retryWithRoom(context.call, refused, context.facade, resume)) fail(context.call, RESULT_TOO_LARGE);
}
