/** These tests fail when a .proto file gains a service, an RPC or a field that the proxy would mishandle. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { create, type DescField, type DescMessage, type DescMethod, ScalarType, toBinary } from "@bufbuild/protobuf";
import { serviceDescriptors } from "../../../../src/api/mod.ts";
import { utf8 } from "../../../../src/base/bytes.ts";
import { connect } from "../../../../src/client/grpc/mod.ts";
import { KV, RangeRequest } from "../../../../src/client/messages/mod.ts";
import type { Client } from "../../../../src/client/mod.ts";
import { MemberListRequestSchema } from "../../../../src/gen/etcdserverpb/cluster_pb.ts";
import * as kv from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { LeaseKeepAliveRequestSchema } from "../../../../src/gen/etcdserverpb/lease_pb.ts";
import * as watch from "../../../../src/gen/etcdserverpb/watch_pb.ts";
import { Namespace } from "../../../../src/server/proxy/grpc/namespace.ts";
import { RangeCache } from "../../../../src/server/proxy/grpc/range_cache.ts";
import { ROUTES } from "../../../../src/server/proxy/grpc/routes.ts";
import { pathOf } from "../../../../src/transport/rpc/call/mod.ts";
import { decodeRangeRequest } from "../../../../src/transport/wire/mod.ts";
import { until } from "../../../harness/until.ts";
import { startServer, type TestServer } from "../../../http/support.ts";
import { startProxy, type TestProxy } from "./support.ts";

const KEY = "key";

let member: TestServer;
let leasing: TestProxy;
let direct: Client;
let proxied: Client;
beforeAll(async () => {
  member = await startServer();
  direct = connect(member.url);
  leasing = await startProxy(member.url, { leasingPrefix: "leasing/", nowMs: () => 0 });
  proxied = leasing.connect();
  // The version is 2, the create revision 3, and the mod revision 4.
  for (const key of ["other", KEY, KEY]) await direct.put(key, "value");
  await until(async () => {
    await proxied.get(KEY);
    return await direct.get(`leasing/${KEY}`) !== undefined;
  }, "the proxy owns the key");
});
afterAll(async () => {
  await leasing.stop();
  direct.close();
  await member.stop();
});

test("every RPC of a member has a row in routes.ts", () => {
  expect(serviceDescriptors.flatMap(({ methods }) => methods).filter((rpc) => !ROUTES.has(rpc)).map(pathOf)).toEqual(
    [],
  );
});

test("the proxy serves exactly the RPCs that routes.ts says", () => {
  const routed = [...ROUTES].filter(([, { action }]) => action !== "not served");
  expect(leasing.proxy.methods.map(({ path, kind }) => `${path} ${kind}`).sort())
    .toEqual(routed.map(([rpc]) => `${pathOf(rpc)} ${rpc.methodKind}`).sort());
});

/** Bytes fields that cross a proxy with a namespace unchanged, on purpose. */
const UNTRANSLATED = [
  // Roles belong to the whole cluster.
  "Permission.key",
  "Permission.range_end",
  "AuthRoleRevokePermissionRequest.key",
  "AuthRoleRevokePermissionRequest.range_end",
  // Relative to CheckPlanRequest.prefix.
  "PlanPart.key",
  "PlanScope.prefix",
  "CheckPlanResponse.boundaries",
];

function bytesFieldsOf({ input, output }: DescMethod): DescField[] {
  const types = new Set([input, output]);
  for (const { fields } of types) for (const { message } of fields) if (message !== undefined) types.add(message);
  return [...types].flatMap(({ fields }) => fields).filter(({ scalar }) => scalar === ScalarType.BYTES);
}

test("a field that could hold a key has a rule in namespace.ts, and routes.ts translates its RPC", () => {
  const ruled = new Set(new Namespace(utf8("ns/")).rules.keys().map(({ name }) => name));
  const missed = [...ROUTES].flatMap(([rpc, { action, inNamespace }]) => {
    const isTranslated = inNamespace === "translate";
    if (action === "built on" || action === "not served" || (inNamespace !== undefined && !isTranslated)) return [];
    return bytesFieldsOf(rpc).filter(({ parent }) => !(isTranslated && ruled.has(parent.name)))
      .map(({ parent, name }) => `${parent.name}.${name}`).filter((field) => !UNTRANSLATED.includes(field))
      .map((field) => `${field} in ${pathOf(rpc)}`);
  });
  expect(missed).toEqual([]);
});

