/**
 * deploy/helm/keelson under the real Helm, API server and controller manager. Only the node is emulated (helm/worker.ts).
 *
 * The emulation runs each container with its arguments, volumes, probes, user and read-only root, and fails if stopping
 * a pod loses the quorum. It has no scheduler, seccomp profile, `kubectl exec` or disruption budget.
 *
 * The `helm_*` cases run Helm 4.2 against the API server and controller manager of Kubernetes 1.34. `helm_rollout_1_37`
 * substitutes the StatefulSet controller of 1.37. They use no kubelet, storage driver, NetworkPolicy, Docker daemon,
 * Prometheus Operator, Argo CD or OpenShift. Bitnami's directory is imitated with etcd, and APISIX and Milvus by
 * clients that authenticate as they do.
 */
import { deepStrictEqual, doesNotMatch, match, ok, strictEqual } from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { makeChart } from "../../../src/build/release/chart.ts";
import { CHART_READINESS } from "../../harness/chart_probe.ts";
import { until } from "../../harness/until.ts";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";
import type { Case, Context } from "../context.ts";
import { KUBECTL } from "../deploy/control_plane.ts";
import { keepWriting, startClient, WRITER } from "../helm/client.ts";
import { driftOf } from "../helm/drift.ts";
import { type PodObject, serviceHost } from "../helm/kubelet.ts";
import { blocksOf } from "../helm/manual.ts";
import { entryPoint } from "../helm/pods.ts";
import { CHART, CORE, HELM, NAME, NAMESPACE, Release, STATEFUL_SET, TIER_REASON } from "../helm/release.ts";
import { POD_NEEDS, Worker } from "../helm/worker.ts";
import { SLOW } from "../kubernetes/api_server.ts";
import { API_SERVER } from "../kubernetes/install.ts";

const MONITORING = "monitoring.coreos.com";

const EVERY_OPTION = {
  size: 5,
  image: { repository: "example.com/keelson", tag: "1", pullSecrets: ["pull"] },
  extraNames: ["db.example.com", "192.0.2.7"],
  auth: { passwordsSecret: "passwords", users: [{ name: "ann", "password-file": "ann" }] },
  persistence: { storageClass: "fast" },
  backup: {
    url: "s3://bucket/a b",
    credentialsSecret: "s3",
    keySecret: "key",
    restoreIfEmpty: true,
    restoreFrom: "s3://other",
    verifySchedule: "@daily",
  },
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
  httpKeys: true,
  frontThreads: "auto",
  guestRole: "guest",
  affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, preference: {} }] } },
  topologySpreadConstraints: [{ topologyKey: "rack", maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" }],
  extraVolumes: [{ name: "ca", configMap: { name: "private-ca" } }],
  extraVolumeMounts: [{ name: "ca", mountPath: "/etc/private-ca" }],
};

interface Rendered {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels: Readonly<Record<string, string>> };
  readonly spec: {
    readonly minReadySeconds?: number;
    readonly template: PodObject & { readonly spec: Readonly<Record<string, unknown>> };
  };
}

async function statefulSetOf(release: Release, values: object, chart = CHART, ...flags: string[]): Promise<Rendered> {
  return (await release.render<Rendered>(values, chart, ...flags)).find(({ kind }) => kind === "StatefulSet")!;
}

