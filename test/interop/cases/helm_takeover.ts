/** The migration from Bitnami's chart, as docs/kubernetes.md describes it. */
import { match, strictEqual } from "node:assert/strict";
import { parse } from "yaml";
import { until } from "../../harness/until.ts";
import type { Case } from "../context.ts";
import { startClient } from "../helm/client.ts";
import { claimPath, type Node, serviceHost } from "../helm/kubelet.ts";
import { blocksOf } from "../helm/manual.ts";
import { makeVolume } from "../helm/pods.ts";
import { NAME, TIER_REASON } from "../helm/release.ts";
import { POD_NEEDS, Worker } from "../helm/worker.ts";
import { SLOW } from "../kubernetes/api_server.ts";
import { etcdCommand } from "../process.ts";
import { ETCD_TOOLS, programPath } from "../tools.ts";

const BITNAMI_USER = 1001;

export const helmTakeover: Case = {
  name: "helm_takeover",
  about: "the chart takes over the keys and users of three members in Bitnami's layout, although the first was removed",
  release: TIER_REASON,
  needs: [...POD_NEEDS, ETCD_TOOLS],
  async run(context) {
    const worker = await Worker.start(context);
    await leaveEtcdVolumes(worker.node, 3, "removed");
    const { replicas, offline, ...values } = manualValues();
    await worker.node.release.apply({ ...values, replicas, offline });
    await worker.completeJob("offline");
    await growAndCheck(worker, values);
  },
};

export const helmTakeoverSingle: Case = {
  name: "helm_takeover_single",
  about: "the chart starts on the directory of a single member in Bitnami's layout, and grows to three",
  release: TIER_REASON,
  needs: [...POD_NEEDS, ETCD_TOOLS],
  async run(context) {
    const worker = await Worker.start(context);
    await leaveEtcdVolumes(worker.node, 1, "kept");
    const { podSecurityContext } = manualValues();
    await growAndCheck(worker, { podSecurityContext, persistence: { directory: "data" } });
  },
};

function manualValues(): Record<string, unknown> {
  return { ...parse(blocksOf("Coming from Bitnami's image or chart", "yaml")[0]), fullnameOverride: NAME };
}

async function growAndCheck(worker: Worker, values: object): Promise<void> {
  for (const size of [1, 3]) {
    await worker.node.release.apply({ ...values, size });
    await worker.settle(size);
  }
  const client = await startClient(worker.node);
  strictEqual((await client(["get", "old", "--print-value-only", "--user=root:bitnami"])).output, "value\n");
  match((await client(["get", "old"])).errors, /user name is empty/);
}

/** Runs etcd with the paths, user and peer URLs of Bitnami's chart. Up to its version 10, a pod that stops removes its member. */
async function leaveEtcdVolumes({ context, network }: Node, size: number, first: "removed" | "kept"): Promise<void> {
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
  const run = (command: string) => pods[0]!.exec(["/opt/etcdctl", ...command.split(" ")]);
  const etcdctl = async (command: string) => (await run(command)).code;
  await until(async () => await etcdctl("put old value") === 0, "etcd takes a write", SLOW);
  for (const command of ["user add root:bitnami", "user grant-role root root", "auth enable"]) {
    strictEqual(await etcdctl(command), 0, command);
  }
  if (first === "removed") {
    const [id] = new RegExp(`^\\w+(?=, started, ${names[0]},)`, "m").exec(
      (await run("member list --user=root:bitnami")).output,
    )!;
    // etcd refuses until its members have been connected for five seconds, and may exit before it responds.
    const isGone = async () => (await etcdctl(`member remove ${id} --user=root:bitnami`), !pods[0]!.isRunning);
    await until(isGone, "the first member has removed itself", SLOW);
  }
  for (const pod of pods) {
    await pod.stop("SIGTERM");
    await pod.delete();
    delete network.hosts[`${pod.name}.${domain}`];
  }
}
