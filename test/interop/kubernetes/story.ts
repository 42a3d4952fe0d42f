/** A sequence of requests to an API server, and its responses without the parts that vary between runs. */
import { until } from "../../harness/until.ts";
import { type Answer, type ApiServer, type Resource, SLOW } from "./api_server.ts";

const DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const COUNT = 25;
const PAGE = 10;
const LARGE_COUNT = 40;
const LARGE_SIZE = 200_000;
const WATCH_TIMEOUT_MS = 60_000;

/** The API path of a group's widgets. */
export function widgetsPath(group: string): string {
  return `/apis/${group}.example.com/v1/namespaces/default/widgets`;
}

export function widget(group: string, name: string, count: unknown, labels: Record<string, string> = {}): Resource {
  return { apiVersion: `${group}.example.com/v1`, kind: "Widget", metadata: { name, labels }, spec: { count } };
}

/** Defines the widgets of a group, and waits until they can be made. */
export async function define(api: ApiServer, group: string): Promise<void> {
  const domain = `${group}.example.com`;
  const spec = { type: "object", properties: { count: { type: "integer" } } };
  const schema = { openAPIV3Schema: { type: "object", properties: { spec } } };
  const { code, body } = await api.call("POST", DEFINITIONS, {
    metadata: { name: `widgets.${domain}` },
    spec: {
      group: domain,
      scope: "Namespaced",
      names: { plural: "widgets", singular: "widget", kind: "Widget" },
      versions: [{ name: "v1", served: true, storage: true, schema }],
    },
  });
  if (code !== 201) throw new Error(`the definition of widgets: ${JSON.stringify(body)}`);
  await until(
    async () => (await api.call("GET", widgetsPath(group))).code === 200,
    `widgets of ${group} are served`,
    SLOW,
  );
}

/** Pages, watches, conflicts and deletions of a collection. */
export async function tellStory(api: ApiServer, group: string): Promise<string[]> {
  const told: string[] = [];
  const path = widgetsPath(group);
  const ask = async (method: string, query: string, body?: unknown): Promise<Resource> => {
    const answer = await api.call(method, path + query, body);
    told.push(`${group}: ${method} ${withoutNumbers(query)} ${describe(answer)}`);
    return answer.body;
  };
  await define(api, group);
  const first = await ask("POST", "", widget(group, "w00", 0, { half: "even" }));
  for (let i = 1; i < COUNT; i++) {
    const half = i % 2 === 0 ? "even" : "odd";
    await api.call("POST", path, widget(group, `w${String(i).padStart(2, "0")}`, i, { half }));
  }
  await ask("POST", "", widget(group, "w00", 0));
  await ask("POST", "", widget(group, "x", "many"));

  // Changes between two pages must not appear in the later pages.
  let page = await ask("GET", `?limit=${PAGE}`);
  await ask("POST", "", widget(group, "w20-late", 0));
  await ask("DELETE", "/w21");
  const { resourceVersion } = page.metadata!;
  while (page.metadata!.continue) page = await ask("GET", `?limit=${PAGE}&continue=${page.metadata!.continue}`);
  await ask("GET", `?resourceVersionMatch=Exact&resourceVersion=${resourceVersion}`);
  await ask("GET", "?labelSelector=half%3Dodd");

  const stale = await ask("GET", "/w03");
  await ask("PUT", "/w03", { ...stale, spec: { count: 33 } });
  await ask("PUT", "/w03", { ...stale, spec: { count: 34 } });
  await ask("PATCH", "/w04", { spec: { count: 44 } });
  await ask("PATCH", "/w04", { metadata: { resourceVersion: stale.metadata!.resourceVersion }, spec: { count: 45 } });
  await ask("DELETE", "/w05", { preconditions: { uid: "another" } });
  await ask("DELETE", "?labelSelector=half%3Dodd");
  await ask("GET", "");

  // A cache learns of a revision without events of its own only from the storage's progress notifications.
  const { body: elsewhere } = await api.call("PATCH", `${DEFINITIONS}/widgets.${group}.example.com`, {
    metadata: { labels: { touched: "yes" } },
  });
  await until(async () => {
    await api.call("GET", path);
    const { body: cached } = await api.call("GET", `${path}?resourceVersion=0`);
    return Number(cached.metadata!.resourceVersion) >= Number(elsewhere.metadata!.resourceVersion);
  }, "the cache is at the storage's revision");

  // The watches below read all changes since the first revision, and the current state. This widget is the last change.
  await ask("POST", "", widget(group, "z", 0));
  const since = { resourceVersion: first.metadata!.resourceVersion! };
  const initial = { sendInitialEvents: "true", resourceVersionMatch: "NotOlderThan", allowWatchBookmarks: "true" };
  for (const query of [since, initial]) {
    const events: string[] = [];
    for await (const { type, object } of api.watch(path, query, AbortSignal.timeout(WATCH_TIMEOUT_MS))) {
      events.push([type, object.metadata?.name, object.spec?.["count"]].join());
      if (query === since ? object.metadata?.name === "z" : type === "BOOKMARK") break;
    }
    told.push(`${group}: watch ${Object.keys(query)} ${events.join(" ")}`);
  }
  return told;
}

