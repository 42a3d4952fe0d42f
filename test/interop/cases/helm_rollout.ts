/** How the chart paces a rolling update, with the readiness delay in real time. */
import { deepStrictEqual, ok } from "node:assert/strict";
import type { Case, Context } from "../context.ts";
import { NAME, TIER_REASON } from "../helm/release.ts";
import { POD_NEEDS, Worker } from "../helm/worker.ts";
import { STATEFUL_SET_CONTROLLER_1_37 } from "../kubernetes/install.ts";

const DNS_CACHE_MS = 30_000;

async function expectPacedUpdate(context: Context, statefulSetController?: string): Promise<void> {
  const worker = await Worker.start(context, { statefulSetController, delaysReadiness: true });
  const { release } = worker.node;
  await release.apply({ size: 1 });
  await worker.settle(1);
  const [first] = worker.members;
  deepStrictEqual(first.object.spec.containers[0].readinessProbe.initialDelaySeconds, undefined);
  await release.apply({ size: 3 });
  await worker.settle(3);
  ok(worker.members[0] === first, "scaling has restarted the pod");

  // The pods have only just become ready. The worker fails if the update takes the quorum.
  await release.apply({ image: { tag: "second" } });
  await worker.settle(3);
  const [last, middle, earliest] = worker.members.map(({ createdMs }) => createdMs);
  const pauseMs = Math.min(last - middle, middle - earliest);
  ok(pauseMs > DNS_CACHE_MS, `the update paused for only ${pauseMs} ms`);

  // The members of the two new pods serve, so only the chart's own check can object.
  await worker.crash(1);
  await worker.crash(2);
  await worker.runUntil(
    "only the first pod is ready, and all members are healthy",
    async () =>
      worker.members.length === 3 && worker.ready.length === 1 &&
      (await worker.members[0].keelson("endpoint", "health", "--cluster")).code === 0,
  );
  await release.expectRefusal({ image: { tag: "third" } }, new RegExp(`Not ready: ${NAME}-1, ${NAME}-2\\.`));
}

const ROLLOUT = { timeoutMs: 900_000, release: TIER_REASON };

export const helmRollout: Case = {
  ...ROLLOUT,
  name: "helm_rollout",
  about: "under Kubernetes 1.34, an upgrade right after a scale-up replaces one pod at a time, and outlasts DNS caches",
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