async function expectValuesToApply(release: Release): Promise<void> {
  for (const { kind, metadata } of await release.render<Rendered>(EVERY_OPTION)) {
    strictEqual(metadata.labels.team, "a", `the common label of the ${kind}`);
  }
  const { metadata, spec } = (await statefulSetOf(release, EVERY_OPTION)).spec.template;
  ok(JSON.stringify(spec).includes('"--auth-guest-role=guest"'), "the guest role");
  ok(JSON.stringify(spec).includes('"--front-threads=auto"'), "front threads");
  ok(/KEELSON_FRONT_THREADS_AUTO_BYTES[^}]*requests\.memory/.test(JSON.stringify(spec)), "auto follows the request");
  const without = await statefulSetOf(release, { frontThreads: 0 });
  ok(JSON.stringify(without).includes('"--front-threads=0"'), "no front threads");
  const limited = await statefulSetOf(release, { frontThreads: "auto", resources: { limits: { memory: "4Gi" } } });
  ok(!JSON.stringify(limited).includes("KEELSON_FRONT_THREADS_AUTO_BYTES"), "auto follows a limit instead");
  strictEqual(metadata.labels.team, "a");
  deepStrictEqual(Object.keys(spec.affinity!), ["nodeAffinity", "podAntiAffinity"]);
  deepStrictEqual(spec.topologySpreadConstraints, EVERY_OPTION.topologySpreadConstraints);
  deepStrictEqual(spec.volumes!.at(-1), EVERY_OPTION.extraVolumes[0]);
  deepStrictEqual(spec.containers[0].volumeMounts!.at(-1), EVERY_OPTION.extraVolumeMounts[0]);
  strictEqual((await statefulSetOf(release, { nameOverride: "etcd" })).metadata.name, "db-etcd");
  for (const extraArgs of [[], ["--quota-auto-compaction=false", "--auth-users-file=/own.yaml"]]) {
    const text = JSON.stringify(await statefulSetOf(release, { extraArgs }));
    const own = ["--auth-users-file=/etc/keelson/config/users.yaml", "--quota-auto-compaction"];
    const flags = [...text.match(/--(quota-auto-compaction|auth-users-file)[^"]*/g)!];
    deepStrictEqual(flags, extraArgs.length > 0 ? extraArgs : own, "a repeated flag would draw a warning");
  }
  const configMaps = await release.render<{ data?: Record<string, string> }>({ auth: { roles: null, users: null } });
  const usersFiles = configMaps.flatMap(({ data }) => data?.["users.yaml"]?.trim() ?? []);
  deepStrictEqual(usersFiles, ["roles: []\nusers: []"], "a file without its lists would count as half-saved");

  const digest = `sha256:${"a".repeat(64)}`;
  const global = { imageRegistry: "mirror:5000" };
  const images: [values: object, image: string][] = [
    [{ image: { registry: "r.example", tag: "1", digest } }, `r.example/keelson:1@${digest}`],
    [{ image: { registry: "r.example", repository: "db/keelson", tag: "1" }, global }, "mirror:5000/db/keelson:1"],
    [{ image: { repository: "own.example/keelson", tag: "1" }, global }, "own.example/keelson:1"],
  ];
  for (const [values, image] of images) {
    strictEqual((await statefulSetOf(release, values)).spec.template.spec.containers[0].image, image);
  }
}

async function expectEachVariableOnce(release: Release): Promise<void> {
  const own = { name: "KEELSON_FRONT_THREADS_AUTO_BYTES", value: "4000000000" };
  const extraEnv = [{ name: "A", value: "1" }, own, { name: "A", value: "2" }];
  const [{ env }] = (await statefulSetOf(release, { extraEnv })).spec.template.spec.containers;
  deepStrictEqual(env?.filter(({ name }) => name === "A" || name === own.name), extraEnv.slice(1));
  const secret = "KEELSON_SECRET_FILE";
  const references: [given: string[], rendered: string[]][] = [
    [[`B=$(${secret})`, `${secret}=/x`], [`${secret}=/x`, `B=$(${secret})`]],
    [["A=/x", `${secret}=$(A)/s`], ["A=/x", `${secret}=$(A)/s`]],
    [["A=1", "B=$(A)", "A=$(A)2$$(A)"], [`${secret}=/etc/keelson/secret/secret`, "A=12$$(A)", "B=$(A)"]],
  ];
  for (const [given, rendered] of references) {
    const extraEnv = given.map((text) => text.split("=")).map(([name, value]) => ({ name, value }));
    const [{ env }] = (await statefulSetOf(release, { extraEnv })).spec.template.spec.containers;
    deepStrictEqual(env?.flatMap(({ name, value }) => value === undefined ? [] : `${name}=${value}`), rendered);
  }
}

async function expectReadinessTiming(release: Release): Promise<void> {
  const every = (seconds: number) => ({ periodSeconds: seconds, timeoutSeconds: seconds });
  const readiness = { periodSeconds: 2, timeoutSeconds: 9, failureThreshold: 4 };
  const timings: [values: object, timing: object][] = [
    [{}, {}],
    [{ extraArgs: ["--election-timeout=500"], readiness: null }, {}],
    [{ extraArgs: ["--election-timeout=5000"] }, every(5)],
    [{ extraArgs: ["--election-timeout=2.5s"] }, every(3)],
    [{ extraEnv: [{ name: "ETCD_ELECTION_TIMEOUT", value: "4000" }] }, every(4)],
    [{ extraArgs: ["--election-timeout=5000"], readiness }, readiness],
  ];
  for (const [values, timing] of timings) {
    const [{ readinessProbe }] = (await statefulSetOf(release, values)).spec.template.spec.containers;
    const probe = { httpGet: { path: "/readyz", port: "metrics" }, initialDelaySeconds: 35, ...CHART_READINESS };
    deepStrictEqual(readinessProbe, { ...probe, ...timing });
  }
  // Argo CD cannot read the live template, so neither scaling nor an upgrade of Kubernetes may change it.
  const { template } = (await statefulSetOf(release, {})).spec;
  const variants: [values: object, version: string][] = [
    [{}, "1.27.0"],
    [{}, "v1.37.0-eks-1"],
    [{ size: 1 }, "1.34.0"],
    [{ size: 1, replicas: 3 }, "1.34.0"],
    [{ replicas: 0 }, "1.34.0"],
    [{ updateStrategy: "OnDelete" }, "1.33.4"],
  ];
  for (const [values, version] of variants) {
    const { spec } = await statefulSetOf(release, values, CHART, "--kube-version", version);
    deepStrictEqual([spec.template, spec.minReadySeconds], [template, undefined]);
  }
}

async function jobPodsOf(release: Release, component: string, values: object, ...flags: string[]) {
  return (await release.render<Rendered>(values, CHART, ...flags))
    .filter(({ kind, metadata }) => kind === "Job" && metadata.labels["app.kubernetes.io/component"] === component)
    .map(({ spec }) => spec.template.spec);
}

/** A Job gets the members' pull secret, and a hook waits for no ServiceAccount. The members run as "backup". */
async function expectPullSecrets(release: Release): Promise<void> {
  const podOf = async (component: string, values: object) =>
    (await jobPodsOf(release, component, values, "--dry-run=server", "--is-upgrade"))[0];
  const imagePullSecrets = [{ name: "registry" }];
  for (const name of ["default", "existing"]) {
    await release.send("POST", `${CORE}/serviceaccounts`, { metadata: { name }, imagePullSecrets });
  }
  for (const [wanted, used] of [["backup", "backup"], ["existing", "existing"], ["new", "backup"], ["", "default"]]) {
    strictEqual((await podOf("pre-upgrade", { size: 5, serviceAccountName: wanted })).serviceAccountName, used);
  }
  const pod = await podOf("ca", { size: 5, publishCa: true });
  deepStrictEqual([pod.serviceAccountName, pod.imagePullSecrets], [`${NAME}-ca`, imagePullSecrets]);
}

async function expectJobs(release: Release): Promise<void> {
  const podsOf = (component: string, values: object) => jobPodsOf(release, component, values);
  const backup = { url: "s3://b", keySecret: "key" };
  const [key, data] = ["--backup-key-file=/etc/keelson/backup/key", "--data-dir=/data/keelson"];
  const offline: [given: string[], added: string[]][] = [
    [["recover", "--yes"], ["--archive=s3://b", key, data]],
    // The executable refuses an empty --archive, so the chart must not pass it on.
    [["recover", "--archive="], [key, data, "--without-archive"]],
    [["recover", "--without-archive"], [data]],
    [["recover", "--archive", "s3://other", "--backup-key-file=/mine"], [data]],
    [["backup", "verify"], ["--from=s3://b", key]],
    [["backup", "restore"], ["--from=s3://b", key, data]],
    [["snapshot", "restore", "file"], [data]],
  ];
  for (const [args, added] of offline) {
    const [pod] = await podsOf("offline", { backup, replicas: 0, offline: { args } });
    deepStrictEqual(pod.containers[0].args, [...args.filter((one) => one !== "--archive="), ...added]);
  }

  const inPlace = { persistence: { directory: "data" }, replicas: 0, offline: { args: ["recover"] } };
  deepStrictEqual((await podsOf("offline", inPlace))[0].containers[0].args, ["recover", "--data-dir=/data/data"]);

  // Argo CD may create the ServiceAccount in the sync that follows the hook.
  for (const [component, account] of [["pre-upgrade", "default"], ["ca", "backup"]]) {
    strictEqual((await podsOf(component, EVERY_OPTION))[0].serviceAccountName, account);
  }
  const objects = await release.render<Rendered>(EVERY_OPTION);
  const textOf = (wanted: string) => JSON.stringify(objects.find(({ kind }) => kind === wanted));
  match(textOf("RoleBinding"), /"kind":"ServiceAccount","name":"backup"/);
  match(textOf("CronJob"), /"activeDeadlineSeconds":21600/);

  // Under --reuse-values, a value can be missing.
  strictEqual((await podsOf("pre-upgrade", { preUpgradeCheck: null })).length, 1);
  for (const [values, seconds] of [[{}, 30], [{ terminationGracePeriodSeconds: 90 }, 90]] as const) {
    const { spec } = (await statefulSetOf(release, values)).spec.template;
    deepStrictEqual([spec.terminationGracePeriodSeconds, spec.containers[0].lifecycle], [seconds, undefined]);
  }
  const unchecked = [{ preUpgradeCheck: false }, { updateStrategy: "OnDelete" }, { replicas: 0 }, { size: 1 }];
  for (const values of unchecked) {
    deepStrictEqual(await podsOf("pre-upgrade", values), []);
  }

  const own = {
    extraVolumes: [{ name: "tmp", emptyDir: {} }],
    extraVolumeMounts: [{ name: "tmp", mountPath: "/tmp" }],
  };
  const { volumeMounts } = (await statefulSetOf(release, own)).spec.template.spec.containers[0];
  deepStrictEqual(volumeMounts!.filter(({ mountPath }) => mountPath === "/tmp"), own.extraVolumeMounts);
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
  needs: [HELM, KUBECTL, API_SERVER],
  async run(context) {
    const release = await Release.prepare(context);
    const lint = await release.helm("lint", "--strict", CHART);
    strictEqual(lint.code, 0, lint.stdout + lint.stderr);
    const packed = await makeChart(context.directory, "0", new Date(0));
    const stable = { ...EVERY_OPTION, existingSecret: "s" };
    deepStrictEqual(await release.render(stable, packed), await release.render(stable));
    await release.expectRefusal({ size: 2 }, /size/);
    await release.expectRefusal({ frontThreads: "many" }, /frontThreads/);
    await release.expectRefusal({ replicaCount: 3 }, /replicaCount/);
    await release.expectRefusal({ replicas: 1 }, /must not be less than size/);
    await release.expectRefusal({ backup: { restoreIfEmpty: true } }, /need backup.url/);
    await release.expectRefusal({ backup: { url: "s3://b", restoreFrom: "s3://b" } }, /must differ from backup.url/);
    await release.expectRefusal({ auth: { users: EVERY_OPTION.auth.users } }, /needs auth.passwordsSecret/);
    await release.expectRefusal({ insecure: true, existingSecret: "mine" }, /excludes existingSecret/);
    await release.expectRefusal({ insecure: true, guestRole: "guest" }, /excludes .*guestRole/);
    await release.expectRefusal({ offline: { args: ["recover"] } }, /needs replicas=0/);
    await release.expectRefusal({ image: { digest: "abc" } }, /digest/);
    await expectValuesToApply(release);
    await expectReadinessTiming(release);
    await expectEachVariableOnce(release);
    await expectNoIdsAsSubchart(context, release);
    await expectJobs(release);
    await release.expectRefusal({ backup: { verifySchedule: "@daily" } }, /need backup.url/);

    for (const kind of ["ServiceMonitor", "PrometheusRule"]) await defineWithoutSchema(release, kind);
    const offline = { insecure: true, replicas: 0, offline: { args: ["recover"] } };
    for (const values of [EVERY_OPTION, {}, offline]) deepStrictEqual(await driftOf(release, values), []);
    await release.apply(EVERY_OPTION);
    await expectAlerts(release);
    await expectPullSecrets(release);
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

export const helmPermissions: Case = {
  name: "helm_permissions",
  about: "a deployer who may list only the ConfigMaps that hold Helm's releases installs and scales the chart",
  needs: [HELM, KUBECTL, API_SERVER],
  async run(context) {
    const release = await Release.prepare(context);
    const metadata = { name: "deployer" };
    const rules = [
      { apiGroups: ["*"], resources: ["*"], verbs: ["get", "create", "update", "patch", "delete"] },
      { apiGroups: [""], resources: ["configmaps"], verbs: ["list"] },
    ];
    const rbac = `/apis/rbac.authorization.k8s.io/v1/namespaces/${NAMESPACE}`;
    await release.send("POST", `${rbac}/roles`, { metadata, rules });
    const binding = { metadata, roleRef: { kind: "Role", ...metadata }, subjects: [{ kind: "User", ...metadata }] };
    await release.send("POST", `${rbac}/rolebindings`, binding);
    // The controller manager, which does not run here, creates this in every namespace.
    await release.send("POST", `${CORE}/configmaps`, { metadata: { name: "kube-root-ca.crt" } });

    const delayAfter = async (values: string) => {
      const flags = `--kube-as-user deployer --no-hooks --set ${values}`;
      await release.shell(`HELM_DRIVER=configmap helm upgrade --install db ${CHART} ${flags}`);
      const [{ readinessProbe }] = (await release.get<Rendered>(STATEFUL_SET))!.spec.template.spec.containers;
      return readinessProbe.initialDelaySeconds;
    };
    strictEqual(await delayAfter("size=1"), undefined);
    strictEqual(await delayAfter("size=3"), undefined);

    // A single pod is ready without delay also in a namespace that does not exist yet.
    const { spec } = await statefulSetOf(release, { size: 1 }, CHART, "--dry-run=server", "--namespace=new");
    strictEqual(spec.template.spec.containers[0].readinessProbe.initialDelaySeconds, undefined);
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
  release: TIER_REASON,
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
    doesNotMatch((await first!.keelson("status", "-w", "json")).output, /SETTING_/);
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

export const helmOperations: Case = {
  name: "helm_operations",
  about: "the chart publishes ca.crt, and the documented steps grow the volumes",
  release: TIER_REASON,
  needs: POD_NEEDS,
  async run(context) {
    const worker = await Worker.start(context);
    const { release } = worker.node;
    const storageClass = { metadata: { name: "growing" }, provisioner: "test", allowVolumeExpansion: true };
    await release.send("POST", "/apis/storage.k8s.io/v1/storageclasses", storageClass);
    await release.apply({ publishCa: true, persistence: { storageClass: "growing" } });
    await worker.settle(3);
    await worker.completeJob("ca");
    const published = await release.get<{ data: Record<string, string> }>(`${CORE}/configmaps/${NAME}-ca`);
    const keysOf = (bundle: string) => new X509Certificate(bundle).publicKey.export({ format: "jwk" });
    deepStrictEqual(keysOf(published!.data["ca.crt"]), keysOf((await worker.members[0].keelson("cert", "ca")).output));

    const larger = { persistence: { storageClass: "growing", size: "16Gi" } };
    const before = worker.members;
    await release.expectRefusal(larger, /--cascade=orphan/);
    for (const ordinal of [0, 1, 2]) {
      const status = { phase: "Bound", capacity: { storage: "8Gi" } };
      await release.send("PATCH", `${CORE}/persistentvolumeclaims/data-${NAME}-${ordinal}/status`, { status });
    }
    await release.shell(blocksOf("Scale", "bash")[0]);
    await worker.settle(3);
    ok(worker.members.every((pod, ordinal) => pod === before[ordinal]), "growing the volumes has restarted a pod");
  },
};

export const helmInsecure: Case = {
  name: "helm_insecure",
  about: "with insecure=true, a client without credentials writes over plain HTTP, and an upgrade is checked",
  release: TIER_REASON,
  needs: POD_NEEDS,
  async run(context) {
    const worker = await Worker.start(context);
    const { release, network } = worker.node;
    await release.apply({ insecure: true });
    await worker.settle(3);
    await release.expectRefusal({}, /insecure cannot change/);
    await release.send(
      "POST",
      `/apis/networking.k8s.io/v1/namespaces/${NAMESPACE}/networkpolicies`,
      parse(blocksOf("Without TLS", "yaml")[0]),
    );
    await release.apply({ insecure: true, image: { tag: "next" } });
    await worker.settle(3);
    strictEqual(await release.get(`${CORE}/secrets/${NAME}`), undefined);
    const client = await network.createPod({ name: "client" });
    const put = await client.exec([...entryPoint(context), "put", "a", "b", `--endpoints=${serviceHost(NAME)}:2379`]);
    strictEqual(put.code, 0, put.errors);
    const url = `http://${worker.members[0].pod.address}:2379/v3/kv/range`;
    match(await (await fetch(url, { method: "POST", body: JSON.stringify({ key: btoa("a") }) })).text(), /"Yg=="/);
  },
};
