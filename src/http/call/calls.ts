/** Helpers with which every protocol makes a call for an HTTP request. */

import { Watch } from "../../gen/etcdserverpb/watch_pb.ts";
import { Watch as BrowserWatch } from "../../gen/keelson/v1/watch_pb.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import {
  type Call,
  CANCELED,
  type LocalCallOptions,
  type LocalMessage,
  type LocalStreamCall,
  type LocalUnaryCall,
  type Metadata,
  OUT_OF_TIME,
  pathOf,
} from "../../transport/rpc/call/mod.ts";
import type { Lifetime } from "../exchange/mod.ts";

export const OBSERVE_PATH: string = pathOf(BrowserWatch.method.observe);
/** The methods that watch keys. Separate rules limit their memory. */
export const WATCH_PATHS: ReadonlySet<string> = new Set(
  [Watch.method.watch, BrowserWatch.method.watch, BrowserWatch.method.observe].map(pathOf),
);

/** What the headers of a request say about its call. */
export interface CallContext extends Pick<Call, "part"> {
  readonly metadata: Metadata;
  /** The call's timeout. Default: Infinity. */
  readonly timeoutMs?: number;
}

export function callOptions(
  { peer, budget }: Pick<Call, "peer" | "budget">,
  { metadata, part, timeoutMs = Infinity }: CallContext,
): LocalCallOptions {
  const deadlineMs = timeoutMs === Infinity ? Infinity : performance.now() + timeoutMs;
  return { metadata, peer, budget, part, deadlineMs };
}

export function cancelAtDeadline(call: LocalUnaryCall | LocalStreamCall, clock: Clock): Timer | undefined {
  if (call.deadlineMs === Infinity) return undefined;
  return clock.after(call.deadlineMs - performance.now(), () => call.cancel(OUT_OF_TIME));
}

/** Waits for the response. The call is canceled when `lifetime` ends or, given a clock, at its deadline. */
export function awaitResponse(call: LocalUnaryCall, lifetime?: Lifetime, clock?: Clock): Promise<LocalMessage> {
  if (call.isClosed) return call.response;
  lifetime?.keep({ close: () => call.cancel(CANCELED) });
  const deadline = clock && cancelAtDeadline(call, clock);
  return deadline === undefined ? call.response : call.response.finally(() => deadline.cancel());
}
