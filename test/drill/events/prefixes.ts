/** Rollback, export and import, judged by what the prefix holds afterwards. Invariant 4. */
import { delay } from "../../harness/until.ts";
import type { Random } from "../../robustness/context.ts";
import { observe } from "../invariants/healing.ts";
import type { Life } from "../life.ts";
import { patienceMs } from "../patience.ts";
import { type Dump, OUTAGE_MS, TENANTS } from "../workload.ts";
import { type Event, maybeInterruption } from "./event.ts";

const MISTAKE_MS_MAX = 3000;
const WRITING_MS = 30;
const IN_FLIGHT_MS = 1000;
const BREAK_MS_MAX = 4000;
const ATTEMPTS_MAX = 3;
const CONTINUE = /^To continue.*\n\s+keelson (.*)/m;
const UNDO = /^To undo.*\n\s+keelson (.*)/m;
/** The history that a command reads may be compacted at any time, by the operator or by the members. */
const COMPACTED = /compacted/;
const OVER_LIMIT = /compacted|namespace/;
const NO_SPACE = /space|too many requests/;
const EXPORT_FILE = "/scratch/prefix.export";

/** The keys in which two states differ, apart from those that a client's late write may have changed. */
export function differences(a: Dump, b: Dump, doubtful: readonly string[] = []): string[] {
  const unsure = new Set([...a.doubtful, ...b.doubtful, ...doubtful]);
  return [...new Set([...Object.keys(a.values), ...Object.keys(b.values)])]
    .filter((key) => a.values[key] !== b.values[key] && !unsure.has(key));
}

interface Job {
  readonly tenant: number;
  readonly prefix: string;
  readonly wanted: Dump;
  readonly args: readonly string[];
  /** The failures that it may have in a whole cluster. */
  readonly mayFail?: RegExp;
}

/**
 * Runs a command that should give a prefix the wanted state. If it fails it must have changed nothing, or a line that it
 * printed must finish or undo it. The regular compaction is resumed when the command has printed its plan.
 */
async function rewrite(life: Life, random: Random, { tenant, prefix, wanted, args, mayFail }: Job): Promise<void> {
  const { workload, operator, story } = life;
  const dump = () => workload.order("dump", { tenant, text: prefix });
  const before = await dump();
  const check = async (expected: Dump, what: string) => {
    const wrong = differences(expected, await dump(), before.doubtful);
    if (wrong.length > 0) story.violate(4, `${what} succeeds with a wrong result`, `${wrong.length} keys: ${wrong[0]}`);
  };
  let resumed: Promise<void> | undefined;
  const resume = () => resumed ??= workload.order("retain", { isOn: false }).catch(() => {});
  const first = await operator.run([...args, "--yes"], {
    interruption: maybeInterruption(random, WRITING_MS, UNDO),
    mayFail,
    onOutput: (text) => UNDO.test(text) && resume(),
  });
  await resume();
  if (first.code === 0) return await check(wanted, args[0]!);
  // Meanwhile the tenant's last writes arrive, and the history is compacted as usual.
  await observe(life, OUTAGE_MS);
  await delay(patienceMs(IN_FLIGHT_MS) + random.below(BREAK_MS_MAX));
  if (differences(before, await dump()).length === 0) return;
  const [line, expected] = random.below(2) === 0 ? [CONTINUE, wanted] : [UNDO, before];
  const words = line.exec(first.text)?.[1]?.split(" ").map((word) => word.replace(/^'(.*)'$/, "$1"));
  if (words === undefined) return story.violate(4, `${args[0]} fails halfway and gives no advice`, first.text);
  for (let attempt = 1;; attempt++) {
    const { code, text } = await operator.run([...words.filter((word) => word !== "--yes"), "--yes"], { mayFail });
    // It also fails if it has left alone a key that a late write changed.
    if (code === 0 || differences(expected, await dump(), before.doubtful).length === 0) {
      return await check(expected, `the advice of ${args[0]}`);
    }
    // Other events may have made the command fail.
    await observe(life, OUTAGE_MS);
    if (attempt === ATTEMPTS_MAX) {
      if (life.wasDiskFull && NO_SPACE.test(text)) return;
      return story.violate(4, `the advice of ${args[0]} neither finishes nor undoes it`, text);
    }
  }
}

/** Runs `action` while a command, and no client, writes a tenant's keys. */
function withTenant(life: Life, tenant: number, action: () => Promise<void>): Promise<void> {
  const { workload } = life;
  return workload.during("hold", tenant, async () => {
    await workload.order("lend", { tenant });
    await action();
    await workload.order("takeBack", { tenant });
  });
}

const rollback: Event = {
  name: "rollback",
  weight: () => 3,
  run: (life, random) =>
    life.using(["data"], async () => {
      const { workload, operator } = life;
      const tenant = random.below(TENANTS.length);
      const prefix = `/${TENANTS[tenant]}/`;
      await workload.order("retain", { isOn: true });
      const wanted = await workload.during("hold", tenant, () => workload.order("dump", { tenant, text: prefix }));
      await workload.order("churn", { tenant, ms: random.below(MISTAKE_MS_MAX) });
      await withTenant(life, tenant, async () => {
        // Keys were also deleted, and the namespace may have no space for them any more.
        const isLimited = life.setup.features.has("namespaces") && !life.site.hasGuests && random.below(3) === 0;
        const limitKeys = (count: number) =>
          operator.insist(["namespace", "update", TENANTS[tenant]!, `--keys=${count}`]);
        if (isLimited) {
          await operator.insist(["del", "--prefix", `${prefix}app/1`]);
          await limitKeys(Object.keys(wanted.values).length - 1);
        }
        const args = ["rollback", `--prefix=${prefix}`, `--to-revision=${wanted.revision}`];
        await rewrite(life, random, { tenant, prefix, wanted, args, mayFail: isLimited ? OVER_LIMIT : COMPACTED });
        if (!isLimited) return;
        await limitKeys(0);
        // The tenant continues once every member has applied the change.
        await observe(life, OUTAGE_MS);
      });
    }),
};

/** Exports a part of a tenant with its leased keys, and imports it in its old place or as a copy. */
const exportAndImport: Event = {
  name: "export and import",
  weight: () => 2,
  run: (life, random) =>
    life.using(["data"], async () => {
      const { workload, operator, story } = life;
      const tenant = random.below(TENANTS.length);
      const source = `/${TENANTS[tenant]}/app/`;
      const target = random.below(2) === 0 ? source : "/copy/app/";
      const [wanted, { code }] = await workload.during("hold", tenant, async () =>
        [
          await workload.order("dump", { tenant, text: source }),
          await operator.run(["export", `--prefix=${source}`, "--force", EXPORT_FILE], { mayFail: COMPACTED }),
        ] as const);
      if (code !== 0) return story.comment("there is nothing to import");
      await delay(random.below(MISTAKE_MS_MAX));
      await workload.order("retain", { isOn: true });
      // The copy may hold another tenant's keys, which are all pruned.
      const args = ["import", EXPORT_FILE, `--prefix=${target}`, "--prune", "--force"];
      await withTenant(life, tenant, () => rewrite(life, random, { tenant, prefix: target, wanted, args }));
    }),
};

export const PREFIX_EVENTS: readonly Event[] = [rollback, exportAndImport];
