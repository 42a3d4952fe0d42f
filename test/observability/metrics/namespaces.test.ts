import { expect, test } from "bun:test";
import { bytesFromLatin1 as bytes } from "../../../src/base/bytes.ts";
import { namespacesOf } from "../../../src/cli/health/measure.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Namespaces } from "../../../src/gen/keelson/v1/namespace_pb.ts";
import { findingsOf } from "../../../src/cluster/membership/mod.ts";
import { namespaceMetrics } from "../../../src/observability/metrics/mod.ts";
import { metricsText } from "../../../src/observability/prometheus/mod.ts";
import { TestMember } from "../../harness/member.ts";

test("the fullest 100 tenants have series, and none is named on a page that tenants can read", async () => {
  const member = await TestMember.start({ txnOperationsMax: 500 });
  const definition = { name: bytes('a"\xff'), prefix: bytes("/"), each: true, limits: { bytes: 1000n } };
  await member.call(Namespaces.method.create, definition);
  const success = Array.from({ length: 400 }, (_, i) => ({
    request: { case: "requestPut", value: { key: bytes(`/${i + 100}/`), value: new Uint8Array(i * 7 % 400) } } as const,
  }));
  await member.call(KV.method.txn, { success });
  const page = (namesTenants: boolean) =>
    metricsText(namespaceMetrics(member.member.facade.namespaces.report(), namesTenants));
  const sizes = [...page(true).matchAll(/^keelson_namespace_bytes\{name="a\\"\\\\xff",prefix="\/\d+\/"\} (\d+)$/gm)];
  expect(sizes.map(([, size]) => Number(size))).toEqual(Array.from({ length: 100 }, (_, i) => 404 - i));
  expect(page(false).split("\n").filter((line) => line.startsWith("keelson")))
    .toEqual([
      "keelson_namespaces 1",
      "keelson_namespaces_ignored 0",
      "keelson_namespaces_partly_enforced 0",
      "keelson_namespaces_history_full 0",
      expect.stringContaining("keelson_namespaces_committed_ratio 0.00018"),
      "keelson_namespace_quota_ratio 0.404",
    ]);
});

test("tenants at their history limit are counted, also on a page that names none", async () => {
  const member = await TestMember.start();
  await member.call(Namespaces.method.create, { name: bytes("a"), prefix: bytes("/"), limits: { historyBytes: 5n } });
  for (let count = 0; count < 2; count++) {
    await member.call(KV.method.put, { key: bytes("/key"), value: bytes("value") });
  }
  expect(metricsText(namespaceMetrics(member.member.facade.namespaces.report(), false)))
    .toContain("keelson_namespaces_history_full 1\n");
});

test("status names the members that enforce nothing, once there are namespaces", () => {
  const response = {
    leader: 1n,
    commitIndex: 1,
    appliedIndex: 1,
    version: "3.7.1",
    dataSize: 0,
    quotaSize: 0,
    tookMs: 1,
  };
  const findings = (namespaceCount: number, ignoredCount: number, committedRatio = 1, partlyEnforcedCount = 0) => {
    const report = {
      namespaceCount,
      ignoredCount,
      committedRatio,
      partlyEnforcedCount,
      historyFullCount: 0,
      tenants: [],
    };
    const keelson = metricsText(namespaceMetrics(report, false));
    const members = [keelson, 'etcd_server_version{server_version="3.7.1"} 1\n', "a proxy's page"].map((page, i) => (
      {
        id: BigInt(i + 1),
        name: `m${i + 1}`,
        isLearner: false,
        response,
        problem: "",
        conditions: [],
        measured: namespacesOf(page),
      }
    ));
    return findingsOf({ members }).map(({ text }) => text);
  };
  expect(findings(0, 0)).toEqual([]);
  expect(findings(1, 0)).toEqual(["are not enforced by m2: etcd enforces no limits"]);
  expect(findings(0, 0, 1.5)).toEqual(["have quotas that add up to 150% of the cluster's"]);
  expect(findings(0, 1)).toEqual(["have 1 ignored definition, whose limits are not enforced"]);
  expect(findings(1, 0, 1, 1)).toContain("are only partly enforced by m1: an older Keelson ignores newer limits");
});
