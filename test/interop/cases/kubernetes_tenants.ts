import { deepStrictEqual, equal, match, ok } from "node:assert";
import { delay, until } from "../../harness/until.ts";
import type { Case } from "../context.ts";
import { ApiServer, type Resource, SLOW } from "../kubernetes/api_server.ts";
import { API_SERVER } from "../kubernetes/install.ts";
import { startDatastore } from "../tenants/datastore.ts";

const CONFIG_MAPS = "/api/v1/namespaces/default/configmaps";
const QUOTA = 2_000_000;
const LARGE_SIZE = 100_000;
/** How far into the past the tenant is rolled back. */
const AGE_MS = 5_000;
const LONG_AGE_MS = 600_000;
/**
 * There are no writes for this long before and after the target time, because a member knows a revision's time only
 * approximately.
 */
const CALM_MS = 3_000;

export const kubernetesTenants: Case = {
  name: "kubernetes_tenants",
  about: "of two API servers with --etcd-prefix, one hits its quota and is rolled back while the other notices nothing",
  release: "needs the API server of Kubernetes",
  needs: [API_SERVER],
  async run(context) {
    const { url, root, addTenant } = await startDatastore(context);
    await root.keelson("namespace", "create", "tenants", "--prefix", "/", "--each", "--bytes", String(QUOTA));
    const [acme, other] = await Promise.all(["acme", "other"].map(async (schema) => {
      const flags = ["--etcd-prefix", `/${schema}`, "--etcd-compaction-interval", "0"];
      const api = await ApiServer.start(context, url, (await addTenant(schema)).files, flags);
      await until(async () => await create(api, "kept", "old") === 201, "the default namespace exists", SLOW);
      return api;
    })) as [ApiServer, ApiServer];
    const neighbor = await keepBusy(other);

    for (const name of ["changed", "deleted"]) equal(await create(acme, name, "old"), 201);
    const before = await list(acme);
    const cache = follow(acme, before);
    await delay(CALM_MS);
    const time = new Date();
    await delay(CALM_MS);

    equal((await acme.call("PATCH", `${CONFIG_MAPS}/changed`, { data: { value: "new" } })).code, 200);
    equal((await acme.call("DELETE", `${CONFIG_MAPS}/deleted`)).code, 200);
    const largeCount = await fill(acme);
    ok((await root.namespace("tenants")).children!.every(({ usage }) => usage.bytes <= QUOTA), "a quota is exceeded");
    equal(await root.etcdctl("alarm", "list"), "");
    equal(await create(other, "large", "x".repeat(LARGE_SIZE)), 201);
    await delay(Math.max(0, time.getTime() + (context.settings.isLong ? LONG_AGE_MS : AGE_MS) - Date.now()));

    const rollback = ["rollback", "--prefix", "/acme/", "--to-time", time.toISOString()];
    await root.keelson(...rollback, "--yes");
    const expected = contents(before.items!);
    // The watch cache serves even a consistent list, as soon as it has the first event of the rollback's revision.
    await until(
      async () =>
        [(await list(acme)).items!, (await list(acme, "?resourceVersion=0")).items!, [...cache.objects.values()]]
          .every((items) => contents(items).join() === expected.join()),
      "the API server's lists, and a watcher, have the old objects",
      SLOW,
    );
    await cache.stop();
    equal(await create(acme, "after", "x".repeat(LARGE_SIZE)), 201);
    equal((await acme.call("PATCH", `${CONFIG_MAPS}/deleted`, { data: { value: "again" } })).code, 200);
    equal((await other.call("GET", `${CONFIG_MAPS}/large`)).code, 200);
    const writes = await neighbor.stop();

    // What an API server with the root role would do every five minutes: it ends every tenant's history.
    await root.etcdctl("compaction", (await list(other)).metadata!.resourceVersion!);
    await root.refused("keelson", [...rollback, "--dry-run"], /compacted/);
    return `full after ${largeCount} large objects; the other tenant made and watched ${writes} writes`;
  },
};

interface ConfigMap extends Resource {
  readonly metadata?: Resource["metadata"] & { readonly uid?: string };
  readonly data?: { readonly value: string };
}

function configMap(name: string, value: string): ConfigMap {
  return { metadata: { name }, data: { value } };
}

async function create(api: ApiServer, name: string, value: string): Promise<number> {
  return (await api.call("POST", CONFIG_MAPS, configMap(name, value))).code;
}

async function list(api: ApiServer, query = ""): Promise<Resource> {
  const { code, body } = await api.call("GET", CONFIG_MAPS + query);
  equal(code, 200, `a list failed: ${body.message}`);
  return body;
}

function contents(items: readonly ConfigMap[]): string[] {
  return items.map(({ metadata, data }) => `${metadata!.name} ${metadata!.uid} ${data!.value.slice(0, 20)}`).sort();
}

/** Creates large objects until the quota refuses one. Returns how many fitted. */
async function fill(api: ApiServer): Promise<number> {
  for (let count = 0; count <= QUOTA / LARGE_SIZE; count++) {
    const { code, body } = await api.call("POST", CONFIG_MAPS, configMap(`large-${count}`, "x".repeat(LARGE_SIZE)));
    if (code === 201) continue;
    equal(code, 500);
    match(body.message!, /namespace quota exceeded.*\/acme\//);
    return count;
  }
  throw new Error("the quota has refused nothing");
}

/** Keeps a copy of the list current with a single watch, as an informer does. `stop` throws if that watch broke. */
function follow(api: ApiServer, { items, metadata }: Resource) {
  const objects = new Map<string, ConfigMap>(items!.map((item) => [item.metadata!.name!, item]));
  const values: string[] = [];
  const abort = new AbortController();
  const failure = (async () => {
    // Bookmarks keep an idle watch from the timeout of `fetch`.
    const query = { resourceVersion: metadata!.resourceVersion!, allowWatchBookmarks: "true" };
    for await (const { type, object } of api.watch(CONFIG_MAPS, query, abort.signal)) {
      if (type === "ERROR") return `the watch failed: ${object.message}`;
      if (type === "BOOKMARK") continue;
      const name = object.metadata!.name!;
      if (type === "DELETED") objects.delete(name);
      else objects.set(name, object);
      if (name === "kept") values.push((object as ConfigMap).data!.value);
    }
    return "the watch ended";
  })().catch((error) => abort.signal.aborted ? undefined : String(error));
  const stop = async () => {
    abort.abort();
    equal(await failure, undefined);
  };
  return { objects, values, stop };
}

const WRITE_INTERVAL_MS = 100;

/** Counts upwards in one object. `stop` throws unless every write succeeded and was watched once, in order. */
async function keepBusy(api: ApiServer) {
  const watcher = follow(api, await list(api));
  const written: string[] = [];
  let isStopped = false;
  const failure = (async () => {
    for (; !isStopped; await delay(WRITE_INTERVAL_MS)) {
      const value = String(written.length);
      const { code, body } = await api.call("PATCH", `${CONFIG_MAPS}/kept`, { data: { value } });
      if (code !== 200) return `a write of the other tenant failed: ${body.message}`;
      written.push(value);
    }
    return undefined;
  })().catch(String);
  return {
    async stop(): Promise<number> {
      isStopped = true;
      equal(await failure, undefined);
      await until(() => watcher.values.length >= written.length, "the other tenant has watched its writes", SLOW);
      await watcher.stop();
      deepStrictEqual(watcher.values, written);
      return written.length;
    },
  };
}
