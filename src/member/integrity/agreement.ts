import { Backoff } from "../../base/time/backoff.ts";
import { MEMBER_ERROR_TEXTS, type MemberError } from "../common/mod.ts";
import type { Majority } from "./majority.ts";
import type { IntegrityParts } from "./parts.ts";
import type { Quarantine } from "./quarantine.ts";

const RETRY_MS_MIN = 200;
/** The longest pause between probes while too few peers respond. A probe is one small request to each peer. */
const PROBE_PAUSE_MS_MAX = 5000;
/** The longest pause after an inconclusive comparison. Each comparison makes every member hash all its data. */
const COMPARISON_PAUSE_MS_MAX = 3_600_000;

/**
 * Compares this member's data with that of its peers until it has matched once in the life of its data directory. Only
 * then may it repair itself: a member that differs from the start may be the only one with the right data.
 */
export async function agreeWithPeers(parts: IntegrityParts, majority: Majority, quarantine: Quarantine): Promise<void> {
  const { tasks, log, lineage, linearizableRead, wholeState } = parts;
  const probes = new Backoff(RETRY_MS_MIN, PROBE_PAUSE_MS_MAX);
  const comparisons = new Backoff(RETRY_MS_MIN, COMPARISON_PAUSE_MS_MAX);
  const catchUp = async () => {
    const error = await new Promise<MemberError | undefined>((resolve) => linearizableRead(resolve));
    if (error !== undefined) throw new Error(MEMBER_ERROR_TEXTS[error]);
    return await wholeState();
  };
  while (!lineage.record.hasAgreed) {
    while (quarantine.isOn || !await majority.canJudge()) await tasks.sleep(probes.next());
    try {
      const judgement = await quarantine.examine();
      if (judgement.kind === "same") {
        if (!await majority.isComplete(catchUp)) throw new Error("other members have more revisions");
        tasks.throwIfStopped();
        await lineage.update(() => ({ hasAgreed: true }));
        return log.info("verified that this member's data matches that of the other members");
      }
      if (judgement.kind !== "different") throw new Error(judgement.reason);
    } catch (error) {
      tasks.throwIfStopped();
      const reason = (error as Error).message;
      log.warn("cannot verify yet that this member's data matches that of the other members", { reason });
    }
    await tasks.sleep(comparisons.next());
  }
}
