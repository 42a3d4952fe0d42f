/** What a program does, each with its own checks. A handle is used for a random time, and then closed. */

import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { KeelsonWatch, type ObserveResponse } from "../../../src/client/messages/mod.ts";
import { type CallOptions, EtcdError, type Held, type Observed } from "../../../src/client/mod.ts";
import type { Program } from "./program.ts";
import type { Write } from "./stage.ts";

/** The operator changes the keys below it, and observers follow them. */
export const DATA = "data/";

/** The manual's limit for noticing a silent connection, and a margin. */
const SILENCE_MS = 27_000;
/** docs/browsers.md gives up a call of Observe after two missed heartbeats. */
const OBSERVE_SILENCE_MS = 35_000;
/** Event.type (frozen: on the wire). */
const EVENT_DELETE = 1;

type Action = (program: Program) => Promise<unknown>;

/** All of `DATA`, with a mark by which the wire shows whose watcher it is. */
function marked(program: Program) {
  const mark = `~${program.nextId()}~`;
  return { mark, keys: { from: DATA, to: DATA + mark } };
}

function compare(what: string, seen: Iterable<[string, string]>, store: ReadonlyMap<string, string>) {
  const [found, expected] = [seen, [...store].filter(([key]) => key.startsWith(DATA))].map((all) => [...all].sort());
  return `${found}` !== `${expected}` && `${what} ends with ${found} instead of ${expected}`;
}

/** It notices silence in time, and is current again only once it has what it missed. */
function checkIsCurrent(program: Program, what: string, observed: Observed): void {
  const { stage } = program;
  let staleMs: number | undefined;
  const check = (ms: number) => {
    const revision = stage.revisionBefore(ms);
    if (observed.isCurrent && observed.revision < revision) {
      program.fail("state", `${what} is current at revision ${observed.revision}, without ${revision}`);
    }
  };
  observed.subscribe(() => {
    if (!observed.isCurrent) return void (staleMs ??= stage.nowMs);
    if (staleMs === undefined) return;
    stage.coverage.count("observers that became current again");
    check(staleMs);
    staleMs = undefined;
  });
  stage.onFaultEnd.push(() => check(stage.nowMs - SILENCE_MS));
}

/** A copy of `DATA` that the RPC Observe keeps, by the loop of docs/browsers.md. */
class LiveCopy {
  readonly entries = new Map<string, string>();
  readonly #program: Program;
  readonly #what: string;
  #position = "";
  #revision = 0;
  #call: AbortController | undefined;
  #isEnded = false;

  constructor(program: Program, what: string) {
    this.#program = program;
    this.#what = what;
  }

  async follow(): Promise<void> {
    const program = this.#program;
    const { stage, process: { time }, random } = program;
    while (!this.#isEnded && !program.isClosing) {
      const call = this.#call = new AbortController();
      const floor = stage.revisionBefore(stage.nowMs);
      const awaitMessage = () => time.after(OBSERVE_SILENCE_MS, () => call.abort());
      const request = { prefix: utf8(DATA), position: this.#position };
      let timer = awaitMessage();
      try {
        for await (const update of program.etcd.stream(KeelsonWatch.observe, request, { signal: call.signal })) {
          timer.cancel();
          timer = awaitMessage();
          this.#apply(update, floor);
        }
        program.fail("state", `${this.#what} ends with success`);
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        program.tell(`${this.#what} is interrupted: ${error.message}`);
      }
      timer.cancel();
      await program.sleep(random.between(100, 3000));
    }
  }

  end(): void {
    this.#isEnded = true;
    this.#call?.abort();
  }

  /** `floor` was acknowledged before the call began, so its state must include that revision. */
  #apply({ reset, entries, events, position, synced, revision }: ObserveResponse, floor: number): void {
    const program = this.#program;
    if (reset) {
      this.entries.clear();
      this.#revision = Math.max(this.#revision, floor);
      program.stage.coverage.count(`Observe: ${this.#position === "" ? "first states" : "resets"}`);
    }
    for (const { key, value } of entries) this.entries.set(utf8Text(key), utf8Text(value));
    for (const { type, kv } of events) {
      if (type === EVENT_DELETE) this.entries.delete(utf8Text(kv!.key));
      else this.entries.set(utf8Text(kv!.key), utf8Text(kv!.value));
    }
    this.#position = position;
    if (!synced) return;
    if (revision < this.#revision) {
      program.fail("state", `${this.#what} is synced at revision ${revision}, without ${this.#revision}`);
    }
    this.#revision = Number(revision);
    if (reset || program.random.chance(0.2)) void this.#compare([...this.entries], this.#revision);
  }

  async #compare(seen: [string, string][], revision: number): Promise<void> {
    const program = this.#program;
    // The revision may be compacted, or the cluster unreachable.
    const stored = await program.etcd.list(DATA, { revision }).catch(() => undefined);
    if (stored === undefined) return;
    program.stage.coverage.count("Observe: states that were compared");
    const store = new Map(stored.map((entry) => [entry.key, entry.text()]));
    const difference = compare(`at revision ${revision}, ${this.#what}`, seen, store);
    if (difference) program.fail("state", difference);
  }
}

