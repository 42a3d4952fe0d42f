import { deepStrictEqual, equal, ok } from "node:assert";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf, sectionOf } from "../../docs/page.ts";
import { until } from "../../harness/until.ts";
import type { Process } from "../../processes/process.ts";
import type { Case, Context } from "../context.ts";
import { ApiServer, type IdentityFiles, type Resource, SLOW } from "../kubernetes/api_server.ts";
import { API_SERVER, CONTROLLER_MANAGER } from "../kubernetes/install.ts";
import type { Commands } from "../tenants/commands.ts";
import { startDatastore } from "../tenants/datastore.ts";
import { PROJECT_DIRECTORY } from "../tools.ts";

const SHOP = "/api/v1/namespaces/shop";
/** This namespace's name begins like the restored one. */
const NEIGHBOR = "/api/v1/namespaces/shop-test";
const WIDGETS = "/apis/example.org/v1/namespaces/shop/widgets";

/** An object for each layout of keys: with and without an API group, below `services/`, and a custom resource. */
const OBJECTS: Readonly<Record<string, object>> = {
  [`${SHOP}/configmaps`]: { data: { value: "dark" } },
  [`${SHOP}/secrets`]: { data: { value: btoa("hidden") } },
  [`${SHOP}/services`]: { spec: { ports: [{ port: 80 }] } },
  [`${SHOP}/endpoints`]: { subsets: [{ addresses: [{ ip: "192.0.2.1" }], ports: [{ port: 80 }] }] },
  "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/roles": { rules: [] },
  [WIDGETS]: { apiVersion: "example.org/v1", kind: "Widget", spec: { size: 3 } },
};

const WIDGET_DEFINITION = {
  metadata: { name: "widgets.example.org" },
  spec: {
    group: "example.org",
    scope: "Namespaced",
    names: { plural: "widgets", kind: "Widget" },
    versions: [{
      name: "v1",
      served: true,
      storage: true,
      schema: { openAPIV3Schema: { "type": "object", "x-kubernetes-preserve-unknown-fields": true } },
    }],
  },
};

export const kubernetesNamespace: Case = {
  name: "kubernetes_namespace",
  about: "the manual's recipe restores one namespace that is gone, or still Terminating, and changes no other",
  release: "needs the API server of Kubernetes",
  needs: [API_SERVER, CONTROLLER_MANAGER],
  async run(context) {
    const { url, root, addTenant } = await startDatastore(context);
    const { files } = await addTenant("registry");
    const api = await ApiServer.start(context, url, files, ["--etcd-compaction-interval", "0"]);
    const create = (path: string, body: object) =>
      until(async () => (await api.call("POST", path, body)).code === 201, `${path} accepts an object`, SLOW);
    await create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", WIDGET_DEFINITION);
    for (const name of ["shop", "shop-test"]) await create("/api/v1/namespaces", { metadata: { name } });
    for (const [path, body] of Object.entries(OBJECTS)) await create(path, { metadata: { name: "web" }, ...body });
    let controllers = startControllers(context, api, files);

    for (const isHeld of [false, true]) {
      // A finalizer without a controller keeps the namespace Terminating.
      const finalizers = isHeld ? ["example.org/hold"] : [];
      equal((await api.call("PATCH", `${WIDGETS}/web`, { metadata: { finalizers } })).code, 200);
      await create(`${NEIGHBOR}/configmaps`, { metadata: { name: "obsolete" } });
      const before = await objectsOf(api);
      equal((await api.call("DELETE", SHOP)).code, 200);
      equal((await api.call("DELETE", `${NEIGHBOR}/configmaps/obsolete`)).code, 200);
      const isDeleted = async (): Promise<boolean> => {
        const left = (await objectsOf(api)).filter((object) => object !== undefined);
        return left.length === (isHeld ? 2 : 0) && left.every((object) => object.includes("deletionTimestamp"));
      };
      await until(isDeleted, "the controller has deleted what it can", SLOW);

      if (isHeld) await controllers.stop("SIGKILL");
      await followRecipe(root);
      if (isHeld) controllers = startControllers(context, api, files);

      // Once the controller has finished a later deletion, it has also seen the restored namespace.
      await create("/api/v1/namespaces", { metadata: { name: "probe" } });
      await api.call("DELETE", "/api/v1/namespaces/probe");
      const isGone = async () => (await api.call("GET", "/api/v1/namespaces/probe")).code === 404;
      await until(isGone, "the controller runs", SLOW);
      deepStrictEqual(await objectsOf(api), before);
      equal((await api.call("GET", `${NEIGHBOR}/configmaps/obsolete`)).code, 404);
      equal((await api.call("POST", `${SHOP}/configmaps`, { metadata: { generateName: "later-" } })).code, 201);
    }
  },
};

/** Runs the commands of the manual, and reads the revision from the first one's output as an operator would. */
async function followRecipe(root: Commands): Promise<void> {
  const page = readFileSync(join(PROJECT_DIRECTORY, "docs/kube-apiserver.md"), "utf8");
  const [history, rollback] = blocksOf(sectionOf(page, "Restore one namespace").replace(/^ {3}/gm, ""), "bash")
    .map((block) => block.replace(/\\\n|'/g, "").trim().split(/\s+/).slice(1));
  const output = await root.keelson(...history);
  const revisions = output.split(/^(?=\d)/m).filter((change) => /^\+\s+deletionTimestamp:/m.test(change))
    .map((change) => Number(/\d+/.exec(change)![0]));
  ok(revisions.length > 0, `no change sets deletionTimestamp:\n${output}`);
  const revision = String(Math.max(...revisions) - 1);
  await root.keelson(...rollback.map((word) => word === "REVISION" ? revision : word), "--yes");
}

/** Returns the namespace and its objects as JSON without their versions, and undefined for each that is missing. */
function objectsOf(api: ApiServer): Promise<(string | undefined)[]> {
  const textOf = (body: Resource): string =>
    JSON.stringify({ ...body, metadata: { ...body.metadata, resourceVersion: undefined } });
  return Promise.all([SHOP, ...Object.keys(OBJECTS).map((path) => `${path}/web`)].map(async (path) => {
    const { code, body } = await api.call("GET", path);
    return code === 404 ? undefined : textOf(body);
  }));
}

function startControllers(context: Context, api: ApiServer, files: IdentityFiles): Process {
  const kubeconfig = join(context.directory, "kubeconfig");
  writeFileSync(kubeconfig, JSON.stringify(api.kubeconfig(files)));
  return context.launch("controller-manager", [
    ...[CONTROLLER_MANAGER.path, `--kubeconfig=${kubeconfig}`, "--controllers=namespace"],
    ...["--leader-elect=false", "--secure-port=0"],
  ]);
}
