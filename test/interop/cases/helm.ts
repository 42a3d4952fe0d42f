/** deploy/helm/keelson under the real Helm, API server and controller manager. Only the node is emulated (helm/worker.ts). */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { makeChart } from "../../../src/build/release/chart.ts";
import { delay, until } from "../../harness/until.ts";
import type { CommandResult } from "../../robustness/pods/pod.ts";
import { PROJECT_DIRECTORY, ROOT_USER } from "../../runner/mod.ts";
import type { Case, Context } from "../context.ts";
import { claimPath, type Node, type PodObject, serviceHost } from "../helm/kubelet.ts";
import { entryPoint, IMAGE_USER, makeVolume, placeFile } from "../helm/pods.ts";
import { CHART, CORE, HELM, NAME, NAMESPACE, Release, STATEFUL_SET } from "../helm/release.ts";
import { Worker } from "../helm/worker.ts";
import { SLOW } from "../kubernetes/api_server.ts";
import { API_SERVER, CONTROLLER_MANAGER } from "../kubernetes/install.ts";
import { etcdCommand } from "../process.ts";
import { ETCD_TOOLS, programPath } from "../tools.ts";

const NIGHTLY = "needs Helm and the API server of Kubernetes";
const POD_NEEDS = [HELM, API_SERVER, CONTROLLER_MANAGER, ROOT_USER];
const MONITORING = "monitoring.coreos.com";
const WRITE_PAUSE_MS = 500;
/** Longer than the hook waits for a cluster without a quorum. */
const HELD_MS = 20_000;

const EVERY_OPTION = {
  size: 5,
  image: { repository: "example.com/keelson", tag: "1", pullSecrets: ["pull"] },
  extraNames: ["db.example.com", "192.0.2.7"],
  auth: { passwordsSecret: "passwords", users: [{ name: "ann", "password-file": "ann" }] },
  persistence: { storageClass: "fast" },
  backup: { url: "s3://bucket/a b", credentialsSecret: "s3", keySecret: "key", restoreIfEmpty: true },
  service: { type: "LoadBalancer", annotations: { a: "b" } },
  monitoring: { serviceMonitor: true, alerts: true, labels: { release: "prometheus" } },
  antiAffinity: "preferred",
  nodeSelector: { disk: "ssd" },
  tolerations: [{ key: "db", operator: "Exists" }],
  priorityClassName: "high",
  serviceAccountName: "backup",
  podAnnotations: { a: "b" },
  podLabels: { c: "d" },
  extraArgs: ["--auto-compaction-retention=1h"],
  extraEnv: [{ name: "AWS_REGION", value: "eu-west-1" }],
  commonLabels: { team: "a" },
  publishCa: true,
  affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, preference: {} }] } },
  topologySpreadConstraints: [{ topologyKey: "rack", maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" }],
  extraVolumes: [{ name: "ca", configMap: { name: "private-ca" } }],
  extraVolumeMounts: [{ name: "ca", mountPath: "/etc/private-ca" }],
};

interface Rendered {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels: Readonly<Record<string, string>> };
  readonly spec: { readonly template: PodObject & { readonly spec: Readonly<Record<string, unknown>> } };
}

async function statefulSetOf(release: Release, values: object, chart = CHART, ...flags: string[]): Promise<Rendered> {
  return (await release.render<Rendered>(values, chart, ...flags)).find(({ kind }) => kind === "StatefulSet")!;
}