async function write(program: Program, what: string, make: (key: string, options: CallOptions) => Promise<unknown>) {
  const key = `writes/${program.nextId()}`;
  const record: Write = { key, applied: "maybe" };
  program.stage.writes.push(record);
  const error = await program.call(`${what} ${key}`, "request", (options) => make(key, options));
  if (!(error instanceof EtcdError)) return void Object.assign(record, { applied: "yes", told: "success" });
  Object.assign(record, { applied: error.applied, told: error.message });
}

/** Keeps a handle for a while. */
async function keep(program: Program, handle: { key: string; lost?: AbortSignal }, release: () => Promise<void>) {
  program.held.add(handle);
  await program.lifetime();
  if (handle.lost?.aborted && program.stage.isCalm && !program.isClosing) {
    program.fail("independence", `${handle.key} is lost without a fault: ${handle.lost.reason}`);
  }
  const error = await program.call(`release ${handle.key}`, "handle", release);
  if (error && program.isClosing && program.stage.isCalm) program.fail("close", `a release fails: ${error.message}`);
  program.held.delete(handle);
}

async function hold(program: Program, name: string, held: Held | EtcdError | undefined) {
  if (held === undefined || held instanceof EtcdError) return;
  const { holders } = program.stage;
  if (!held.lost.aborted) {
    if (holders.get(name)?.aborted === false) program.fail("state", `${name} has two holders`);
    holders.set(name, held.lost);
  }
  await keep(program, held, () => held.release());
}

const ttlOf = ({ random }: Program): number => random.pick([5, 60]);
const nameOf = ({ random }: Program): string => `own/lock${random.below(6)}`;

