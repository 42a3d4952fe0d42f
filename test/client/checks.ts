/**
 * The client's promises, as checks that use no runtime API except the client itself. The same checks run in Bun, Node,
 * Deno and Chromium, over Connect and gRPC, against Keelson and etcd.
 */

import type { Client, EtcdError } from "../../src/client/mod.ts";
import { delay, until } from "../harness/until.ts";

export interface Setup {
  /** The client under test, as its users import it. */
  readonly library: typeof import("../../src/client/mod.ts");
  readonly messages: typeof import("../../src/client/messages/mod.ts");
  open(endpoints: string | readonly string[], options?: { readonly connectTimeoutMs?: number }): Client;
  readonly url: string;
  /** A proxy in front of the same server. `cut` breaks all its connections. */
  readonly proxyUrl: string;
  cut(): Promise<void>;
  /** How often connections are cut in each check that does so. */
  readonly cuts: number;
  /** All keys of this run begin with it. */
  readonly prefix: string;
}

/** `etcd` is a client of `url`. */
type Check = (etcd: Client, setup: Setup) => Promise<void>;

function equal(what: string, found: unknown, expected: unknown): void {
  const [a, b] = [found, expected].map((value) => JSON.stringify(value));
  if (a !== b) throw new Error(`${what}: ${a?.slice(0, 500)} instead of ${b?.slice(0, 500)}`);
}

/** The code of the EtcdError with which an action ends. */
async function refusal({ library }: Setup, action: Promise<unknown>): Promise<string> {
  const error = await action.then(() => undefined, (reason: unknown) => reason);
  if (!(error instanceof library.EtcdError)) throw new Error(`no EtcdError but ${error}`);
  return (error as EtcdError).code;
}

/** Cuts the proxy's connections, each time after `progress` has grown, and a moment later. */
async function cutAfterProgress({ cut, cuts }: Setup, progress: () => number): Promise<void> {
  for (let i = 0; i < cuts; i++) {
    const before = progress();
    await until(() => progress() > before, `something happens after ${i} cuts`, { timeoutMs: 30_000, pollMs: 1 });
    await delay(5 * Math.random());
    await cut();
  }
}

const putsAndReads: Check = async (etcd, { prefix }) => {
  const key = `${prefix}kv/theme`;
  const revision = await etcd.put(key, "dark");
  const entry = await etcd.get(key);
  equal("entry", [entry?.key, entry?.text(), entry?.modRevision, entry?.version], [key, "dark", revision, 1]);
  await etcd.put(`${prefix}kv/count`, "7");
  equal("list", (await etcd.list(`${prefix}kv/`)).map((each) => each.text()), ["7", "dark"]);
  equal("before", await etcd.get(key, { revision: revision - 1 }), undefined);
  equal("deleted", [await etcd.delete(key), await etcd.delete(key), await etcd.deleteAll(`${prefix}kv/`)], [
    true,
    false,
    1,
  ]);
};

const movesLargeValues: Check = async (etcd, { prefix }) => {
  const value = new Uint8Array(1_400_000).fill(7);
  const names = ["a", "b", "c", "d"];
  await Promise.all(names.map((name) => etcd.put(`${prefix}large/${name}`, value)));
  const entries = await etcd.list(`${prefix}large/`);
  equal("sizes", entries.map(({ bytes }) => bytes.length), names.map(() => value.length));
  equal("spoiled bytes", entries.flatMap(({ bytes }) => [...bytes.filter((byte) => byte !== 7)]), []);
  await etcd.deleteAll(`${prefix}large/`);
};

const transacts: Check = async (etcd, { library: { version }, prefix }) => {
  const key = `${prefix}once`;
  const create = () =>
    etcd.txn().when(version(key).is(0)).do((t) => t.put(key, "1")).otherwise((t) => t.get(key)).commit();
  equal("first", (await create()).succeeded, true);
  const second = await create();
  equal("second", [second.succeeded, second.results[0].entries[0].text()], [false, "1"]);
};

const refusesInEtcdsWords: Check = async (etcd, setup) => {
  const future = "etcdserver: mvcc: required revision is a future revision";
  equal("future", await refusal(setup, etcd.get("x", { revision: 1_000_000_000 })), future);
  equal("empty key", await refusal(setup, etcd.put("", "x")), "etcdserver: key is not provided");
};

