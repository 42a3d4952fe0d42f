/** deploy/helm/keelson, judged by Helm and the API server, and run by an emulation of the controllers and the kubelet. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import type { CommandResult } from "../../robustness/pods/pod.ts";
import { PROJECT_DIRECTORY, ROOT_USER } from "../../runner/mod.ts";
import type { Case, Context } from "../context.ts";
import { claimPath, type Node } from "../helm/kubelet.ts";
import { entryPoint, IMAGE_USER, makeVolume, placeFile, startNetwork } from "../helm/pods.ts";
import { CHART, CORE, HELM, NAME, NAMESPACE, Release, STATEFUL_SET } from "../helm/release.ts";
import { serviceHost, StatefulSet } from "../helm/stateful_set.ts";
import { eventually } from "../kubernetes/api_server.ts";
import { API_SERVER } from "../kubernetes/install.ts";
import { delay, etcdCommand } from "../process.ts";
import { ETCD_TOOLS, programPath } from "../tools.ts";

const NIGHTLY = "needs Helm and the API server of Kubernetes";
const MONITORING = "monitoring.coreos.com";
const WRITE_PAUSE_MS = 500;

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
};

export const helmChart: Case = {
  name: "helm_chart",
  about: "helm lint and the API server accept the chart; bad values are refused; the Secret is never replaced",
  nightly: NIGHTLY,
  needs: [HELM, API_SERVER],
  async run(context) {
    const release = await Release.prepare(context);
    const lint = await release.helm("lint", "--strict", CHART);
    strictEqual(lint.code, 0, lint.stdout + lint.stderr);
    await release.expectRefusal({ size: 2 }, /size/);
    await release.expectRefusal({ replicaCount: 3 }, /replicaCount/);
    await release.expectRefusal({ replicas: 1 }, /must not be less than size/);
    await release.expectRefusal({ backup: { restoreIfEmpty: true } }, /need backup.url/);
    await release.expectRefusal({ auth: { users: EVERY_OPTION.auth.users } }, /needs auth.passwordsSecret/);

    for (const kind of ["ServiceMonitor", "PrometheusRule"]) await defineWithoutSchema(release, kind);
    await release.apply(EVERY_OPTION);
    await expectAlerts(release);
    const secret = await release.secret();
    await release.apply({ ...EVERY_OPTION, size: 7 });
    strictEqual((await release.helm("uninstall", "db")).code, 0);
    await release.apply({});
    strictEqual(await release.secret(), secret);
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
  await eventually(`${kind} is served`, isServed);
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
  nightly: NIGHTLY,
  needs: [HELM, API_SERVER, ROOT_USER],
  async run(context) {
    const node = await startNode(context);
    const { release } = node;
    const set = new StatefulSet(node);
    await release.send("POST", `${CORE}/secrets`, { metadata: { name: "passwords" }, stringData: { ann: "hers" } });
    const roles = [{ name: "app", permissions: [{ access: "readwrite", prefix: "app/" }] }];
    const users = [{ name: "ann", "password-file": "ann", roles: ["app"] }, { name: "writer", roles: ["app"] }];
    let values: object = { auth: { passwordsSecret: "passwords", roles, users } };
    const apply = (changes: object) => release.apply(values = { ...values, ...changes });

    await apply({});
    await set.settle(3);
    const client = await startClient(node);
    match((await client(["put", "app/a", "b"])).errors, /user name is empty/);
    strictEqual((await client(["put", "app/a", "b", "--user=ann:hers"])).code, 0);
    match((await client(["put", "other", "b", ...WRITER])).errors, /permission denied/);
    const finishWriting = keepWriting(context, client);

    await apply({ extraArgs: ["--auto-compaction-retention=1h"] });
    await set.settle(3);
    await set.loseVolume(1);
    await set.settle(3);

    const first = set.pods[0];
    await apply({ size: 5 });
    await set.settle(5);
    await release.expectRefusal(
      { ...values, size: 3, image: { tag: "next" } },
      /restarts the pods while the cluster shrinks/,
    );
    await apply({ size: 3 });
    await release.expectRefusal({ ...values, image: { tag: "next" } }, /Try again in \d+ seconds/);
    await set.settle(3);

    await release.expectRefusal({ ...values, size: 1 }, /would lose the quorum.*size=1 and replicas=3/);
    await apply({ size: 1, replicas: 3 });
    await release.expectRefusal({ ...values, replicas: null }, /would lose the quorum/);
    await set.settle(1);
    await apply({ replicas: null });
    await set.settle(1);
    // The pods come back on the volumes of members that were removed.
    await apply({ size: 3, auth: { passwordsSecret: "passwords", roles, users: [...users, { name: "late" }] } });
    await set.settle(3);
    await set.runUntil("the new user exists", async () => (await first!.keelson("user", "get", "late")).code === 0);
    ok(set.pods[0] === first, "a change of the size or the users has restarted a pod");

    const longAgo = { metadata: { annotations: { "keelson/shrunk-at": "1" } } };
    await release.send("PATCH", `${STATEFUL_SET}?fieldManager=helm`, longAgo);
    await apply({ image: { tag: "next" } });
    await set.settle(3);

    const { acknowledged, failureCount } = await finishWriting();
    ok(acknowledged.length > 10, `only ${acknowledged.length} writes succeeded`);
    for (const pod of set.ready) {
      const keys = (await pod.keelson("get", "app/", "--prefix", "--keys-only")).output.split("\n");
      deepStrictEqual(acknowledged.filter((key) => !keys.includes(key)), []);
    }
    return `${acknowledged.length} writes kept, ${failureCount} attempts failed`;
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
    needs: [HELM, API_SERVER, ROOT_USER, ETCD_TOOLS],
    async run(context) {
      const node = await startNode(context);
      await leaveEtcdVolume(node, oldSize);
      if (oldSize > 1) {
        const mounts = [{ source: claimPath(context, `${NAME}-0`), target: "/data" }];
        const job = await node.network.createPod({ name: "recover", mounts });
        const command = [...entryPoint(context), "recover", "--data-dir=/data/data", "--yes"];
        const { code, errors } = await job.exec(command, { user: BITNAMI_USER });
        strictEqual(code, 0, errors);
      }
      const values = {
        persistence: { directory: "data" },
        podSecurityContext: { runAsUser: BITNAMI_USER, runAsGroup: BITNAMI_USER, fsGroup: BITNAMI_USER },
      };
      const set = new StatefulSet(node);
      for (const size of [1, 3]) {
        await node.release.apply({ ...values, size });
        await set.settle(size);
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
  await eventually("etcd takes a write", async () => await etcdctl("put old value") === 0);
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

async function startNode(context: Context): Promise<Node> {
  return { context, release: await Release.prepare(context), network: await startNetwork(context) };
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
