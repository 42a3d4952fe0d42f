import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { Cluster, HASTY, THREE } from "../cluster/cluster.ts";
import { hasKey, launchEtcd, launchManaged, put, SELF_MANAGED, voters, waitsFor } from "../cluster/self_managed.ts";
import type { Case } from "../context.ts";

export const autopilot: Case = {
  name: "autopilot",
  about: "members with --cluster-peers wait for each other, found a cluster, replace a wiped disk, shrink and grow",
  async run(context) {
    const sizeFile = join(context.directory, "size");
    const metricsUrl = `http://127.0.0.1:${context.takePort()}`;
    const cluster = new Cluster(context, THREE, { ...SELF_MANAGED, flags: ["--cluster-size-file", sizeFile, HASTY] });
    const [m0, m1, m2] = cluster.members;
    writeFileSync(sizeFile, "3\n");
    m0.spawn("--listen-metrics-urls", metricsUrl);
    m1.spawn();
    const probe = (path: string) => fetch(metricsUrl + path, { signal: AbortSignal.timeout(2000) });
    const reason = () => probe("/readyz").then((response) => response.text(), () => "");
    await until(async () => (await reason()).includes(`waiting for ${m2.peerUrl}`), "m0 names the missing peer");
    await until(() => probe("/livez").then(({ ok }) => ok, () => false), "m0 is alive while it waits");
    await waitsFor(m1, /a new cluster needs/);

    m2.spawn();
    const founders = await voters(cluster, "m0,m1,m2");
    await put(m0);

    await m2.stop("SIGKILL");
    m2.wipe();
    m2.spawn();
    const healed = await voters(cluster, "m0,m1,m2", founders.m2);
    assert.deepEqual([healed.m0, healed.m1], [founders.m0, founders.m1]);
    await hasKey(m2);

    writeFileSync(sizeFile, "1\n");
    await voters(cluster, "m0");
    await until(() =>
      [m1, m2].every((one) => readdirSync(one.dataDirectory).some((name) => name.startsWith("removed-")))
    );
    writeFileSync(sizeFile, "3\n");
    await voters(cluster, "m0,m1,m2");
    await hasKey(m1);
  },
};

export const autopilotAdoption: Case = {
  name: "autopilot_adoption",
  about:
    "a cluster of etcd moves to --cluster-peers member by member, heals a wiped disk, and etcd takes a member back",
  async run(context) {
    const cluster = new Cluster(context, THREE, SELF_MANAGED);
    const [m0, , m2] = cluster.members;
    for (const member of cluster.members) launchEtcd(member);
    const before = await voters(cluster, "m0,m1,m2");
    await put(m0);
    for (const member of cluster.members) {
      await member.stop("SIGTERM");
      launchManaged(member);
      await hasKey(member);
    }
    assert.deepEqual(await voters(cluster, "m0,m1,m2"), before);

    await m2.stop("SIGKILL");
    m2.wipe();
    m2.spawn();
    await voters(cluster, "m0,m1,m2", before.m2);
    await m2.stop("SIGTERM");
    launchEtcd(m2);
    await hasKey(m2);
  },
};
