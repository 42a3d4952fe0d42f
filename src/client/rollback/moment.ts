/** Finds the revision at a given time, from the timestamps that Keelson members record. */

import { timeText } from "../../base/text/time_text.ts";
import { EtcdError } from "../mod.ts";
import { Inspect } from "../messages/mod.ts";
import { RollbackError } from "./error.ts";
import { callFirst, type Cluster } from "./requests.ts";

/** A requested time that is further ahead of the member's clock than this is refused as being in the future. */
const CLOCK_SKEW_MS = 2000;

export interface Moment {
  /** The newest revision that a member had recorded by the requested time. It is never from after that time. */
  readonly revision: number;
  /** A warning for the user, if the cluster may have been at a later revision at that time. */
  readonly caveat: string | undefined;
}

/** `ms` is a Unix time in milliseconds. Rejects with RollbackError and EtcdError. */
export async function momentAt(cluster: Cluster, ms: number): Promise<Moment> {
  const found = await callFirst(cluster, Inspect.revisionAt, { time_ms: BigInt(Math.floor(ms)) }).catch((error) => {
    if (!(error instanceof EtcdError) || error.status !== "UNIMPLEMENTED") throw error;
    throw new RollbackError("no_times", "this server cannot tell the revision of a time: etcd records no times");
  });
  const { revision, next_revision: next } = found;
  const [noted, nextNoted, now] = [found.time_ms, found.next_time_ms, found.now_ms].map((at) => timeText(Number(at)));
  if (ms > Number(found.now_ms) + CLOCK_SKEW_MS) {
    throw new RollbackError("future", `${timeText(ms)} is in the future: the member's clock shows ${now}`);
  }
  if (revision === 0n) {
    const first = found.next_time_ms === 0n ? "" : `: its first record is revision ${next} of ${nextNoted}`;
    throw new RollbackError("unknown_time", `the member has no record of ${timeText(ms)}${first}`);
  }
  if (next > 0n && found.next_time_ms === 0n) {
    throw new RollbackError(
      "unknown_time",
      `the member has no record of ${timeText(ms)}: it was at revision ${revision} at ${noted}, and does not know ` +
        `when the revisions up to ${next} were written, as after a crash or a jump of its clock`,
    );
  }
  const unheard = found.unheard_members;
  const caveats = [
    ...found.is_exact ? [] : [
      `The member recorded revision ${revision} at ${noted} and revision ${next} at ${nextNoted}. Changes between the ` +
      `two may be older than ${timeText(ms)}, but count as newer.`,
    ],
    ...unheard === 0 || next === 0n ? [] : [
      `${unheard} ${
        unheard === 1 ? "member" : "members"
      } gave no usable record. If the others were behind at that time, ` +
      `the cluster had a later revision than ${revision}.`,
    ],
  ];
  return { revision: Number(revision), caveat: caveats.join(" ") || undefined };
}
