/** What clients do now and then, all within the documented limits. The workload judges the responses. */
import { delay } from "../../harness/until.ts";
import { pick } from "../choices.ts";
import { GREEDY_TENANT } from "../founding.ts";
import { TENANTS } from "../workload.ts";
import type { Event } from "./event.ts";
import { withoutGuests } from "./guests.ts";

const CHURN_MS_MAX = 8000;
const FULL_MS_MAX = 8000;
const BURST_COUNTS = [20, 60, 100];
/** The last exceeds a minute, a common timeout. */
const WATCHER_PAUSES_MS = [2000, 5000, 5000, 10_000, 75_000];
/** Above this fill level, the other tenants themselves exceed their share of the quota. */
const GREED_FILL_MAX = 0.6;

const churn: Event = {
  name: "churn",
  async run({ story, workload }, random) {
    const tenant = random.below(TENANTS.length);
    const ms = random.below(CHURN_MS_MAX);
    story.comment(`${TENANTS[tenant]} rewrites its keys as fast as it can for ${ms} ms, and compacts as usual`);
    await workload.order("churn", { tenant, ms });
  },
};

const burst: Event = {
  name: "burst",
  run(life, random) {
    const send = async () => {
      const tenant = random.below(TENANTS.length);
      const count = pick(random, BURST_COUNTS);
      life.story.comment(`${TENANTS[tenant]} sends ${count} large reads and writes at once, on one connection`);
      await life.workload.order("burst", { tenant, count });
    };
    // The last release queues fewer bursts, and is not under test.
    return life.setup.features.has("last release") ? withoutGuests(life, ["data"], send) : life.using(["data"], send);
  },
};

const slowWatchers: Event = {
  name: "slow watchers",
  async run({ story, workload }, random) {
    const tenant = random.below(TENANTS.length);
    const ms = pick(random, WATCHER_PAUSES_MS);
    story.comment(`the watchers of ${TENANTS[tenant]} read nothing for ${ms} ms, while it writes`);
    await workload.order("pauseWatchers", { tenant, ms });
    await Promise.all([workload.order("churn", { tenant, ms: Math.min(ms, CHURN_MS_MAX) }), delay(ms)]);
  },
};

const greed: Event = {
  name: "greedy tenant",
  isPossible: ({ features, liveSize, quotaSize }) =>
    features.has("namespaces") && !features.has("small memory") && liveSize < GREED_FILL_MAX * quotaSize,
  weight: () => 2,
  run: (life) =>
    // Guests do not divide the quota among tenants.
    withoutGuests(life, ["data"], async () => {
      life.hasExceededFill = true;
      life.story.comment(`${GREEDY_TENANT} rewrites one key, within its limits, and no history is compacted`);
      const outcome = await life.workload.order("greed", { text: GREEDY_TENANT, size: life.setup.quotaSize });
      return life.story.comment(`${GREEDY_TENANT} ${outcome}; root deletes its key and compacts`);
    }),
};

/** Other events meet members whose memory is full. They must neither be killed, nor fail to start. */
const fullMemory: Event = {
  name: "full memory",
  isPossible: ({ features }) => features.has("small memory"),
  weight: () => 6,
  run: (life, random) =>
    life.using(["data"], async () => {
      const { workload, story } = life;
      life.hasExceededFill = true;
      await life.expectRefusals();
      story.comment("root writes long keys until it is refused");
      const refusal = await workload.order("flood", {});
      if (refusal === "") story.violate(3, "writes neither fill the memory nor are refused", "root has given up");
      story.comment(refusal);
      await delay(random.below(FULL_MS_MAX));
      story.comment("root deletes its keys and compacts");
      await workload.order("drain", {});
    }),
};

export const CLIENT_EVENTS: readonly Event[] = [churn, burst, slowWatchers, greed, fullMemory];
