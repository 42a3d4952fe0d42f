/** How the chart paces a rolling update, with the readiness delay in real time. */
import { deepStrictEqual, ok } from "node:assert/strict";
import type { Case, Context } from "../context.ts";
import { NAME, TIER_REASON } from "../helm/release.ts";
import { POD_NEEDS, Worker } from "../helm/worker.ts";
import { STATEFUL_SET_CONTROLLER_1_37 } from "../kubernetes/install.ts";

const DNS_CACHE_MS = 30_000;

function expectPauses({ members }: Worker): void {
  const [last, middle, earliest] = members.map(({ createdMs }) => createdMs);
  const pauseMs = Math.min(last - middle, middle - earliest);
  ok(pauseMs > DNS_CACHE_MS, `the update paused for only ${pauseMs} ms`);
}

async function scaleFromOne(context: Context, statefulSetController?: string): Promise<Worker> {
  const worker = await Worker.start(context, { statefulSetController, delaysReadiness: true });
  const { release } = worker.node;
  await release.apply({ size: 1 });
  await worker.settle(1);
  const [first] = worker.members;
  deepStrictEqual(first.object.spec.containers[0].readinessProbe.initialDelaySeconds, undefined);
  await release.apply({ size: 3 });
  await worker.settle(3);
  ok(worker.members[0] === first, "scaling has restarted the pod");
  return worker;
}

async function expectPacedUpdate(context: Context, statefulSetController?: string): Promise<void> {
  const worker = await scaleFromOne(context, statefulSetController);
  const { release } = worker.node;
  // The pods have only just become ready. The worker fails if the update takes the quorum.
  await release.apply({ image: { tag: "second" } });
  await worker.settle(3);
  expectPauses(worker);

  // After a restart of all pods, the members serve long before any pod is ready.
  for (const ordinal of [0, 1, 2]) await worker.crash(ordinal);
  await worker.runUntil(
    "all members are healthy",
    async () =>
      worker.members.length === 3 && (await worker.members[0].keelson("endpoint", "health", "--cluster")).code === 0,
  );
  const old = worker.members;
  deepStrictEqual(worker.ready, []);
  await release.apply({ image: { tag: "third" } });
  await worker.runUntil("a pod is replaced", () => worker.members.some((pod) => !old.includes(pod)));
  deepStrictEqual(old.map(({ isStopped }) => isStopped), [false, false, true]);
}

const ROLLOUT = { timeoutMs: 900_000, release: TIER_REASON };

export const helmRollout: Case = {
  ...ROLLOUT,
  name: "helm_rollout",
  about:
    "under Kubernetes 1.34, an upgrade right after a scale-up or a restart replaces one pod at a time, with pauses",
  needs: POD_NEEDS,
  run: (context) => expectPacedUpdate(context),
};

export const helmRolloutNewest: Case = {
  ...ROLLOUT,
  name: "helm_rollout_1_37",
  about: "the same under the StatefulSet controller of 1.37, which deletes all unavailable pods at once",
  needs: [...POD_NEEDS, STATEFUL_SET_CONTROLLER_1_37],
  run: (context) => expectPacedUpdate(context, STATEFUL_SET_CONTROLLER_1_37.path),
};

export const helmRolloutRestart: Case = {
  ...ROLLOUT,
  name: "helm_rollout_restart",
  about: "`kubectl rollout restart` outlasts DNS caches after a scale-up from one pod, which has no readiness delay",
  needs: POD_NEEDS,
  async run(context) {
    const worker = await scaleFromOne(context);
    await worker.node.release.shell(`kubectl rollout restart statefulset/${NAME}`);
    await worker.settle(3);
    expectPauses(worker);
  },
};
