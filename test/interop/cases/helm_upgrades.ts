/** The chart's pre-upgrade check under Helm and as Argo CD runs it, and the upgrade from the last release. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { join } from "node:path";
import { builtCheckoutOf } from "../../drill/site/programs.ts";
import { LAST_RELEASE } from "../../runner/last_release.ts";
import type { Case } from "../context.ts";
import { CHART, CORE, JOBS, NAME, NAMESPACE, TIER_REASON } from "../helm/release.ts";
import { POD_NEEDS, Worker } from "../helm/worker.ts";

/** Argo CD renders the chart without a cluster, and runs the hook before every sync. Resolves to the Job's log. */
async function runPreSync(worker: Worker, values: object): Promise<string> {
  const { release } = worker.node;
  const objects = await release.render<{ metadata: { name: string; annotations?: Record<string, string> } }>(
    values,
    CHART,
    `--namespace=${NAMESPACE}`,
  );
  const hooks = objects.filter(({ metadata }) => metadata.annotations?.["helm.sh/hook"] === "pre-upgrade");
  strictEqual(hooks.length, 1);
  await release.send("POST", JOBS, hooks[0]);
  try {
    return await worker.completeJob("pre-upgrade");
  } finally {
    await release.send("DELETE", `${JOBS}/${hooks[0].metadata.name}`, { propagationPolicy: "Background" });
  }
}

export const helmRepair: Case = {
  name: "helm_repair",
  about: "with a member down, no upgrade takes a pod that the quorum needs, and one that repairs it is possible",
  timeoutMs: 1_800_000,
  release: TIER_REASON,
  needs: POD_NEEDS,
  async run(context) {
    const worker = await Worker.start(context);
    const { release } = worker.node;
    const withTag = (tag: string, more: object = {}): object => ({ image: { tag }, ...more });
    /** The pod stays Pending until it has this image. */
    const breakUntil = async (ordinal: number, tag: string): Promise<void> => {
      const name = `${NAME}-${ordinal}`;
      worker.isUnschedulable = ({ metadata, spec }) =>
        metadata.name === name && !spec.containers[0].image.endsWith(tag);
      await worker.crash(ordinal);
      await worker.runUntil(`${name} is Pending`, async () => await release.get(`${CORE}/pods/${name}`) !== undefined);
    };
    match(await runPreSync(worker, withTag("first")), /may begin: no member has a pod/);
    await release.apply(withTag("first"));
    await worker.settle(3);
    match(await runPreSync(worker, withTag("second")), /may begin: 3 of 3 members are ready/);

    await breakUntil(0, "second");
    await rejects(runPreSync(worker, withTag("second")), /cannot spare a member: 2 of 3 .*updateStrategy=OnDelete/s);
    await release.expectRefusal(withTag("second"), /a pod that the quorum needs. Not ready: db-keelson-0\./);
    // An upgrade that restarts nothing is not held up.
    await release.apply(withTag("first", { auth: { users: [{ name: "late" }] } }));
    await release.apply(withTag("second", { updateStrategy: "OnDelete" }));
    await release.expectRefusal(withTag("second"), /a pod that the quorum needs/);
    await release.send("DELETE", `${CORE}/pods/${NAME}-0`);
    await worker.runUntil("the repaired pod is ready", () => worker.ready.length === 3);
    await release.apply(withTag("second"));
    await worker.settle(3);

    // An update begins with the highest pod, so here only the Job objects. Helm shows its log.
    await breakUntil(2, "third");
    const before = worker.members;
    await release.expectRefusal(withTag("third"), /cannot spare a member: 2 of 3 .*preUpgradeCheck=false/s);
    deepStrictEqual(worker.members.map((pod, ordinal) => pod === before[ordinal]), [true, true]);
    await release.apply(withTag("third", { preUpgradeCheck: false }));
    await release.send("DELETE", `${CORE}/pods/${NAME}-2`);
    await worker.settle(3);

    await breakUntil(0, "never");
    strictEqual((await release.helm("uninstall", "db")).code, 0);
    await worker.drain();
  },
};

export const helmFromRelease: Case = {
  name: "helm_from_release",
  about: "the chart and image of the last release upgrade with --reuse-values, and go back",
  timeoutMs: 1_800_000,
  release: TIER_REASON,
  needs: POD_NEEDS,
  async run(context) {
    const checkout = builtCheckoutOf(LAST_RELEASE);
    const worker = await Worker.start(context);
    const { release, images } = worker.node;
    images.set("released", [join(checkout, "dist/keelson")]);
    const upgrade = async (chart: string, repository: string): Promise<void> => {
      await release.shell(`helm upgrade --install db ${chart} --reuse-values --set image.repository=${repository}`);
      await worker.settle(3);
    };
    const released = join(checkout, "deploy/helm/keelson");
    await upgrade(released, "released");
    strictEqual((await worker.members[0].keelson("put", "kept", "value")).code, 0);

    for (const [chart, repository] of [[CHART, "keelson"], [released, "released"]]) {
      await upgrade(chart, repository);
      for (const pod of worker.members) {
        strictEqual((await pod.keelson("get", "kept", "--print-value-only")).output, "value\n");
      }
    }
    strictEqual((await release.helm("uninstall", "db")).code, 0);
    await worker.drain();
  },
};
