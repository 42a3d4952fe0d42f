/** A member waits until one of `--cluster-peers` resolves to its machine. Until then it has no configuration. */

import { condition, conditionOf } from "../../base/conditions/condition.ts";
import { parseUrls } from "../../cluster/membership/mod.ts";
import { type MembersIn, placeMember, type Settings, UnplacedError } from "../../config/mod.ts";
import { OperationsServer } from "../../http/mod.ts";
import { sleep } from "../../io/clock.ts";
import { systemClock, systemNetwork } from "../../io/system/mod.ts";
import { waitingPage } from "./metrics.ts";

const RETRY_MS = 500;
/** How long a member waits for a DNS record that may be outdated. Kubernetes' resolver caches one for 30 s. */
const PATIENCE_MS = 60_000;

/** Derives the member's name, data directory and URLs from `--cluster-peers`, if that is set. See `placeMember`. */
export function findPlace(settings: Settings, isPatient: boolean = false): Promise<void> {
  const membersIn: MembersIn = async (dataDir) => (await import("./recorded_members.ts")).recordedMembers(dataDir);
  return placeMember(settings, membersIn, undefined, isPatient);
}

/** `onWait` gets each new reason. Meanwhile the cleartext `--listen-metrics-urls` serve probes and metrics. */
export async function awaitPlacement(
  settings: Settings,
  onWait: (reason: string) => void,
  place: typeof findPlace = findPlace,
): Promise<void> {
  let monitoring: OperationsServer | undefined;
  const endMs = systemClock.monotonicMs() + PATIENCE_MS;
  try {
    for (let said = "";; await sleep(systemClock, RETRY_MS)) {
      try {
        return await place(settings, systemClock.monotonicMs() < endMs);
      } catch (error) {
        if (!(error instanceof UnplacedError)) throw error;
        monitoring ??= await openMonitoring(settings);
        const conditions = [conditionOf("OPENING"), condition("UNPLACED", { error: error.message })];
        monitoring.reportWaiting(conditions, waitingPage(conditions));
        if (error.message !== said) onWait(said = error.message);
      }
    }
  } finally {
    await monitoring?.stop(0);
  }
}

function openMonitoring(settings: Settings): Promise<OperationsServer> {
  const texts = settings.list("listen-metrics-urls").filter((text) => /^(?:http|unix):/.test(text));
  return OperationsServer.open({ network: systemNetwork, urls: texts.length === 0 ? [] : parseUrls(texts) });
}