async function expectValuesToApply(release: Release): Promise<void> {
  for (const { kind, metadata } of await release.render<Rendered>(EVERY_OPTION)) {
    strictEqual(metadata.labels.team, "a", `the common label of the ${kind}`);
  }
  const { metadata, spec } = (await statefulSetOf(release, EVERY_OPTION)).spec.template;
  strictEqual(metadata.labels.team, "a");
  deepStrictEqual(Object.keys(spec.affinity!), ["nodeAffinity", "podAntiAffinity"]);
  deepStrictEqual(spec.topologySpreadConstraints, EVERY_OPTION.topologySpreadConstraints);
  deepStrictEqual(spec.volumes.at(-1), EVERY_OPTION.extraVolumes[0]);
  deepStrictEqual(spec.containers[0].volumeMounts.at(-1), EVERY_OPTION.extraVolumeMounts[0]);
  strictEqual((await statefulSetOf(release, { nameOverride: "etcd" })).metadata.name, "db-etcd");

  const digest = `sha256:${"a".repeat(64)}`, global = { imageRegistry: "mirror:5000" };
  const images: [values: object, image: string][] = [
    [{ image: { registry: "r.example", tag: "1", digest } }, `r.example/keelson:1@${digest}`],
    [{ image: { registry: "r.example", repository: "db/keelson", tag: "1" }, global }, "mirror:5000/db/keelson:1"],
    [{ image: { repository: "own.example/keelson", tag: "1" }, global }, "own.example/keelson:1"],
  ];
  for (const [values, image] of images) {
    strictEqual((await statefulSetOf(release, values)).spec.template.spec.containers[0].image, image);
  }
}

/** A parent chart whose values.yaml sets the IDs to null, as users of OpenShift do. */
async function expectNoIdsAsSubchart({ directory }: Context, release: Release): Promise<void> {
  const parent = join(directory, "parent");
  cpSync(CHART, join(parent, "charts/keelson"), { recursive: true, dereference: true });
  writeFileSync(join(parent, "Chart.yaml"), "{ apiVersion: v2, name: parent, version: 1.0.0 }");
  const podSecurityContext = { runAsUser: null, runAsGroup: null, fsGroup: null };
  writeFileSync(join(parent, "values.yaml"), JSON.stringify({ keelson: { podSecurityContext } }));
  for (const flag of ["--api-versions=security.openshift.io/v1", "--set=keelson.openShift=true"]) {
    const { securityContext } = (await statefulSetOf(release, {}, parent, flag)).spec.template.spec;
    deepStrictEqual(Object.keys(securityContext), ["fsGroupChangePolicy", "runAsNonRoot", "seccompProfile"]);
  }
}

export const helmChart: Case = {
  name: "helm_chart",
  about: "helm lint and the API server accept the chart; bad values are refused; the Secret is never replaced",
  nightly: NIGHTLY,
  needs: [HELM, API_SERVER],
  async run(context) {
    const release = await Release.prepare(context);
    const lint = await release.helm("lint", "--strict", CHART);
    strictEqual(lint.code, 0, lint.stdout + lint.stderr);
    const packed = await makeChart(context.directory, "0", new Date(0)),
      stable = { ...EVERY_OPTION, existingSecret: "s" };
    deepStrictEqual(await release.render(stable, packed), await release.render(stable));
    await release.expectRefusal({ size: 2 }, /size/);
    await release.expectRefusal({ replicaCount: 3 }, /replicaCount/);
    await release.expectRefusal({ replicas: 1 }, /must not be less than size/);
    await release.expectRefusal({ backup: { restoreIfEmpty: true } }, /need backup.url/);
    await release.expectRefusal({ auth: { users: EVERY_OPTION.auth.users } }, /needs auth.passwordsSecret/);
    await release.expectRefusal({ insecure: true, existingSecret: "mine" }, /excludes existingSecret/);
    await release.expectRefusal({ offline: { args: ["recover"] } }, /needs replicas=0/);
    await release.expectRefusal({ image: { digest: "abc" } }, /digest/);
    await expectValuesToApply(release);
    await expectNoIdsAsSubchart(context, release);

    for (const kind of ["ServiceMonitor", "PrometheusRule"]) await defineWithoutSchema(release, kind);
    await release.apply(EVERY_OPTION);
    await expectAlerts(release);
    const secret = await release.secret();
    await release.apply({ ...EVERY_OPTION, size: 7 });
    strictEqual((await release.helm("uninstall", "db")).code, 0);
    await release.apply({});
    strictEqual(await release.secret(), secret);
    await release.expectRefusal({ insecure: true }, /insecure cannot change/);
    await release.expectRefusal({ replicas: 0, size: 1 }, /A stopped cluster cannot shrink/);
    await release.send("DELETE", `${CORE}/secrets/${NAME}`);
    await release.expectRefusal({}, /a new secret would lock out every client/);
  },
};