const obeysSignals: Check = async (etcd, setup) => {
  equal("aborted", await refusal(setup, etcd.get("x", { signal: AbortSignal.abort() })), "CANCELED");
  const held = await etcd.lock(`${setup.prefix}signal`);
  const late = etcd.lock(`${setup.prefix}signal`, { signal: AbortSignal.timeout(50) });
  equal("deadline", await refusal(setup, late), "DEADLINE_EXCEEDED");
  const abort = new AbortController();
  const next = etcd.watch(setup.prefix, { signal: abort.signal }).next();
  abort.abort();
  equal("watch", await refusal(setup, next), "CANCELED");
  await held.release();
  // Contenders that have given up must not block the lock.
  await (await etcd.lock(`${setup.prefix}signal`)).release();
};

/** Watchers of different keys, which share a stream, against a writer whose own connection is safe. */
const losesNoEvent: Check = async (etcd, setup) => {
  const { prefix, open, proxyUrl } = setup;
  const reader = open(proxyUrl);
  const names = ["a", "b", "c"];
  const key = (name: string) => `${prefix}cut/${name}`;
  const seen: string[][] = [];
  const read = async (keys: string | { key: string }, index: number) => {
    const watch = reader.watch(keys);
    await watch.begun;
    const done = (async () => {
      for await (const event of watch) {
        if (event.type === "put") seen[index].push(`${event.entry.key}=${event.entry.text()}`);
        else if (event.type === "delete") return;
        else throw new Error("nothing was compacted, and yet the watch was reset");
      }
    })();
    return { done };
  };
  const watched = [`${prefix}cut/`, ...names.map((name) => ({ key: key(name) }))];
  for (const _ of watched) seen.push([]);
  const reading = await Promise.all(watched.map(read));

  const written: string[] = [];
  let isCutting = true;
  const write = async () => {
    for (let i = 0; isCutting; i++) {
      // Two events of one revision must be delivered together.
      const [one, two] = [names[i % 3], names[(i + 1) % 3]];
      await etcd.txn().do((t) => t.put(key(one), String(i)).put(key(two), String(i))).commit();
      written.push(`${key(one)}=${i}`, `${key(two)}=${i}`);
      await delay(1);
    }
  };
  await Promise.all([
    write(),
    cutAfterProgress(setup, () => Math.min(...seen.map(({ length }) => length))).finally(() => isCutting = false),
  ]);
  await etcd.delete(key("a"));
  await Promise.all(names.slice(1).map((name) => etcd.delete(key(name))));
  await Promise.all(reading.map(({ done }) => done));
  watched.forEach((keys, index) => {
    const own = typeof keys === "string" ? written : written.filter((text) => text.startsWith(`${keys.key}=`));
    const at = own.findIndex((text, place) => seen[index][place] !== text);
    const place = at < 0 ? "the end" : `event ${at}`;
    const found = seen[index].slice(Math.max(0, at), at + 3);
    equal(`watcher ${index}, from ${place} on`, [found, seen[index].length], [
      own.slice(Math.max(0, at), at + 3),
      own.length,
    ]);
  });
};

const writesNothingTwice: Check = async (etcd, setup) => {
  const writer = setup.open(setup.proxyUrl);
  const confirmed = new Set<string>();
  let count = 0;
  let isCutting = true;
  const write = async () => {
    while (isCutting) {
      const key = `${setup.prefix}twice/${count++}`;
      try {
        await writer.put(key, "x");
        confirmed.add(key);
      } catch (error) {
        // The write's outcome is unknown.
        if ((error as EtcdError).status !== "UNAVAILABLE") throw error;
      }
    }
  };
  await Promise.all([
    ...Array.from({ length: 4 }, write),
    cutAfterProgress(setup, () => confirmed.size).finally(() => isCutting = false),
  ]);
  const entries = await etcd.list(`${setup.prefix}twice/`);
  equal("written twice", entries.filter(({ version }) => version !== 1).map(({ key }) => key), []);
  for (const { key } of entries) confirmed.delete(key);
  equal("confirmed and lost", [...confirmed], []);
  await etcd.deleteAll(`${setup.prefix}twice/`);
};