const ACTIONS: Readonly<Record<string, Action>> = {
  get: (program) => program.call("get", "request", (options) => program.etcd.get(`${DATA}0`, options)),
  put: (program) => write(program, "put", (key, options) => program.etcd.put(key, "x", options)),
  txn: (program) =>
    write(program, "txn", (key, options) =>
      program.etcd.txn().do(async (t) => {
        await program.sleep(program.random.exponential(50));
        t.put(key, "x");
      }).commit(options)),
  update: (program) =>
    write(program, "update", (key, options) =>
      program.etcd.update(key, async () => {
        await program.sleep(program.random.exponential(50));
        return "x";
      }, options)),

  queuedUpdates: (program) =>
    Promise.all(Array.from(
      { length: 6 },
      () => program.call("update", "request", (options) => program.etcd.update(program.name, () => "x", options)),
    )),

  async view(program) {
    const validate = (value: unknown) => program.sleep(program.random.exponential(50)).then(() => ({ value }));
    const viewOf = (prefix: string) => program.etcd.view(prefix, { "~standard": { validate } });
    await write(program, "view.update", (key, options) => viewOf("").update(key, () => "x", options));
    if (program.isClosing) return;
    await program.call("view.list", "request", (options) => viewOf(`${DATA}0`).list(options));
    if (program.isClosing) return;
    const observed = await program.call("view.observe", "handle", () => viewOf(DATA).observe());
    if (observed instanceof EtcdError) return;
    let isEnded = false;
    void program.loop(`the view ${program.nextId()}`, async () => {
      for await (const _ of observed);
    }, () => isEnded);
    await program.lifetime();
    isEnded = true;
    observed.close();
  },

  async lease(program) {
    const { etcd } = program;
    const key = `own/${program.nextId()}`;
    const lease = await program.call("lease", "request", (options) => etcd.lease(ttlOf(program), options));
    if (lease instanceof EtcdError) return;
    await program.call(`put ${key}`, "request", (options) => etcd.put(key, "x", { ...options, lease }));
    const locks = Array.from({ length: program.random.below(3) }, async () => {
      const name = nameOf(program);
      const lock = await program.call(
        `lock ${name}`,
        "wait",
        (options) =>
          etcd[program.random.pick(["lock", "tryLock"] as const)](name, { ...options, lease }).catch((error) => {
            if (!lease.lost.aborted) throw error;
            return undefined;
          }),
      );
      await hold(program, name, lock && !(lock instanceof EtcdError) ? lock : undefined);
    });
    program.held.add({ key, lost: lease.lost });
    await Promise.all(locks);
    await keep(program, { key, lost: lease.lost }, () => lease.revoke());
  },

  async lock(program) {
    const name = nameOf(program);
    const { etcd } = program;
    const ttl = ttlOf(program);
    const lock = program.random.pick([
      (options: CallOptions) => etcd.lock(name, { ...options, ttl }),
      (options: CallOptions) => etcd.tryLock(name, { ...options, ttl }),
      (options: CallOptions) => etcd.election(name).campaign(program.name, { ...options, ttl }),
    ]);
    await hold(program, name, await program.call(`lock ${name}`, "wait", lock));
  },

  async register(program) {
    const key = `own/${program.nextId()}`;
    const ttl = ttlOf(program);
    const registration = await program.call(
      `register ${key}`,
      "request",
      (options) => program.etcd.register(key, "first", { ...options, ttl }),
    );
    if (registration instanceof EtcdError) return;
    let value = "first";
    let isReleased = false;
    void program.sleep(program.random.exponential(3000)).then(async () => {
      if (isReleased || program.isClosing) return;
      const put = (options: CallOptions) =>
        registration.put("second", options).catch((error) => isReleased ? undefined : Promise.reject(error));
      if (!await program.call(`put ${key}`, "wait", put)) value = "second";
    });
    const check = (store: ReadonlyMap<string, string>) =>
      store.get(key) !== value && `the registration ${key} ends as ${store.get(key)}`;
    program.lastChecks.add(check);
    await keep(program, registration, () => (isReleased = program.lastChecks.delete(check), registration.release()));
  },

  async observe(program) {
    const { mark, keys } = marked(program);
    const what = `the observer ${mark}`;
    const observed = await program.call(`observe ${mark}`, "handle", () => program.etcd.observe(keys));
    if (observed instanceof EtcdError) return;
    let seen: [string, string][] = [];
    let isEnded = false;
    const check = (store: ReadonlyMap<string, string>) =>
      observed.isCurrent ? compare(what, seen, store) : `${what} does not become current`;
    program.lastChecks.add(check);
    checkIsCurrent(program, what, observed);
    void program.sleep(200).then(() => program.begun.add(mark));
    void program.loop(what, async () => {
      for await (const now of observed) seen = [...now].map(([key, entry]) => [key, entry.text()]);
    }, () => isEnded);
    await program.lifetime();
    isEnded = program.lastChecks.delete(check);
    observed.close();
  },

  async callObserve(program) {
    const what = `the call of Observe ${program.nextId()}`;
    const copy = new LiveCopy(program, what);
    const check = (store: ReadonlyMap<string, string>) => compare(what, copy.entries, store);
    program.lastChecks.add(check);
    void program.lifetime().then(() => (program.lastChecks.delete(check), copy.end()));
    await copy.follow();
  },

  async watch(program) {
    const { mark, keys } = marked(program);
    const what = `the watch ${mark}`;
    const entries = await program.call("list", "request", (options) => program.etcd.list(keys, options));
    if (entries instanceof EtcdError) return;
    // Some begin with the whole history, which may have been compacted.
    let last = program.random.pick([0, entries.revision]);
    let isEnded = false;
    let seen = new Map(last === 0 ? [] : entries.map((entry) => [entry.key, entry.text()]));
    const watch = program.etcd.watch(keys, { fromRevision: last + 1, waitsForReady: true });
    const check = (store: ReadonlyMap<string, string>) => compare(what, seen, store);
    program.lastChecks.add(check);
    void watch.begun.then(() => program.sleep(200)).then(() => program.begun.add(mark), () => {});
    const follow = async () => {
      for await (const event of watch) {
        if (event.type !== "reset" && event.revision < last) program.fail("state", `${what} goes back in time`);
        last = event.revision;
        program.stage.coverage.count(`watch event: ${event.type}`);
        if (event.type === "put") seen.set(event.entry.key, event.entry.text());
        else if (event.type === "delete") seen.delete(event.key);
        else seen = new Map(event.entries.map((entry) => [entry.key, entry.text()]));
      }
    };
    const excuse = async (error: unknown) => {
      if (!program.lacksToken(error) || await watch.begun.then(() => true, () => false)) throw error;
      program.lastChecks.delete(check);
      isEnded = true;
    };
    void program.loop(what, () => follow().catch(excuse), () => isEnded);
    await program.lifetime();
    program.lastChecks.delete(check);
    isEnded = true;
    await watch.return();
  },

  followLeader(program) {
    let isEnded = false;
    let hasBegun = false;
    void program.lifetime().then(() => isEnded = true);
    return program.loop(`the election's observer ${program.nextId()}`, async () => {
      const leaders = program.etcd.election(nameOf(program)).observe({ waitsForReady: true, hasVacancies: true });
      try {
        for await (const _ of leaders) {
          hasBegun = true;
          if (isEnded) break;
        }
      } catch (error) {
        if (hasBegun || !program.lacksToken(error)) throw error;
        isEnded = true;
      }
    }, () => isEnded);
  },
};

export function begin(program: Program, name: string): void {
  if (!program.isClosing) ACTIONS[name](program).catch((error) => program.fail("crash", error.stack));
}

/** Begins actions, of a random half of all kinds, until `isOver`. */
export async function act(program: Program, isOver: () => boolean): Promise<void> {
  const { random } = program;
  const pauseMs = random.pick([150, 600]);
  const actions = ["put", ...Object.keys(ACTIONS).filter(() => random.chance(0.6))];
  for (let count = 1; !isOver(); count++) {
    begin(program, random.pick(actions));
    await program.sleep(random.exponential(count < 5 ? 10 : pauseMs + 25 * count));
  }
}