/** Values other than the default, on both sides of what KEY holds. */
function samplesOf(field: DescField): unknown[] {
  if (field.fieldKind === "enum") return field.enum.values.slice(1).map(({ number }) => number);
  const numbers = [1, 2, 3, 4, 5, 1000];
  const texts = ["a", "k", "v", "value", "z"];
  const samples: Partial<Record<ScalarType, unknown[]>> = {
    [ScalarType.BOOL]: [true],
    [ScalarType.INT32]: [-1, ...numbers],
    [ScalarType.UINT32]: numbers,
    [ScalarType.INT64]: [-1, ...numbers].map(BigInt),
    [ScalarType.UINT64]: numbers.map(BigInt),
    [ScalarType.STRING]: texts,
    [ScalarType.BYTES]: texts.map(utf8),
  };
  const found = field.fieldKind === "scalar" ? samples[field.scalar] : undefined;
  if (found === undefined) throw new Error(`add sample values for ${field}`);
  return found;
}

const encodedRange = (fields: object): Uint8Array =>
  toBinary(kv.RangeRequestSchema, create(kv.RangeRequestSchema, { key: utf8(KEY), ...fields }));

for (const field of kv.RangeRequestSchema.fields) {
  test(`leasing.ts responds to RangeRequest.${field.name} as a member does`, async () => {
    for (const value of samplesOf(field)) {
      const request = RangeRequest.decode(encodedRange({ [field.localName]: value }));
      const outcome = (client: Client) =>
        client.call(KV.range, request).then((response) => ({ ...response, header: undefined }), String);
      expect([value, await outcome(proxied)]).toEqual([value, await outcome(direct)]);
    }
  });

  if (field === kv.RangeRequestSchema.field.serializable) continue;
  test(`the cache key (rangeQueryId) includes RangeRequest.${field.name}`, () => {
    const cache = new RangeCache();
    const values = [undefined, ...samplesOf(field)];
    for (const value of values) {
      const request = decodeRangeRequest(encodedRange({ serializable: true, [field.localName]: value }));
      cache.add(request, "", utf8("response"), 1, 0);
    }
    expect(cache.count).toBe(values.length);
  });
}

/**
 * Requests whose meaning the proxy depends on, with the fields that it is known to handle. Before you add a field here,
 * check that the assumption still holds, or change the file that makes it.
 */
const ASSUMPTIONS: [assumption: string, message: DescMessage, fields: string][] = [
  [
    "written_keys.ts: a put changes one key, at once",
    kv.PutRequestSchema,
    "key value lease prev_kv ignore_value ignore_lease",
  ],
  ["written_keys.ts: a deletion changes only its range", kv.DeleteRangeRequestSchema, "key range_end prev_kv"],
  [
    "written_keys.ts, leasing.ts: a transaction has two branches, and can be nested",
    kv.TxnRequestSchema,
    "compare success failure",
  ],
  [
    "written_keys.ts: it knows every operation",
    kv.RequestOpSchema,
    "request_range request_put request_delete_range request_txn",
  ],
  ["kv.ts: a compaction removes only what precedes its revision", kv.CompactionRequestSchema, "revision physical"],
  [
    "watch.ts: it handles every kind of request",
    watch.WatchRequestSchema,
    "create_request cancel_request progress_request",
  ],
  ["watch.ts: a cancellation is only an ID", watch.WatchCancelRequestSchema, "watch_id"],
  ["watch_group.ts: all progress requests are equal", watch.WatchProgressRequestSchema, ""],
  [
    "watch_group.ts: watchers with an equal watchedRange can be merged, and created again at a later revision",
    watch.WatchCreateRequestSchema,
    "key range_end start_revision progress_notify filters prev_kv watch_id fragment",
  ],
  ["lease.ts: all renewals of a lease are equal", LeaseKeepAliveRequestSchema, "ID"],
  ["cluster.ts: the list of proxies does not depend on the request", MemberListRequestSchema, "linearizable"],
];

test.each(ASSUMPTIONS)("no new field challenges %s", (_, message, known) => {
  expect(message.fields.filter(({ name }) => !known.split(" ").includes(name)).map(String)).toEqual([]);
});