/** Each holder of the lock must find no other holder's name, while the contenders' connections are cut. */
const locksForOne: Check = async (etcd, setup) => {
  const { library: { version }, prefix, open, proxyUrl } = setup;
  const holder = `${prefix}holder`;
  let turns = 0;
  let fencingToken = 0;
  let isCutting = true;
  const compete = async (name: string) => {
    const own = open(proxyUrl);
    while (isCutting) {
      const lock = await own.lock(`${prefix}lock`);
      const entered = await etcd.txn().when(version(holder).is(0)).do((t) => t.put(holder, name)).commit();
      if (!entered.succeeded) throw new Error(`${name} has the lock that ${(await etcd.get(holder))?.text()} holds`);
      if (lock.lost.aborted) throw new Error(`${name} has lost the lock`);
      const { createRevision } = (await etcd.get(lock.key))!;
      if (createRevision <= fencingToken) {
        throw new Error(`the fencing token ${createRevision} follows ${fencingToken}`);
      }
      fencingToken = createRevision;
      await etcd.delete(holder);
      turns++;
      await lock.release();
    }
  };
  await Promise.all([
    ...["one", "two", "three"].map(compete),
    cutAfterProgress(setup, () => turns).finally(() => isCutting = false),
  ]);
};

const locksOnceForOneLease: Check = async (etcd, { prefix }) => {
  const lease = await etcd.lease(10);
  let holders = 0;
  await Promise.all(Array.from({ length: 4 }, async () => {
    const lock = await etcd.lock(`${prefix}shared`, { lease });
    equal("holders", ++holders, 1);
    await delay(1);
    holders--;
    await lock.release();
  }));
  const lock = await etcd.lock(`${prefix}shared`, { lease });
  equal("while held", (await etcd.txn().when(lock.condition).commit()).succeeded, true);
  await lock.release();
  equal("after it", (await etcd.txn().when(lock.condition).commit()).succeeded, false);
  await lease.revoke();
};

const tellsOfCompaction: Check = async (etcd, { messages, prefix }) => {
  const key = `${prefix}gone/a`;
  await etcd.put(key, "1");
  const revision = await etcd.put(key, "2");
  await etcd.call(messages.KV.compact, { revision: BigInt(revision) });
  const watch = etcd.watch(`${prefix}gone/`, { fromRevision: revision - 1 });
  const first = (await watch.next()).value!;
  equal("reset", [first.type, first.type === "reset" && first.entries.map((entry) => entry.text())], ["reset", ["2"]]);
  await etcd.put(key, "3");
  const second = (await watch.next()).value!;
  equal("and on", [second.type, second.type === "put" && second.entry.text()], ["put", "3"]);
  const waiting = watch.next();
  await watch.return();
  equal("a reader that waits at the end", (await waiting).done, true);
};

const catchesUp: Check = async (etcd, { prefix }) => {
  const [slow, quick] = [etcd.watch(`${prefix}slow/`), etcd.watch(`${prefix}slow/`)];
  await Promise.all([slow.begun, quick.begun]);
  const value = new Uint8Array(1_000_000);
  const count = 6;
  // The slow watcher reads nothing meanwhile, and must not delay the other one on the same stream.
  for (let i = 0; i < count; i++) {
    await etcd.put(`${prefix}slow/${i}`, value);
    equal("quick", (await quick.next()).value!.type, "put");
  }
  const keys: string[] = [];
  for await (const event of slow) {
    if (event.type === "put") keys.push(event.entry.key);
    if (keys.length === count) break;
  }
  equal("slow", keys, Array.from({ length: count }, (_, i) => `${prefix}slow/${i}`));
  await quick.return();
  await etcd.deleteAll(`${prefix}slow/`);
};

const observes: Check = async (etcd, setup) => {
  const { prefix } = setup;
  const key = (name: string) => `${prefix}seen/${name}`;
  await etcd.put(key("a"), "1");
  const observer = setup.open(setup.proxyUrl);
  const settings = await observer.observe(`${prefix}seen/`);
  equal("at first", [...settings.values()].map((entry) => entry.text()), ["1"]);
  const states: string[] = [];
  const following = (async () => {
    for await (const state of settings) {
      states.push([...state.values()].map((entry) => entry.text()).join());
      if (state.size === 0) break;
    }
  })();
  for (let i = 2; i < 20; i++) {
    if (i % 5 === 0) await setup.cut();
    await etcd.txn().do((t) => t.put(key("a"), String(i)).put(key("b"), String(i))).commit();
  }
  await etcd.deleteAll(`${prefix}seen/`);
  await following;
  equal("first and last", [states[0], states.at(-1)], ["1", ""]);
  const torn = states.filter((state) => state.includes(",") && new Set(state.split(",")).size > 1);
  equal("half of a transaction", torn, []);
  settings.close();
};

