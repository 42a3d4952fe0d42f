/**
 * Random programs whose results do not depend on timing. Two calls overlap only if they concern different subjects, or if the
 * client promises their order. So a program must give the same results as it does when it awaits every call.
 */

import * as v from "valibot";
import type { Client, Entry, Held, Lease, Observed, Registration, Watch } from "../../../src/client/mod.ts";
import type { Random } from "../../simulation/world/random.ts";

const BURST_COUNT = 20;
/** Long enough for events to arrive, and for a new handle to begin watching its key. */
export const SETTLE_MS = 200;
/** These pauses lie on both sides of the times after which a client distrusts or closes an idle connection. */
const PAUSES_MS = [50, 700, 2600, 5200, 5200, 5200, 11_000];

/** The variables of a running program. */
export interface Scope {
  readonly etcd: Client;
  readonly library: typeof import("../../../src/client/mod.ts");
  sleep(ms: number): Promise<void>;
  /** Runs beside the program. Its outcome is a result too. */
  background(work: Promise<unknown>): void;
  lease?: Lease;
  registration?: Registration;
  leadership?: Held;
  lock?: Held;
  observed?: Observed;
  watch?: Watch;
}

export interface Operands {
  /** The subject's prefix, one of two names, and both together. */
  readonly prefix: string;
  readonly name: string;
  readonly key: string;
  readonly value: string;
}

type Handle = "lease" | "registration" | "leadership" | "lock" | "observed" | "watch";

interface Action {
  /** It touches only the keys of this subject. */
  readonly subject: string;
  /** It may overlap the subject's calls of the same lane. Without one, the subject's events settle before and after it. */
  readonly lane?: "write" | "read" | "update";
  readonly opens?: Handle;
  readonly uses?: Handle;
  readonly closes?: Handle;
  run(scope: Scope, operands: Operands): unknown;
}

export type Step = { readonly pauseMs: number } | {
  readonly title: string;
  readonly action: Action;
  readonly name: string;
  readonly value: string;
  readonly isAwaited: boolean;
};

/** Describes an entry without revisions and lease IDs, which depend on the other programs. */
export function shown(entry: Entry | undefined): string {
  if (entry === undefined) return "none";
  const name = entry.key.slice(entry.key.lastIndexOf("/") + 1).replace(/^[0-9a-f]{8,}$/, "ID");
  return `${name}=${entry.text()} v${entry.version}${entry.lease ? " leased" : ""}`;
}

async function collect<Item>(items: AsyncIterable<Item>, show: (item: Item) => string): Promise<string[]> {
  const all = [];
  for await (const item of items) all.push(show(item));
  return all;
}

const act = (subject: string, traits: Omit<Action, "subject" | "run">, run: Action["run"]): Action => ({
  subject,
  ...traits,
  run,
});
const WRITE = { lane: "write" } as const;
const READ = { lane: "read" } as const;
const UPDATE = { lane: "update" } as const;
const viewOf = ({ etcd }: Scope, { prefix }: Operands) => etcd.view(prefix, v.string());

