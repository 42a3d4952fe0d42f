import type { PeerContext } from "./context.ts";
import type { PeerMetrics } from "./peer_statistics.ts";
import { PeerStatus } from "./peer_status.ts";
import { UrlPicker } from "./url_picker.ts";

/** What the streams, the POST requests and the prober of one peer share. */
export interface Link {
  readonly context: PeerContext;
  readonly peerId: bigint;
  readonly status: PeerStatus;
  readonly metrics: PeerMetrics;
  readonly picker: UrlPicker;
}

export function linkTo(context: PeerContext, peerId: bigint, urls: readonly string[]): Link {
  const metrics = context.statistics.of(peerId);
  const status = new PeerStatus(context.clock, context.log, peerId, metrics);
  return { context, peerId, status, metrics, picker: new UrlPicker(urls) };
}