const keepsLeases: Check = async (etcd, { messages, prefix }) => {
  const askedMs = performance.now();
  const lease = await etcd.lease(4);
  await etcd.put(`${prefix}leased`, "x", { lease });
  for (let leftSeconds = 0; (performance.now() - askedMs) / 1000 + leftSeconds <= lease.ttl;) {
    await delay(20);
    leftSeconds = Number((await etcd.call(messages.Lease.timeToLive, { ID: lease.id })).TTL);
    if (leftSeconds < 0) throw new Error("the lease has run out");
  }
  equal("lost", lease.lost.aborted, false);
  await lease.revoke();
  equal("after it was given back", [await etcd.get(`${prefix}leased`), lease.lost.aborted], [undefined, true]);

  const other = await etcd.lease(2);
  const told = new Promise((resolve) => other.lost.addEventListener("abort", resolve));
  await etcd.call(messages.Lease.revoke, { ID: other.id });
  await told;
};

const elects: Check = async (etcd, { prefix }) => {
  const election = etcd.election(`${prefix}office`);
  const leaders = election.observe();
  const first = leaders.next();
  const terms = election.observe({ hasVacancies: true });
  equal("no leader", [await election.leader(), (await terms.next()).value], [undefined, undefined]);
  const held = await election.campaign("me");
  equal("first", (await first).value!.text(), "me");
  equal("asked", [(await election.leader())?.text(), (await terms.next()).value?.text()], ["me", "me"]);
  await held.proclaim("still me");
  equal("proclaimed", (await leaders.next()).value!.text(), "still me");
  const next = election.campaign("you");
  await held.release();
  equal("second", (await leaders.next()).value!.text(), "you");
  await (await next).release();
  await leaders.return();
  for await (const leader of terms) if (leader === undefined) break;
};

const losesDeletedKeys: Check = async (etcd, { prefix }) => {
  const election = etcd.election(`${prefix}forced`);
  const lease = await etcd.lease(60);
  for (const options of [{}, { lease }]) {
    const first = await election.campaign("one", options);
    const second = election.campaign("two", options);
    await etcd.delete(first.key);
    await until(() => first.lost.aborted, "the first leader is told");
    const next = await second;
    equal("the second", next.lost.aborted, false);
    await next.release();
    equal("after its release", next.lost.aborted, true);
  }
  equal("a lease that was passed", lease.lost.aborted, false);
};

const revokesOnClose: Check = async (etcd, { open, url, prefix }) => {
  const own = open(url);
  await own.put(`${prefix}closed/leased`, "x", { lease: await own.lease(600) });
  await own.put(`${prefix}closed/expiring`, "x", { ttl: 600 });
  await own.lock(`${prefix}closed/lock`, { ttl: 600 });
  await own.register(`${prefix}closed/service`, "x", { ttl: 600 });
  await own.close();
  equal("left", (await etcd.list(`${prefix}closed/`)).map(({ key }) => key), [`${prefix}closed/expiring`]);
};

const endsLoopsOnClose: Check = async (etcd, setup) => {
  const own = setup.open(setup.url);
  const key = `${setup.prefix}loops`;
  const lock = await own.lock(key);
  const settings = await own.observe(key);
  const waiting = refusal(setup, own.lock(key));
  const ended: boolean[] = [];
  for (const loop of [settings, own.watch(key, { signal: lock.lost }), own.election(key).observe()]) {
    void (async () => {
      for await (const _ of loop);
      ended.push(lock.lost.aborted);
    })();
  }
  await until(async () => await etcd.count(key) === 2, "the second waits in line");
  await own.close();
  equal("loops", ended, [true, true, true]);
  equal("the rest", [await waiting, await etcd.count(key), settings.isCurrent], ["CANCELED", 0, false]);
  await lock.release();
  equal("a watch that is opened later", await refusal(setup, own.watch(key).next()), "CANCELED");
};

