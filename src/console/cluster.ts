/** The state of the cluster, which the frame and several screens show, from one stream. */

import { computed, signal } from "@preact/signals";
import { Inspect, type OverviewResponse } from "../client/messages/mod.ts";
import { EtcdError } from "../client/mod.ts";
import { follow } from "./parts/follow.ts";
import { noteRevision } from "./replacement.ts";
import { refreshWho, who } from "./session.ts";

/** The stream sends an overview every 2 s, so this much silence means that the connection is lost. */
const SILENCE_MS = 10_000;

export const overview = signal<OverviewResponse | undefined>(undefined);
/** The error that keeps the overview from updating. Empty while the stream works. */
export const overviewProblem = signal("");
/** Whether the member that served this page does not respond. */
export const isMemberUnreachable = signal(false);

/** Keeps `overview` up to date until `signal` is aborted. */
export function followOverview(signal: AbortSignal): void {
  // The last overview may be that of another user.
  overview.value = undefined;
  follow(Inspect.overview, {}, signal, (response) => {
    // The data may have been replaced during an outage. To tell, the page must have seen the log of its newest changes.
    if (overviewProblem.value !== "" || response.revision !== (overview.value ?? response).revision) void refreshWho();
    noteRevision(response.revision);
    overview.value = response;
    overviewProblem.value = "";
    isMemberUnreachable.value = false;
  }, (problem, error) => {
    overviewProblem.value = problem;
    isMemberUnreachable.value = error instanceof EtcdError && error.code === "UNAVAILABLE";
  }, SILENCE_MS);
}

export interface OtherMember {
  readonly name: string;
  readonly url: string;
}

/**
 * The other members whose consoles the user can switch to. They are offered as links, because the Content Security
 * Policy lets the page call only its own server.
 */
export const otherMembers = computed((): OtherMember[] =>
  (overview.value?.members ?? []).flatMap(
    ({ member_id: id, name, is_up: isUp, is_keelson: isKeelson, client_urls }) => {
      const url = client_urls.find((each) => /^https?:\/\//.test(each));
      return isUp && isKeelson && id !== who.value?.member_id && url !== undefined ? [{ name, url }] : [];
    },
  )
);
