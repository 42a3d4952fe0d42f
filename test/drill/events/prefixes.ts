/** Rollback, export and import, judged by what the prefix holds afterwards. Invariant 4. */
import type { Random } from "../../robustness/context.ts";
import { delay } from "../../robustness/server.ts";
import { heal } from "../invariants/healing.ts";
import type { Life } from "../life.ts";
import type { Outcome } from "../site/operator.ts";
import { type Dump, TENANTS } from "../workload.ts";
import { type Event, maybeInterruption } from "./event.ts";

const MISTAKE_MS_MAX = 3000, WRITING_MS = 30, BREAK_MS_MAX = 4000;
const CONTINUE = /^To continue.*\n\s+keelson (.*)/m, UNDO = /^To undo.*\n\s+keelson (.*)/m;
const EXPORT_FILE = "/scratch/prefix.export";

/** The keys in which two states differ, apart from those that a client's late write may have changed. */
export function differences(a: Dump, b: Dump, doubtful: readonly string[] = []): string[] {
  const unsure = new Set([...a.doubtful, ...b.doubtful, ...doubtful]);
  return [...new Set([...Object.keys(a.values), ...Object.keys(b.values)])]
    .filter((key) => a.values[key] !== b.values[key] && !unsure.has(key));
}

/**
 * Runs a command that should give a prefix the wanted state. If it fails it must have changed nothing, or a line that it
 * printed must finish or undo it.
 */
async function rewrite(life: Life, random: Random, tenant: number, prefix: string, wanted: Dump, args: string[]) {
  const { workload, operator, story } = life, dump = () => workload.order("dump", { tenant, text: prefix });
  const before = await dump();
  const check = async (expected: Dump, what: string) => {
    const wrong = differences(expected, await dump(), before.doubtful);
    if (wrong.length > 0) story.violate(4, `${what} succeeds with a wrong result`, `${wrong.length} keys: ${wrong[0]}`);
  };
  const first = await operator.run([...args, "--yes"], { interruption: maybeInterruption(random, WRITING_MS, UNDO) });
  if (first.code === 0) return await check(wanted, args[0]!);
  // The operator takes a moment, in which the history is compacted as usual.
  await delay(random.below(BREAK_MS_MAX));
  const after = await dump();
  if (differences(before, after).length === 0) return;
  const [line, expected] = random.below(2) === 0 ? [CONTINUE, wanted] : [UNDO, before];
  const words = line.exec(first.text)?.[1]?.split(" ").map((word) => word.replace(/^'(.*)'$/, "$1"));
  if (words === undefined) return story.violate(4, `${args[0]} fails halfway and gives no advice`, first.text);
  const repeat = (): Promise<Outcome> => operator.run([...words.filter((word) => word !== "--yes"), "--yes"]);
  let last = await repeat();
  if (last.code !== 0) {
    // Other events may have been in its way.
    await heal(life);
    last = await repeat();
  }
  // It reports the keys that a late write has changed, and then fails too.
  if (last.code === 0 || differences(expected, await dump(), before.doubtful).length === 0) {
    return await check(expected, `the advice of ${args[0]}`);
  }
  story.violate(4, `the advice of ${args[0]} neither finishes nor undoes it`, last.text);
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
      const { workload } = life, tenant = random.below(TENANTS.length), prefix = `/${TENANTS[tenant]}/`;
      // The history is kept until the command has begun.
      await workload.order("retain", { isOn: true });
      const wanted = await workload.during("hold", tenant, () => workload.order("dump", { tenant, text: prefix }));
      await workload.order("churn", { tenant, ms: random.below(MISTAKE_MS_MAX) });
      await withTenant(life, tenant, async () => {
        const retained = delay(random.below(BREAK_MS_MAX)).then(() => workload.order("retain", { isOn: false }));
        const args = ["rollback", `--prefix=${prefix}`, `--to-revision=${wanted.revision}`];
        await Promise.all([rewrite(life, random, tenant, prefix, wanted, args), retained]);
      });
    }),
};

/** Exports a part of a tenant with its leased keys, and imports it in its old place or as a copy. */
const exportAndImport: Event = {
  name: "export and import",
  weight: () => 2,
  run: (life, random) =>
    life.using(["data"], async () => {
      const { workload, operator, story } = life, tenant = random.below(TENANTS.length);
      const source = `/${TENANTS[tenant]}/app/`, target = random.below(2) === 0 ? source : "/copy/app/";
      const [wanted, { code }] = await workload.during("hold", tenant, async () =>
        [
          await workload.order("dump", { tenant, text: source }),
          await operator.run(["export", `--prefix=${source}`, EXPORT_FILE]),
        ] as const);
      if (code !== 0) return story.comment("there is nothing to import");
      await delay(random.below(MISTAKE_MS_MAX));
      const args = ["import", EXPORT_FILE, `--prefix=${target}`, "--prune"];
      await withTenant(life, tenant, () => rewrite(life, random, tenant, target, wanted, args));
    }),
};

export const PREFIX_EVENTS: readonly Event[] = [rollback, exportAndImport];