const triesLocks: Check = async (etcd, { prefix }) => {
  const name = `${prefix}tried`;
  const lease = await etcd.lease(60);
  for (const options of [{}, { lease }]) {
    const lock = await etcd.tryLock(name, options);
    equal("while held", [await etcd.tryLock(name), await etcd.tryLock(name, { lease })], [undefined, undefined]);
    equal("its condition", (await etcd.txn().when(lock!.condition).commit()).succeeded, true);
    await lock!.release();
  }
  const next = await etcd.tryLock(name, { lease });
  equal("the queue", (await etcd.list(name)).map(({ key }) => key), [next!.key]);
};

const readsLargeLists: Check = async (etcd, { prefix }) => {
  const root = `${prefix}tree/`;
  const many = Array.from({ length: 300 }, (_, i) => `a/${1000 + i}`);
  const names = ["", "a", ...many, "a0", "b/c/d", "ü"];
  for (let i = 0; i < names.length; i += 100) {
    await etcd.txn().do((t) => names.slice(i, i + 100).forEach((name) => t.put(root + name, name))).commit();
  }
  equal("count", [await etcd.count(root), await etcd.count({ key: `${root}b` })], [names.length, 0]);
  equal("children", await etcd.children(root), ["a", "a/", "a0", "b/", "ü"]);
  equal("many children", (await etcd.children(`${root}a/`)).length, many.length);
  equal("another delimiter", await etcd.children(`${root}b`, { delimiter: "c/" }), ["/c/"]);
  for (const loop of ["scan", "watch"] as const) {
    const stop = new AbortController();
    const { signal } = stop;
    const items = loop === "scan"
      ? etcd.scan(root, { signal })
      : etcd.watch(root, { signal, fromRevision: (await etcd.get(root))!.modRevision });
    await items.next();
    stop.abort();
    equal(`a ${loop} after its signal`, await items.next().catch(({ code }) => code), "CANCELED");
  }
  const scan = etcd.scan(root);
  const seen = [];
  for await (const entry of scan) if (seen.push(entry.text()) === 1) await etcd.deleteAll(root);
  equal("a scan, at one revision", seen, names);
  equal("that revision", await etcd.count(root, { revision: scan.revision }), names.length);
};

const tellsWhetherCurrent: Check = async (etcd, { open, proxyUrl, cut, prefix }) => {
  const key = `${prefix}current/`;
  await etcd.put(`${key}a`, "1");
  const { subscribe, getSnapshot } = await open(proxyUrl).observe(key);
  const first = getSnapshot();
  const states: boolean[] = [];
  subscribe(() => states.push(getSnapshot().isCurrent));
  equal("the same until a change", getSnapshot() === first, true);
  await etcd.put(`${key}b`, "1");
  await until(() => getSnapshot().size === 2, "the map follows");
  await cut();
  await etcd.delete(`${key}a`);
  await until(() => states.includes(false) && states.at(-1)! && getSnapshot().size === 1, "it is current again");
  equal("an old snapshot", [[...first.keys()], first.isCurrent], [[`${key}a`], true]);
};

const updates: Check = async (etcd, { library: { DELETE, SKIP }, messages, prefix }) => {
  const key = `${prefix}updated`;
  let calls = 0;
  const count = () => etcd.update(key, (entry) => (calls++, String(Number(entry?.text() ?? 0) + 1)));
  await Promise.all(Array.from({ length: 50 }, count));
  // Without the queue there would be hundreds of attempts. A stalled machine may end a turn early.
  equal("the count, and few attempts", [(await etcd.get(key))?.text(), calls < 100], ["50", true]);
  equal("skipped", (await etcd.update(key, () => SKIP))?.version, 50);
  const nested = await etcd.update(key, async (entry) => entry!.version === 50 ? (await count()).text() : "outer");
  equal("an update inside an update", [nested.text(), nested.version], ["outer", 52]);

  const leases = async () => (await etcd.call(messages.Lease.leases, {})).leases.map(({ ID }) => ID);
  const before = await leases();
  const added = async () => (await leases()).filter((id) => !before.includes(id));
  const afterConflicts = (result: string | typeof SKIP, left = 3) =>
    etcd.update(key, async () => left-- > 0 ? String(await etcd.put(key, "other")) : result, { ttl: 600 });
  await afterConflicts(SKIP);
  await until(async () => (await added()).length === 0, "the unused lease is revoked");
  const entry = await afterConflicts("mine");
  equal("leases", (await added()).map(String), [String(entry!.lease)]);
  equal("deleted", [await etcd.update(key, () => DELETE), await etcd.get(key)], [undefined, undefined]);
};