/** A collection of several megabytes, which RangeStream sends in several chunks: as a list, and as a watch's initial events. */
export async function listLarge(...servers: ApiServer[]): Promise<string[]> {
  const path = "/api/v1/namespaces/default/configmaps";
  const textOf = (name: string): string => name.repeat(LARGE_SIZE / name.length);
  const names = Array.from({ length: LARGE_COUNT }, (_, i) => `large${String(i).padStart(3, "0")}`);
  for (const name of names) await servers[0]!.call("POST", path, { metadata: { name }, data: { value: textOf(name) } });
  const told: string[] = [];
  const tell = (how: string, items: readonly Resource[]): void => {
    const intact = items.filter(({ metadata, data }) => data?.value === textOf(metadata!.name!));
    if (intact.length !== LARGE_COUNT) throw new Error(`${how}: ${intact.length} of ${LARGE_COUNT} large objects`);
    told.push(`${how} ${items.map(({ metadata }) => metadata!.name).sort()}`);
  };
  for (const api of servers) {
    tell("list", (await api.call("GET", path)).body.items!);
    const items: Resource[] = [];
    const query = { sendInitialEvents: "true", resourceVersionMatch: "NotOlderThan", allowWatchBookmarks: "true" };
    for await (const { type, object } of api.watch(path, query, AbortSignal.timeout(WATCH_TIMEOUT_MS))) {
      if (type !== "ADDED") break;
      items.push(object);
    }
    tell("watch", items);
  }
  return told;
}

/** Begins to read at a revision. The returned function continues after that revision has been compacted. */
export async function beginToRead(api: ApiServer, group: string): Promise<() => Promise<string[]>> {
  const path = widgetsPath(group);
  const { body: { metadata } } = await api.call("GET", `${path}?limit=3`);
  // This creates a revision that is newer than the page.
  await api.call("PATCH", `${path}/w02`, { spec: { count: 22 } });
  const version = metadata!.resourceVersion!;
  return async () => {
    // The storage has been down meanwhile.
    await until(
      async () => (await api.call("GET", `${path}?limit=1`)).code === 200,
      "the API server reads again",
      SLOW,
    );
    const expired = await api.call("GET", `${path}?limit=3&continue=${metadata!.continue}`);
    const rest = await api.call("GET", `${path}?continue=${expired.body.metadata?.continue}`);
    const exact = await api.call("GET", `${path}?resourceVersionMatch=Exact&resourceVersion=${version}`);
    const told = [expired, rest, exact].map((answer) => `${group}: compacted ${describe(answer)}`);
    const watched = { resourceVersion: version, timeoutSeconds: "30" };
    for await (const { type, object } of api.watch(path, watched, AbortSignal.timeout(WATCH_TIMEOUT_MS))) {
      told.push(`${group}: compacted ${type} ${object.reason} ${object.message}`);
    }
    return told;
  };
}

function describe({ code, body }: Answer): string {
  const { kind, metadata, spec, items, reason, message } = body;
  const list = items?.map((item) => `${item.metadata!.name}=${item.spec?.["count"]}`).join(" ");
  const left = metadata?.remainingItemCount === undefined ? "" : `and ${metadata.remainingItemCount} more`;
  return [code, kind, metadata?.name, spec?.["count"], reason, withoutNumbers(message ?? ""), list, left]
    .filter((part) => part !== undefined && part !== "").join(" ");
}

/** Removes revisions, tokens and IDs, which differ between runs. */
function withoutNumbers(text: string): string {
  return text.replace(/continue=[\w-]+/, "continue").replace(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, "U")
    .replace(/\b\d+\b/g, "N");
}
