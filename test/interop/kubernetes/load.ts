/** Clients that work while the storage is compacted and killed, and check that no response is wrong. */
import { delay, until } from "../../harness/until.ts";
import type { Server } from "../process.ts";
import { type ApiServer, type Resource, SLOW } from "./api_server.ts";
import { define, widget, widgetsPath } from "./story.ts";

const GROUP = "load";
const PATH = widgetsPath(GROUP);
const NAMES = Array.from({ length: 24 }, (_, i) => `w${String(i).padStart(2, "0")}`);
/** They make an object large enough to leave the storage's memory. */
const LABELS = Object.fromEntries(Array.from({ length: 16 }, (_, i) => [`label-${i}`, "x".repeat(60)]));
/** How often the storage is compacted before it is killed, and again after it. */
const COMPACTIONS = 3;
const PAGE = 4;
/** With this pause, the revision of a list is compacted before all its pages have been read. */
const BETWEEN_PAGES_MS = 150;
const BETWEEN_TRIES_MS = 50;
const CONFLICT = 409;
const EXPIRED = 410;

/**
 * Clients of each API server write, page through lists and watch. Returns what they did, and throws if one got an
 * impossible response.
 */
export async function underLoad(storage: Server, servers: readonly ApiServer[]): Promise<string> {
  await define(servers[0]!, GROUP);
  for (const name of NAMES) await servers[0]!.call("POST", PATH, widget(GROUP, name, 0, LABELS));
  const [writing, following] = [new AbortController(), new AbortController()];
  const writers = servers.map((server) => new Writer(server));
  const pagers = servers.map((server) => new Pager(server));
  const informers = servers.map((server) => new Informer(server));
  const work = Promise.all([...writers, ...pagers].map((client) => client.run(writing.signal)));
  const watches = Promise.all(informers.map((informer) => informer.run(following.signal)));
  // The first client that finds a fault ends the load.
  const orFailure = <T>(wait: Promise<T>) => Promise.race([wait, Promise.all([work, watches]).then(() => wait)]);
  try {
    await orFailure(compactions(storage));
    await storage.restart("SIGKILL");
    await orFailure(compactions(storage));
    writing.abort();
    await orFailure(work);
    const { body } = await servers[1]!.call("GET", PATH);
    const final = body.items!.map((item) => `${item.metadata!.name}=${countOf(item)}`).join();
    for (const informer of informers) await orFailure(until(() => informer.text === final, "informers know all", SLOW));
    const sum = (count: (client: Writer) => number) => writers.reduce((total, writer) => total + count(writer), 0);
    const total = body.items!.reduce((count, item) => count + countOf(item), 0);
    const [written, uncertain] = [sum(({ written }) => written), sum(({ uncertain }) => uncertain)];
    if (total < written || total > written + uncertain) {
      throw new Error(`${written} updates were acknowledged, ${uncertain} are uncertain, and ${total} are there`);
    }
    const expired = pagers.reduce((count, pager) => count + pager.expired, 0);
    return `${written} updates, ${sum(({ conflicts }) => conflicts)} conflicts, ${expired} pages compacted away`;
  } finally {
    writing.abort();
    following.abort();
    await Promise.allSettled([work, watches]);
  }
}

async function compactions(storage: Server): Promise<void> {
  const seen = new Set<string>();
  await until(
    async () => {
      const page = await (await fetch(`${storage.url}/metrics`)).text();
      seen.add(/^etcd_debugging_mvcc_compact_revision (.*)$/m.exec(page)![1]!);
      return seen.size > COMPACTIONS;
    },
    "the API server has the storage compacted",
    SLOW,
  );
}

function countOf({ spec }: Resource): number {
  return Number(spec?.["count"]);
}

/** Increments each widget in turn as controllers do: it updates what it has read, and retries after a conflict. */
class Writer {
  readonly #api: ApiServer;
  written = 0;
  conflicts = 0;
  /** The number of writes whose outcome is unknown. */
  uncertain = 0;

  constructor(api: ApiServer) {
    this.#api = api;
  }

  async run(signal: AbortSignal): Promise<void> {
    for (let i = 0; !signal.aborted; i++) {
      const path = `${PATH}/${NAMES[i % NAMES.length]}`;
      const { code: found, body } = await this.#api.call("GET", path);
      if (found !== 200) {
        await delay(BETWEEN_TRIES_MS);
        continue;
      }
      const { code } = await this.#api.call("PUT", path, { ...body, spec: { count: countOf(body) + 1 } });
      if (code === 200) this.written++;
      else if (code === CONFLICT) this.conflicts++;
      else this.uncertain++;
    }
  }
}

/** Reads a list page by page. If the list's revision has been compacted, it continues at the current revision. */
class Pager {
  readonly #api: ApiServer;
  expired = 0;

  constructor(api: ApiServer) {
    this.#api = api;
  }

  async run(signal: AbortSignal): Promise<void> {
    let names: string[] = [];
    let token = "";
    while (!signal.aborted) {
      const { code, body } = await this.#api.call("GET", `${PATH}?limit=${PAGE}&continue=${token}`);
      await delay(BETWEEN_PAGES_MS);
      if (code === EXPIRED) {
        this.expired++;
        token = body.metadata?.continue ?? "";
        if (token === "") names = [];
      }
      if (code !== 200) continue;
      names.push(...body.items!.map(({ metadata }) => metadata!.name!));
      token = body.metadata!.continue ?? "";
      if (token !== "") continue;
      if (names.join() !== NAMES.join()) throw new Error(`the pages of a list have shown ${names.join()}`);
      names = [];
    }
  }
}

/** Keeps a copy of all widgets, by listing them and then watching from the list's revision. */
class Informer {
  readonly #api: ApiServer;
  readonly #counts = new Map<string, number>();

  constructor(api: ApiServer) {
    this.#api = api;
  }

  get text(): string {
    return NAMES.map((name) => `${name}=${this.#counts.get(name)}`).join();
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const { code, body } = await this.#api.call("GET", PATH);
      if (code === 200) {
        for (const item of body.items!) this.#take(item, (count, before) => count >= before);
        await this.#follow(body.metadata!.resourceVersion!, signal);
      }
      await delay(BETWEEN_TRIES_MS);
    }
  }

  /** Watches, and resumes after each end, until the API server reports that the revision is too old. */
  async #follow(resourceVersion: string, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const query = { resourceVersion, allowWatchBookmarks: "true" };
      for await (const { type, object } of this.#api.watch(PATH, query, signal)) {
        if (type === "ERROR") return;
        resourceVersion = object.metadata!.resourceVersion!;
        // Each update adds one, so a missed event shows as a gap.
        if (type !== "BOOKMARK") this.#take(object, (count, before) => count === before + 1);
      }
    }
  }

  #take(object: Resource, isPossible: (count: number, before: number) => boolean): void {
    const name = object.metadata!.name!;
    const [count, before] = [countOf(object), this.#counts.get(name) ?? 0];
    if (!isPossible(count, before)) {
      throw new Error(`an informer has heard that ${name} went from ${before} to ${count}`);
    }
    this.#counts.set(name, count);
  }
}
