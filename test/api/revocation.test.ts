/** keelson.v1.Auth/RevokeCertificates on simulated members. */

import { fromBinary } from "@bufbuild/protobuf";
import { afterEach, expect, test } from "bun:test";
import { find } from "../../src/base/conditions/condition.ts";
import { Auth } from "../../src/gen/keelson/v1/auth_pb.ts";
import { Inspect, OverviewResponseSchema } from "../../src/gen/keelson/v1/inspect_pb.ts";
import { untilEqual } from "../member/cluster_support.ts";
import { at, cluster, follower, leader, logIn, start } from "../member/tokens/support.ts";

const { revokeCertificates, certificateGeneration } = Auth.method;

afterEach(() => cluster.stopAll());

async function startAsRoot(count?: number): Promise<string> {
  await start(count);
  return await logIn("root");
}

test("a user gets exactly the requested generation, never a lower one, and a repetition writes nothing", async () => {
  const token = await startAsRoot();
  const root = at(follower, token);
  const generationAfter = async (generation: number) =>
    (await root.call(revokeCertificates, { user: "a b\nc", generation })).revocation!.generation;
  expect([await generationAfter(1), await generationAfter(8)]).toEqual([1, 8]);
  const { revision } = follower.running.keyspace.auth;
  expect([await generationAfter(8), await generationAfter(2)]).toEqual([8, 8]);
  expect(follower.running.keyspace.auth.revision).toBe(revision);
  for (const serial of ["00:0A:BC", "abc"]) {
    expect(await root.call(revokeCertificates, { serial })).toMatchObject({
      unconfirmedMembers: [],
      unknownMembers: [],
    });
  }
  for (const { running } of [leader, ...cluster.others(leader)]) {
    expect(running.revokedCertificates.current).toEqual({
      serials: new Set(["0abc"]),
      generations: new Map([["a b\nc", 8]]),
    });
    // The text of generation 1 is kept too.
    expect(running.keyspace.auth.permissions("keelson:revoked-certificates")).toHaveLength(3);
  }
  expect((await root.call(certificateGeneration, { user: "a b\nc" })).generation).toBe(8);
  expect((await root.call(certificateGeneration, { user: "a" })).generation).toBe(0);
});

test.each([
  {},
  { user: "a", serial: "1f" },
  { serial: "xyz" },
  { serial: "1f", generation: 1 },
  { user: "a" },
  { user: "a", generation: 1_000_000_000 },
])("%j is refused, and changes nothing", async (request) => {
  const token = await startAsRoot(1);
  const { revision } = leader.running.keyspace.auth;
  expect(await at(leader, token).errorOf(revokeCertificates, request)).toStartWith("3 keelson: invalid revocation");
  expect(leader.running.keyspace.auth.revision).toBe(revision);
});

test("an older member fails a revocation, and is reported once anything is revoked", async () => {
  const token = await startAsRoot();
  const root = at(leader, token);
  const reported = () => find(leader.running.conditions, "REVOCATIONS_UNENFORCED");
  cluster.network.withoutFences.add(follower.running.id);
  expect(await root.errorOf(revokeCertificates, { user: "a", generation: 1 })).toContain(
    `certificate: ${follower.name};`,
  );
  expect([leader.running.revokedCertificates.generationOf("a"), reported()]).toEqual([0, undefined]);
  cluster.network.withoutFences.clear();
  await root.call(revokeCertificates, { user: "a", generation: 1 });
  expect(reported()).toBeUndefined();
  cluster.network.withoutFences.add(follower.running.id);
  expect(reported()).toMatchObject({ effect: "lapse", facts: { members: [follower.name] } });
  const overview = fromBinary(
    OverviewResponseSchema,
    (await cluster.wait(root.stream(Inspect.method.overview, {}).receive())) as Uint8Array,
  );
  expect(overview.summary).toEndWith(`tolerates 1 failure; revoked certificates may be accepted by ${follower.name}`);
  expect(overview.findings.filter(({ code }) => code === "REVOCATIONS_UNENFORCED")).toHaveLength(1);
});

test("a member whose release is unknown is named as such", async () => {
  const token = await startAsRoot();
  cluster.network.ofUnknownRelease.add(follower.running.id);
  const { unknownMembers } = await at(leader, token).call(revokeCertificates, { user: "a", generation: 1 });
  expect(unknownMembers).toEqual([follower.name]);
});

test("a member that is cut off is named, and learns of the revocation later", async () => {
  const token = await startAsRoot();
  cluster.isolate(follower);
  const { unconfirmedMembers } = await at(leader, token).call(revokeCertificates, { user: "a", generation: 1 });
  expect(unconfirmedMembers).toEqual([follower.name]);
  cluster.network.heal();
  await untilEqual(cluster);
  expect(follower.running.revokedCertificates.generationOf("a")).toBe(1);
});
