/** What every protocol does for a call on behalf of an HTTP request. */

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

/** The methods that watch keys. Their memory is limited by rules of its own. */
export const WATCH_PATHS: ReadonlySet<string> = new Set([Watch.method.watch, BrowserWatch.method.watch].map(pathOf));

/** What the headers of a request say about its call. */
export interface CallContext extends Pick<Call, "part"> {
  readonly metadata: Metadata;
  /** Default: Infinity. */
  readonly timeoutMs?: number;
}

export function callOptions(
  { peer, budget }: Pick<Call, "peer" | "budget">,
  { metadata, part, timeoutMs = Infinity }: CallContext,
): LocalCallOptions {
  return { metadata, peer, budget, part, deadlineMs: performance.now() + timeoutMs };
}

export function cancelAtDeadline(call: LocalUnaryCall | LocalStreamCall, clock: Clock): Timer | undefined {
  if (call.deadlineMs === Infinity) return undefined;
  return clock.after(call.deadlineMs - performance.now(), () => call.cancel(OUT_OF_TIME));
}

/** Waits for the response. The call is canceled once `gone` is aborted or, given a clock, at its deadline. */
export function awaitResponse(call: LocalUnaryCall, gone?: AbortSignal, clock?: Clock): Promise<LocalMessage> {
  if (call.isClosed) return call.response;
  const cancel = (): void => call.cancel(CANCELED), deadline = clock && cancelAtDeadline(call, clock);
  if (gone?.aborted) cancel();
  gone?.addEventListener("abort", cancel);
  return call.response.finally(() => {
    gone?.removeEventListener("abort", cancel);
    deadline?.cancel();
  });
}
