/**
 * An API server that uses only one member, as under kubeadm, creates and watches objects while the cluster has a fault.
 *
 * In `kubernetes_failover`, an API server that uses one follower must create objects without an error while leaders are
 * killed.
 */
import assert from "node:assert/strict";
import { delay, until } from "../../harness/until.ts";
import { TooSlow } from "../../runner/starvation.ts";
import { Cluster, THREE } from "../cluster/cluster.ts";
import { MACHINES, Machines } from "../cluster/machines.ts";
import type { Case, Context } from "../context.ts";
import { successorOf } from "../failover/operator.ts";
import { ApiServer } from "../kubernetes/api_server.ts";
import { API_SERVER } from "../kubernetes/install.ts";

const PATH = "/api/v1/namespaces/default/configmaps";
const WRITER_COUNT = 8;
const PAUSE_MS = 20;
const KILL_COUNT = 3;
/** This many creations end before and after each fault. */
const CREATIONS_PER_STEP = 100;
const STALL_MS = 15_000;
/** This is far longer than a leadership transfer, and far shorter than the stall. */
const STALLED_CREATION_MS_MAX = 3000;

export const kubernetesFailover: Case = {
  name: "kubernetes_failover",
  about: "an API server that uses one follower, as under kubeadm, creates objects without an error while leaders die",
  needs: [API_SERVER],
  isTimed: true,
  async run(context) {
    const cluster = await Cluster.start(context, THREE, { tls: "mutual" });
    const [, remote] = cluster.members;
    return await createBeside(context, cluster, Infinity, async (advance) => {
      for (let i = 0; i < KILL_COUNT; i++) {
        await cluster.moveLeader(remote);
        await advance();
        await remote.stop("SIGKILL");
        await successorOf(cluster, remote);
        await advance();
        await cluster.restart(remote);
      }
    });
  },
};

export const kubernetesStall: Case = {
  name: "kubernetes_stall",
  about: "the same, and without a pause, while the disk of its own member stalls, as a follower and as the leader",
  needs: [API_SERVER, ...MACHINES],
  isTimed: true,
  async run(context) {
    const machines = await Machines.create(context, 3);
    const cluster = await Cluster.start(context, machines.plans, { tls: "mutual" });
    const [local, remote] = cluster.members;
    return await createBeside(context, cluster, STALLED_CREATION_MS_MAX, async (advance) => {
      for (const leader of [remote, local]) {
        await cluster.moveLeader(leader);
        await advance();
        await machines.diskOf(local).frozen(() => delay(STALL_MS).then(advance));
        await advance();
      }
    });
  },
};

/** The API server uses the first member. `msMax` limits the time from the start of a creation to its response and its event. */
async function createBeside(
  context: Context,
  cluster: Cluster,
  msMax: number,
  disturb: (advance: () => Promise<unknown>) => Promise<void>,
): Promise<string> {
  const file = (name: string) => cluster.path(name);
  const files = { authority: file("ca.crt"), certificate: file("server.crt"), key: file("server.key") };
  const api = await ApiServer.start(context, cluster.members[0].secureUrl, files, []);
  await until(async () => (await api.call("GET", "/api/v1/namespaces/default")).code === 200, "the default namespace");

  const created: string[] = [];
  const errors: string[] = [];
  const startsMs = new Map<string, number>();
  const seen = new Set<string>();
  const ending = new AbortController();
  let longest = { startMs: 0, ms: 0 };
  let isOver = false;
  const note = (name: string) => {
    const startMs = startsMs.get(name) ?? Date.now();
    const ms = Date.now() - startMs;
    if (ms > longest.ms) longest = { startMs, ms };
  };
  const watch = async () => {
    for await (const { type, object } of api.watch(PATH, {}, ending.signal)) {
      assert(type === "ADDED" && !seen.has(object.metadata!.name!), `${type} ${JSON.stringify(object)}`);
      seen.add(object.metadata!.name!);
      note(object.metadata!.name!);
    }
  };
  void watch().then(() => errors.push("the watch has ended"), ({ message }) => errors.push(`the watch: ${message}`));
  const writers = Promise.all(Array.from({ length: WRITER_COUNT }, async () => {
    for (; !isOver; await delay(PAUSE_MS)) {
      const name = `object-${startsMs.size}`;
      startsMs.set(name, Date.now());
      const { code, body } = await api.call("POST", PATH, { metadata: { name } })
        .catch(({ message }) => ({ code: 0, body: { message } }));
      note(name);
      if (code === 201) created.push(name);
      else errors.push(`${name}: ${code} ${body.message}`);
    }
  }));
  try {
    await disturb(() => {
      const goal = created.length + errors.length + CREATIONS_PER_STEP;
      return until(() => created.length + errors.length >= goal, "the API server responds");
    });
  } finally {
    isOver = true;
    await writers;
  }
  await until(() => errors.length > 0 || created.every((name) => seen.has(name)), "the watch has every object");
  assert(errors.length === 0, `${errors.length} calls failed:\n${errors.join("\n")}`);
  ending.abort();
  const stored = new Set((await api.call("GET", PATH)).body.items!.map(({ metadata }) => metadata!.name));
  assert.deepEqual(created.filter((name) => !stored.has(name)), [], "objects were lost");
  const summary = `${created.length} objects; the longest creation or event took ${longest.ms} ms`;
  if (longest.ms > msMax) throw new TooSlow(summary, Date.now() - longest.startMs);
  return summary;
}