/** `s` is the scope, and `o` has the operands. */
const ACTIONS: Readonly<Record<string, Action>> = {
  "put": act("keys", WRITE, async (s, o) => await s.etcd.put(o.key, o.value) > 0),
  "put that requires a leader": act(
    "keys",
    WRITE,
    async (s, o) =>
      await s.etcd.put(o.key, o.value, { requiresLeader: true, signal: AbortSignal.timeout(SETTLE_MS) }) > 0,
  ),
  "put on a lease": act(
    "keys",
    { ...WRITE, uses: "lease" },
    async (s, o) => await s.etcd.put(o.key, o.value, { lease: s.lease }) > 0,
  ),
  "put on a missing lease": act("keys", WRITE, (s, o) => s.etcd.put(o.key, o.value, { lease: 1n })),
  "put with a TTL": act("keys", {}, async (s, o) => await s.etcd.put(o.key, o.value, { ttl: 3600 }) > 0),
  "delete": act("keys", WRITE, (s, o) => s.etcd.delete(o.key)),
  "txn": act("keys", WRITE, async ({ etcd, library }, { key, value }) => {
    const txn = etcd.txn().when(library.version(key).isBelow(2)).do((t) => t.put(key, value));
    const { succeeded, results } = await txn.otherwise((t) => t.get(key).delete(key)).commit();
    return [succeeded, results[0].entries.map(shown)];
  }),
  "get": act("keys", READ, (s, o) => s.etcd.get(o.key).then(shown)),
  "list": act("keys", READ, async (s, o) => (await s.etcd.list(o.prefix)).map(shown)),
  "scan": act("keys", READ, (s, o) => collect(s.etcd.scan(o.prefix, { pageSize: 1 }), shown)),
  "lease": act("keys", { opens: "lease" }, async (s) => (s.lease = await s.etcd.lease(10)).ttl),
  "revoke": act("keys", { closes: "lease" }, (s) => s.lease!.revoke()),
  "observe": act("keys", { opens: "observed" }, async (s, o) => (s.observed = await s.etcd.observe(o.prefix)).size),
  "read the observer": act(
    "keys",
    { uses: "observed" },
    (s) => [s.observed!.isCurrent, [...s.observed!.values()].map(shown)],
  ),
  "close the observer": act("keys", { closes: "observed" }, (s) => s.observed!.close()),
  "watch": act("keys", { opens: "watch" }, async (s, o) => {
    s.watch = s.etcd.watch(o.prefix);
    s.background(collect(s.watch, (event) => event.type === "put" ? shown(event.entry) : event.type));
    await s.watch.begun;
  }),
  "end the watch": act("keys", { closes: "watch" }, (s) => s.watch!.return()),

  "get of another key": act("other", READ, (s, o) => s.etcd.get(o.key).then(shown)),
  "serializable count": act("other", READ, (s, o) => s.etcd.count(o.prefix, { isSerializable: true })),

  "update": act(
    "updates",
    UPDATE,
    (s, o) => s.etcd.update(`${o.prefix}a`, (old) => (old?.text() ?? "") + o.value).then(shown),
  ),

  "view.put": act("view", WRITE, async (s, o) => await viewOf(s, o).put(o.name, o.value) > 0),
  "view.put of a bad value": act("view", WRITE, (s, o) => viewOf(s, o).put(o.name, 1 as never)),
  "view.delete": act("view", WRITE, (s, o) => viewOf(s, o).delete(o.name)),
  "view.update": act("view", UPDATE, (s, o) => viewOf(s, o).update("a", (old = "") => old + o.value)),
  "view.list": act("view", READ, async (s, o) => [...await viewOf(s, o).list()]),

  "register": act(
    "registration",
    { opens: "registration" },
    async (s, o) => (s.registration = await s.etcd.register(o.key, o.value)).isRegistered,
  ),
  "registration.put": act("registration", { ...WRITE, uses: "registration" }, (s, o) => s.registration!.put(o.value)),
  "delete the registered key": act("registration", { uses: "registration" }, (s, o) => s.etcd.deleteAll(o.prefix)),
  "registration.release": act("registration", { closes: "registration" }, (s) => s.registration!.release()),

  "campaign": act("election", { opens: "leadership" }, async (s, o) => {
    s.leadership = await s.etcd.election(`${o.prefix}a`).campaign(o.value);
  }),
  "proclaim": act("election", { ...WRITE, uses: "leadership" }, (s, o) => s.leadership!.proclaim(o.value)),
  "resign": act(
    "election",
    { ...WRITE, closes: "leadership" },
    async ({ leadership }) => await Promise.all([leadership!.release(), leadership!.lost.aborted]),
  ),
  "leader": act("election", READ, (s, o) => s.etcd.election(`${o.prefix}a`).leader().then(shown)),
  "observe the leader": act("election", { uses: "leadership" }, async (s, o) => {
    const leaders = s.etcd.election(`${o.prefix}a`).observe();
    return [shown((await leaders.next()).value!), await leaders.return()];
  }),

  "lock": act("lock", { opens: "lock" }, async (s, o) => void (s.lock = await s.etcd.lock(`${o.prefix}a`))),
  "tryLock": act("lock", { uses: "lock" }, (s, o) => s.etcd.tryLock(`${o.prefix}a`)),
  "lock with a deadline": act(
    "lock",
    { uses: "lock" },
    (s, o) => s.etcd.lock(`${o.prefix}a`, { signal: AbortSignal.timeout(SETTLE_MS) }),
  ),
  "pass the lock on": act("lock", { uses: "lock" }, async (s, o) => {
    [s.lock] = await Promise.all([s.etcd.lock(`${o.prefix}a`), s.sleep(SETTLE_MS).then(() => s.lock!.release())]);
  }),
  "unlock": act("lock", { closes: "lock" }, async ({ lock }) => [lock!.lost.aborted, await lock!.release()]),
};

const SUBJECTS = ["keys", "updates", "view", "registration", "election", "lock"];

/** Bursts of calls on one subject, with pauses between them. `close()` follows the last. */
export function drawProgram(random: Random): Step[] {
  const steps: Step[] = [];
  const open = new Set<Handle | undefined>();
  // A client with a lease or a watch is never idle, so a program opens no handle before this burst.
  const firstWithHandles = random.within(3, 6);
  // With few subjects, each gets far enough.
  const subjects = ["keys", random.pick(SUBJECTS), random.pick(SUBJECTS), random.pick(SUBJECTS)];
  const add = (isAwaited: boolean, isWanted: (action: Action) => boolean): Action | undefined => {
    const possible = Object.entries(ACTIONS).filter(([, action]) => {
      const needed = action.uses ?? action.closes;
      return isWanted(action) && !open.has(action.opens) && (!needed || open.has(needed)) &&
        (!action.closes || random.chance(0.4));
    });
    if (possible.length === 0) return undefined;
    const [title, action] = random.pick(possible);
    if (action.opens) open.add(action.opens);
    open.delete(action.closes);
    steps.push({ title, action, name: random.pick(["a", "a", "b"]), value: `${random.below(6)}`, isAwaited });
    return action;
  };
  for (let burst = 0; burst < BURST_COUNT; burst++) {
    const isIdle = burst < firstWithHandles;
    const subject = isIdle ? "keys" : random.pick(subjects);
    if (random.chance(isIdle ? 0.8 : 0.2)) steps.push({ pauseMs: random.pick(PAUSES_MS) });
    if (!isIdle && random.chance(0.7)) add(true, (one) => one.subject === subject && one.opens !== undefined);
    const first = add(random.chance(0.2), (one) => one.subject === subject && (!isIdle || one.lane === "write"));
    for (let count = random.below(5); count > 0; count--) {
      if (random.chance(0.4)) add(true, (one) => one.subject === "other");
      add(random.chance(0.2), (one) => one.subject === subject && one.lane === (first?.lane ?? "write"));
    }
  }
  return steps;
}