/** The Prometheus Operator's own definitions are not available here. */
async function defineWithoutSchema(release: Release, kind: string): Promise<void> {
  const plural = `${kind.toLowerCase()}s`;
  const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
  await release.send("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    metadata: { name: `${plural}.${MONITORING}` },
    spec: {
      group: MONITORING,
      scope: "Namespaced",
      names: { kind, plural },
      versions: [{ name: "v1", served: true, storage: true, schema }],
    },
  });
  const isServed = async () => JSON.stringify(await release.get(`/apis/${MONITORING}/v1`) ?? {}).includes(plural);
  await until(isServed, `${kind} is served`, SLOW);
}

async function expectAlerts(release: Release): Promise<void> {
  const own = `job="keelson",namespace="${NAMESPACE}",service="${NAME}-peers"`;
  const source = readFileSync(join(PROJECT_DIRECTORY, "deploy/alerts.yml"), "utf8");
  const rule = await release.get<{ spec: object }>(
    `/apis/${MONITORING}/v1/namespaces/${NAMESPACE}/prometheusrules/${NAME}`,
  );
  deepStrictEqual(rule?.spec, parse(source.replace(/job=~"[^"]*"/g, own)));
}

export const helmLifecycle: Case = {
  name: "helm_lifecycle",
  about: "the chart's pods keep their quorum and every write through an upgrade, a lost volume and scaling both ways",
  timeoutMs: 1_800_000,
  nightly: NIGHTLY,
  needs: POD_NEEDS,
  async run(context) {
    const worker = await Worker.start(context);
    const { node, node: { release } } = worker;
    await release.send("POST", `${CORE}/secrets`, { metadata: { name: "passwords" }, stringData: { ann: "hers" } });
    const roles = [{ name: "app", permissions: [{ access: "readwrite", prefix: "app/" }] }];
    const users = [{ name: "ann", "password-file": "ann", roles: ["app"] }, { name: "writer", roles: ["app"] }];
    let values: object = { auth: { passwordsSecret: "passwords", roles, users } };
    const apply = (changes: object) => release.apply(values = { ...values, ...changes });

    await apply({});
    await worker.settle(3);
    const client = await startClient(node);
    match((await client(["put", "app/a", "b"])).errors, /user name is empty/);
    strictEqual((await client(["put", "app/a", "b", "--user=ann:hers"])).code, 0);
    match((await client(["put", "other", "b", ...WRITER])).errors, /permission denied/);
    const finishWriting = keepWriting(context, client);

    await apply({ extraArgs: ["--auto-compaction-retention=1h"] });
    await worker.settle(3);
    await worker.loseVolume(1);
    await worker.settle(3);

    const first = worker.members[0];
    await apply({ size: 5 });
    await worker.settle(5);
    await release.expectRefusal(
      { ...values, size: 3, image: { tag: "next" } },
      /restarts the pods while the cluster shrinks/,
    );
    await apply({ size: 3 });
    await release.expectRefusal({ ...values, image: { tag: "next" } }, /Try again in \d+ seconds/);
    await worker.settle(3);

    await release.expectRefusal({ ...values, size: 1 }, /would lose the quorum.*size=1 and replicas=3/);
    await apply({ size: 1, replicas: 3 });
    await release.expectRefusal({ ...values, replicas: null }, /would lose the quorum/);
    await worker.settle(1);
    await apply({ replicas: null });
    await worker.settle(1);
    // The pods come back on the volumes of members that were removed.
    await apply({ size: 3, auth: { passwordsSecret: "passwords", roles, users: [...users, { name: "late" }] } });
    await worker.settle(3);
    await worker.runUntil("the new user exists", async () => (await first!.keelson("user", "get", "late")).code === 0);
    ok(worker.members[0] === first, "a change of the size or the users has restarted a pod");

    const longAgo = { metadata: { annotations: { "keelson/shrunk-at": "1" } } };
    await release.send("PATCH", `${STATEFUL_SET}?fieldManager=helm`, longAgo);
    await apply({ image: { tag: "next" } });
    await worker.settle(3);

    const { acknowledged, failureCount } = await finishWriting();
    ok(acknowledged.length > 10, `only ${acknowledged.length} writes succeeded`);
    for (const pod of worker.ready) {
      const keys = (await pod.keelson("get", "app/", "--prefix", "--keys-only")).output.split("\n");
      deepStrictEqual(acknowledged.filter((key) => !keys.includes(key)), []);
    }
    return `${acknowledged.length} writes kept, ${failureCount} attempts failed`;
  },
};

export const helmRepair: Case = {
  name: "helm_repair",
  about: "with a member down, no upgrade takes a pod that the quorum needs, and one that repairs it is possible",
  nightly: NIGHTLY,
  needs: POD_NEEDS,
  async run(context) {
    const worker = await Worker.start(context);
    const { release } = worker.node;
    const withTag = (tag: string, more: object = {}): object => ({ image: { tag }, ...more });
    /** Pod 0 stays Pending until it has this image. */
    const breakFirstUntil = async (tag: string): Promise<void> => {
      worker.isUnschedulable = ({ metadata, spec }) =>
        metadata.name === `${NAME}-0` && !spec.containers[0].image.endsWith(tag);
      await worker.crash(0);
      await worker.runUntil("pod 0 is Pending", async () => await release.get(`${CORE}/pods/${NAME}-0`) !== undefined);
    };
    await release.apply(withTag("first"));
    await worker.settle(3);

    await breakFirstUntil("second");
    await release.expectRefusal(withTag("second"), /a pod that the quorum needs. Not ready: db-keelson-0\./);
    await release.apply(withTag("second", { updateStrategy: "OnDelete" }));
    await release.expectRefusal(withTag("second"), /a pod that the quorum needs/);
    await release.send("DELETE", `${CORE}/pods/${NAME}-0`);
    await worker.runUntil("the repaired pod is ready", () => worker.ready.length === 3);
    await release.apply(withTag("second"));
    await worker.settle(3);

    // As Argo CD does it: nothing refuses, and the controller deletes pod 2.
    await breakFirstUntil("third");
    const { spec } = await statefulSetOf(release, withTag("third"), CHART, `--namespace=${NAMESPACE}`);
    await release.send("PATCH", `${STATEFUL_SET}?fieldManager=helm`, { spec });
    await worker.runUntil("pod 2 is being deleted", () => worker.held.includes(`${NAME}-2`));
    const endMs = performance.now() + HELD_MS;
    await worker.runUntil("writes succeed for as long as the hook holds pod 2", async () => {
      const { code, errors } = await worker.members[0].keelson("put", "a", "b");
      strictEqual(code, 0, errors);
      return performance.now() > endMs;
    });
    deepStrictEqual(worker.held, [`${NAME}-2`]);
    await release.send("DELETE", `${CORE}/pods/${NAME}-0`);
    await worker.settle(3);

    // The hooks of the last quorum do not wait for the week of their grace period.
    await breakFirstUntil("never");
    strictEqual((await release.helm("uninstall", "db")).code, 0);
    await worker.drain();
  },
};

export const helmOperations: Case = {
  name: "helm_operations",
  about: "the chart publishes ca.crt, and the documented steps grow the volumes and recover from a lost quorum",
  nightly: NIGHTLY,
  needs: POD_NEEDS,
  async run(context) {
    const worker = await Worker.start(context);
    const { release } = worker.node;
    await release.apply({ publishCa: true });
    await worker.settle(3);
    await worker.completeJob("ca");
    const published = await release.get<{ data: Record<string, string> }>(`${CORE}/configmaps/${NAME}-ca`);
    const keysOf = (bundle: string) => new X509Certificate(bundle).publicKey.export({ format: "jwk" });
    deepStrictEqual(keysOf(published!.data["ca.crt"]), keysOf((await worker.members[0].keelson("cert", "ca")).output));
    strictEqual((await worker.members[0].keelson("put", "kept", "value")).code, 0);

    const larger = { persistence: { size: "16Gi" } }, before = worker.members;
    await release.expectRefusal(larger, /--cascade=orphan/);
    await release.send("DELETE", STATEFUL_SET, { propagationPolicy: "Orphan" });
    await worker.runUntil("the StatefulSet is gone", async () => await release.get(STATEFUL_SET) === undefined);
    await release.apply(larger);
    await worker.settle(3);
    ok(worker.members.every((pod, ordinal) => pod === before[ordinal]), "growing the volumes has restarted a pod");

    for (const ordinal of [0, 2]) await worker.loseVolume(ordinal);
    const upgrade = async (...flags: string[]): Promise<void> => {
      const { code, stderr } = await release.helm("upgrade", "db", CHART, "--reuse-values", ...flags);
      strictEqual(code, 0, stderr);
    };
    await upgrade("--set=replicas=0");
    await worker.drain();
    await upgrade("--set=offline.ordinal=1", "--set=offline.args={recover,--yes}");
    await worker.completeJob("offline");
    await upgrade("--set=replicas=3", "--set-json=offline.args=[]");
    await worker.settle(3);
    for (const pod of worker.members) {
      strictEqual((await pod.keelson("get", "kept", "--print-value-only")).output, "value\n");
    }
  },
};

export const helmInsecure: Case = {
  name: "helm_insecure",
  about: "with insecure=true, a client without credentials writes over plain HTTP, as APISIX and Milvus do",
  nightly: NIGHTLY,
  needs: POD_NEEDS,
  async run(context) {
    const worker = await Worker.start(context);
    const { release, network } = worker.node;
    await release.apply({ insecure: true });
    await worker.settle(3);
    await release.expectRefusal({}, /insecure cannot change/);
    strictEqual(await release.get(`${CORE}/secrets/${NAME}`), undefined);
    const client = await network.createPod({ name: "client" });
    const put = await client.exec([...entryPoint(context), "put", "a", "b", `--endpoints=${serviceHost(NAME)}:2379`]);
    strictEqual(put.code, 0, put.errors);
    const url = `http://${worker.members[0].pod.address}:2379/v3/kv/range`;
    match(await (await fetch(url, { method: "POST", body: JSON.stringify({ key: btoa("a") }) })).text(), /"Yg=="/);
  },
};

const BITNAMI_USER = 1001;

export const helmTakeover: Case = takeoverOf("helm_takeover", 3);
export const helmTakeoverSingle: Case = takeoverOf("helm_takeover_single", 1);

function takeoverOf(name: string, oldSize: number): Case {
  return {
    name,
    about:
      `the chart takes over the keys and users of a ${oldSize}-member etcd in Bitnami's layout, and grows to three`,
    nightly: NIGHTLY,
    needs: [...POD_NEEDS, ETCD_TOOLS],
    async run(context) {
      const worker = await Worker.start(context), { node } = worker;
      await leaveEtcdVolume(node, oldSize);
      const values = {
        persistence: { directory: "data" },
        podSecurityContext: { runAsUser: BITNAMI_USER, runAsGroup: BITNAMI_USER, fsGroup: BITNAMI_USER },
      };
      if (oldSize > 1) {
        await node.release.apply({ ...values, size: 1, replicas: 0, offline: { args: ["recover", "--yes"] } });
        await worker.completeJob("offline");
      }
      for (const size of [1, 3]) {
        await node.release.apply({ ...values, size });
        await worker.settle(size);
      }
      const client = await startClient(node);
      strictEqual((await client(["get", "old", "--print-value-only", "--user=root:bitnami"])).output, "value\n");
    },
  };
}

/** Runs etcd with the paths, user and peer URLs of Bitnami's chart, and keeps only the first member's volume. */
async function leaveEtcdVolume({ context, network }: Node, size: number): Promise<void> {
  const domain = serviceHost(`${NAME}-headless`);
  const names = Array.from({ length: size }, (_, ordinal) => `${NAME}-${ordinal}`);
  const peerUrl = (name: string): string => `http://${name}.${domain}:2380`;
  const pods = await Promise.all(names.map(async (name) => {
    const mounts = [
      { source: makeVolume(claimPath(context, name), BITNAMI_USER), target: "/bitnami/etcd" },
      { source: etcdCommand(), target: "/opt/etcd", isReadOnly: true },
      { source: programPath("etcdctl"), target: "/opt/etcdctl", isReadOnly: true },
    ];
    const pod = await network.createPod({ name, domain, mounts });
    network.hosts[`${name}.${domain}`] = pod.address;
    return pod;
  }));
  for (const pod of pods) {
    void pod.start([
      ...["/opt/etcd", `--name=${pod.name}`, "--data-dir=/bitnami/etcd/data", "--listen-peer-urls=http://0.0.0.0:2380"],
      `--initial-advertise-peer-urls=${peerUrl(pod.name)}`,
      `--initial-cluster=${names.map((name) => `${name}=${peerUrl(name)}`)}`,
    ], { user: BITNAMI_USER });
  }
  const etcdctl = async (command: string) => (await pods[0]!.exec(["/opt/etcdctl", ...command.split(" ")])).code;
  await until(async () => await etcdctl("put old value") === 0, "etcd takes a write", SLOW);
  for (const command of ["user add root:bitnami", "user grant-role root root", "auth enable"]) {
    strictEqual(await etcdctl(command), 0, command);
  }
  for (const pod of pods) {
    await pod.stop("SIGTERM");
    await pod.delete();
    delete network.hosts[`${pod.name}.${domain}`];
  }
  for (const name of names.slice(1)) rmSync(claimPath(context, name), { recursive: true });
}

type Client = (args: readonly string[]) => Promise<CommandResult>;

const WRITER = ["--cert=/tls/writer.crt", "--key=/tls/writer.key"];

/** An application's pod. It has the output of `cert issue` and calls the client Service. */
async function startClient({ context, release, network }: Node): Promise<Client> {
  const source = makeVolume(join(context.directory, "client"), IMAGE_USER);
  placeFile(source, "secret", await release.secret(), 0o440, IMAGE_USER);
  const pod = await network.createPod({ name: "client", mounts: [{ source, target: "/tls" }] });
  const issued = await pod.exec([
    ...entryPoint(context),
    "cert",
    "issue",
    "writer",
    "--secret-file=/tls/secret",
    "--out=/tls",
  ]);
  strictEqual(issued.code, 0, issued.errors);
  const flags = [`--endpoints=https://${serviceHost(NAME)}:2379`, "--cacert=/tls/ca.crt"];
  return (args) => pod.exec([...entryPoint(context), ...args, ...flags]);
}

function keepWriting(context: Context, client: Client) {
  const result = { acknowledged: [] as string[], failureCount: 0 };
  let isOver = false;
  const writing = (async () => {
    for (let count = 0; !isOver; count++, await delay(WRITE_PAUSE_MS)) {
      if ((await client(["put", `app/${count}`, "x", ...WRITER])).code === 0) result.acknowledged.push(`app/${count}`);
      else result.failureCount++;
    }
    return result;
  })();
  const stop = () => {
    isOver = true;
    return writing;
  };
  context.adopt({ stop, logTail: () => "" });
  return stop;
}
