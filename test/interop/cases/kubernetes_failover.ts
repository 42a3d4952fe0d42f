import assert from "node:assert/strict";
import { delay, until } from "../../harness/until.ts";
import { Cluster, THREE } from "../cluster/cluster.ts";
import type { Case } from "../context.ts";
import { successorOf } from "../failover/operator.ts";
import { ApiServer } from "../kubernetes/api_server.ts";
import { API_SERVER } from "../kubernetes/install.ts";

const PATH = "/api/v1/namespaces/default/configmaps";
const WRITER_COUNT = 8;
const PAUSE_MS = 20;
const KILL_COUNT = 3;
/** So many creations end before and after each kill. */
const CREATIONS_PER_STEP = 100;

export const kubernetesFailover: Case = {
  name: "kubernetes_failover",
  about: "an API server that uses one follower, as under kubeadm, creates objects without an error while leaders die",
  nightly: "needs the API server of Kubernetes",
  needs: [API_SERVER],
  isTimed: true,
  async run(context) {
    const cluster = await Cluster.start(context, THREE, { tls: "mutual" }), file = (name: string) => cluster.path(name);
    const [local, remote] = cluster.members;
    const files = { authority: file("ca.crt"), certificate: file("server.crt"), key: file("server.key") };
    const api = await ApiServer.start(context, local.secureUrl, files, []);
    await until(
      async () => (await api.call("GET", "/api/v1/namespaces/default")).code === 200,
      "the default namespace",
    );

    const created: string[] = [], errors: string[] = [];
    let nameCount = 0, longestMs = 0, isOver = false;
    const writers = Promise.all(Array.from({ length: WRITER_COUNT }, async () => {
      for (; !isOver; await delay(PAUSE_MS)) {
        const name = `object-${nameCount++}`, startMs = performance.now();
        const { code, body } = await api.call("POST", PATH, { metadata: { name } })
          .catch(({ message }) => ({ code: 0, body: { message } }));
        longestMs = Math.max(longestMs, performance.now() - startMs);
        if (code === 201) created.push(name);
        else errors.push(`${name}: ${code} ${body.message}`);
      }
    }));
    const advance = () => {
      const goal = created.length + errors.length + CREATIONS_PER_STEP;
      return until(() => created.length + errors.length >= goal, "the API server responds");
    };
    try {
      for (let i = 0; i < KILL_COUNT; i++) {
        await cluster.moveLeader(remote);
        await advance();
        await remote.stop("SIGKILL");
        await successorOf(cluster, remote);
        await advance();
        await cluster.restart(remote);
      }
    } finally {
      isOver = true;
      await writers;
    }
    assert(errors.length === 0, `${errors.length} creations failed:\n${errors.join("\n")}`);
    const stored = new Set((await api.call("GET", PATH)).body.items!.map(({ metadata }) => metadata!.name));
    assert.deepEqual(created.filter((name) => !stored.has(name)), [], "objects were lost");
    return `${created.length} objects through ${KILL_COUNT} kills; the longest creation took ${
      Math.round(longestMs)
    } ms`;
  },
};