const registers: Check = async (etcd, { messages, prefix }) => {
  const key = `${prefix}services/a`;
  let value = "10.0.0.1";
  const registration = await etcd.register(key, value, { ttl: 60 });
  const written = () => until(async () => (await etcd.get(key))?.text() === value, "the key is there");
  await etcd.delete(key);
  await written();
  await etcd.call(messages.Lease.revoke, { ID: (await etcd.get(key))!.lease });
  await written();
  const { lease } = (await etcd.get(key))!;
  await registration.put(value = "10.0.0.2");
  equal("a new value on the same lease", [(await etcd.get(key))!.text(), (await etcd.get(key))!.lease === lease], [
    value,
    true,
  ]);
  await etcd.update(key, () => "draining");
  await new Promise((resolve) => setTimeout(resolve, 100));
  equal("another writer's value stays", (await etcd.get(key))!.text(), "draining");
  await until(() => registration.isRegistered, "it knows that it is registered");
  await registration.release();
  equal("released", [await etcd.get(key), registration.isRegistered], [undefined, false]);
};

const asksOthers: Check = async (_, setup) => {
  const { open, url, prefix } = setup;
  const two = open(["http://127.0.0.1:2", url]);
  equal("a put", await two.put(`${prefix}failover`, "x") > 0, true);
  const none = open("http://127.0.0.1:2", { connectTimeoutMs: 50 });
  equal("a get", await refusal(setup, none.get("x")), "UNAVAILABLE");
  equal("a watch", await refusal(setup, none.watch("x").next()), "UNAVAILABLE");
};

/** The checks, by a description of what each shows. */
export const CHECKS: Readonly<Record<string, Check>> = {
  "puts, reads, lists and deletes": putsAndReads,
  "moves values larger than any window": movesLargeValues,
  "a transaction does one thing or the other": transacts,
  "errors have etcd's text for a code": refusesInEtcdsWords,
  "signals end whatever waits": obeysSignals,
  "watches lose and repeat nothing, however often their connection is cut": losesNoEvent,
  "a slow reader gets everything, and holds up nobody": catchesUp,
  "a watch whose history is gone says so, shows what there is, and goes on": tellsOfCompaction,
  "a map follows the cluster, one transaction at a time": observes,
  "no put is made twice, however often its connection is cut": writesNothingTwice,
  "a lock has one holder, however often connections are cut": locksForOne,
  "a lock has one holder for each lease": locksOnceForOneLease,
  "an election shows who leads": elects,
  "a lease is kept alive, and its end is told": keepsLeases,
  "a leader whose key is deleted is told": losesDeletedKeys,
  "close revokes the leases that it renews": revokesOnClose,
  "close ends loops normally, and pending calls with an error": endsLoopsOnClose,
  "tryLock does not wait, and leaves no key": triesLocks,
  "scans, counts and lists the names below a prefix": readsLargeLists,
  "a map says whether it is current, in snapshots that never change": tellsWhetherCurrent,
  "updates take turns, skip, delete, and leave no unused lease": updates,
  "a registration is written again when its key or its lease is gone": registers,
  "asks the next endpoint where one is gone, and says so where all are": asksOthers,
};

/** Rejects if the check fails. */
export async function runCheck(name: string, setup: Setup): Promise<void> {
  const clients: Client[] = [];
  const open: Setup["open"] = (...args) => {
    const client = setup.open(...args);
    clients.push(client);
    return client;
  };
  try {
    await CHECKS[name](open(setup.url), { ...setup, open });
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
}

/** One line for each check, which begins with "ok" or "FAILED". */
export async function runChecks(title: string, setup: Setup): Promise<string[]> {
  const lines: string[] = [];
  for (const name of Object.keys(CHECKS)) {
    const failure = await runCheck(name, setup).then(() => undefined, (reason) => `${reason}`);
    lines.push(failure === undefined ? `ok     ${title}: ${name}` : `FAILED ${title}: ${name}: ${failure}`);
  }
  return lines;
}
