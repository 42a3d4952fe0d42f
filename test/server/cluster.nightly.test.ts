import { afterAll, expect, test } from "bun:test";
import { runTool } from "../cli/tool.ts";
import { until } from "../harness/until.ts";
import { Cluster, HASTY, initialCluster } from "../interop/cluster/cluster.ts";
import { TemporaryHost } from "../interop/cluster/host.ts";
import { builtExecutable } from "../runner/mod.ts";

const TIMEOUT_MS = 240_000;

const host = await TemporaryHost.create([builtExecutable()]);
const processes = new Cluster(host);
const place = (...names: string[]) => names.map((name) => processes.place({ name }));
let members = place("a", "b", "c");
const cluster = initialCluster(members);

afterAll(() => host.close());

test("three processes become a cluster by etcd's flags", async () => {
  for (const member of members) member.spawn("--initial-cluster", cluster, HASTY);
  for (const member of members) await member.ready();
  await members[0].put("key", "value");
  for (const member of members) expect(await member.get("key")).toBe("value");
  const statuses = await Promise.all(members.map((member) => processes.status(member)));
  expect(new Set(statuses.map(({ header }) => header.cluster_id)).size).toBe(1);
  expect(new Set(statuses.map(({ header }) => header.member_id)).size).toBe(3);
}, TIMEOUT_MS);

test("a leader that is told to stop hands over first, and exits, whatever its clients do", async () => {
  const leader = await processes.leader();
  const others = members.filter((member) => member !== leader);
  const watch = await fetch(`${leader.url}/v3/watch`, {
    method: "POST",
    body: JSON.stringify({ create_request: { key: btoa("key") } }),
  });
  let isBusy = true;
  const work = Array.from({ length: 8 }, async (_, i) => {
    while (isBusy) await leader.put(`busy${i}`, "value").catch(() => isBusy = false);
  });
  expect((await leader.stop("SIGTERM")).signal).toBe("SIGTERM");
  expect(leader.entries().map(({ msg }) => msg)).toContain("leadership transfer starting");
  expect(others).toContain(await processes.leader());
  isBusy = false;
  await Promise.all(work);
  await watch.body?.cancel().catch(() => {});
  await others[0].put("key", "without it");
  leader.spawn("--initial-cluster", cluster, HASTY);
  await leader.ready();
  expect(await leader.get("key")).toBe("without it");
}, TIMEOUT_MS);

test("a member whose disk was wiped is refused under its old identity, and told the way out", async () => {
  const member = members[2];
  await member.stop("SIGKILL");
  await processes.leader();
  member.wipe();
  for (const state of ["new", "existing"]) {
    member.spawn("--initial-cluster", cluster, "--initial-cluster-state", state);
    expect((await member.end).code).toBe(1);
    expect(String(member.entries().at(-1)!.error)).toMatch(/has already been bootstrapped.*etcdctl member remove/);
  }
}, TIMEOUT_MS);

test("a member with another token is a stranger: it says so and never takes part", async () => {
  const member = members[2];
  member.spawn("--initial-cluster", cluster, "--initial-cluster-token", "another");
  await member.logs("cluster ID mismatch");
  await members[0].logs("cluster ID mismatch");
  expect(await members[0].get("key")).toBe("without it");
  expect(member.entries().some(({ msg }) => msg.startsWith("published"))).toBe(false);
  await member.stop("SIGKILL");
  member.wipe();
}, TIMEOUT_MS);

test("a member is removed, which ends it, and another one takes its place", async () => {
  const [a, b] = members;
  const list = await a.call<{ members: { ID: string; name: string }[] }>("cluster/member/list", {});
  const idOf = (name: string) => list.members.find((member) => member.name === name)!.ID;
  await a.call("cluster/member/remove", { ID: idOf("c") });
  const [d] = place("d");
  await until(
    () => a.call("cluster/member/add", { peerURLs: [d.peerUrl] }).then(() => true, () => false),
    "d is added",
  );
  d.spawn("--initial-cluster", initialCluster([a, b, d]), "--initial-cluster-state", "existing", HASTY);
  await d.ready();
  expect(await d.get("key")).toBe("without it");

  await a.call("cluster/member/remove", { ID: idOf("b") });
  // As etcd ends: with 0 while it serves, and with 1 when it tries to come back.
  expect((await b.end).code).toBe(0);
  expect(b.entries().at(-1)!.msg).toBe("data-dir used by this member must be removed");
  b.spawn("--initial-cluster", cluster);
  expect((await b.end).code).toBe(1);
  expect(b.entries().at(-1)!.msg).toBe("data-dir used by this member must be removed");
  members = [a, d];
}, TIMEOUT_MS);

test("a member joins by itself, also where it was killed before it had a vote", async () => {
  const [a] = members;
  const [g] = place("g");
  const join = ["--join", a.url];
  g.spawn("--initial-cluster", "", ...join, "--join-as", "learner");
  // A learner serves no linearizable read.
  await g.logs("now serving peer/client/metrics");
  await g.stop("SIGKILL");
  g.spawn("--initial-cluster", "", ...join);
  await g.logs("this member has a vote");
  expect(await g.get("key")).toBe("without it");
  const { members: list } = await a.call<{ members: { ID: string; name: string }[] }>("cluster/member/list", {});
  await a.call("cluster/member/remove", { ID: list.find(({ name }) => name === "g")!.ID });
  expect((await g.end).code).toBe(0);
}, TIMEOUT_MS);

test("what is left of a cluster goes on as one of a single member, if it is forced", async () => {
  const [a, d] = members;
  await a.put("last", "value");
  await until(async () => await d.get("last") === "value", "both have it");
  // The commit index reaches d's WAL with the next entry, and in a cluster of two that entry commits only after it has.
  await a.put("fence", "value");
  for (const member of members) await member.stop("SIGKILL");
  d.spawn("--initial-cluster", cluster, "--force-new-cluster");
  await d.ready();
  expect([await d.get("key"), await d.get("last")]).toEqual(["without it", "value"]);
  const list = await d.call<{ members: { name: string }[] }>("cluster/member/list", {});
  expect(list.members.map(({ name }) => name)).toEqual(["d"]);
  await d.put("alone", "value");
  await d.stop("SIGTERM");
}, TIMEOUT_MS);

test("a survivor becomes a cluster of its own, with all that it had", async () => {
  const [a] = members;
  const { code, out } = await runTool(["recover", "--data-dir", a.dataDirectory, "--yes"], { program: "keelson" });
  expect([code, out]).toEqual([0, expect.stringContaining("a is now a single-member cluster")]);
  a.spawn("--initial-cluster", cluster);
  await a.ready();
  expect([await a.get("key"), await a.get("last")]).toEqual(["without it", "value"]);
  await a.put("alone", "value");
  await a.stop("SIGKILL");
}, TIMEOUT_MS);

test("a peer port in use is told as a client port is", async () => {
  const [a, b] = place("e", "f");
  a.spawn("--initial-cluster", initialCluster([a]));
  await a.ready();
  b.spawn("--initial-cluster", initialCluster([b]), "--listen-peer-urls", a.peerUrl);
  expect((await b.end).code).toBe(1);
  expect(b.entries().at(-1)!.error).toBe(
    `cannot listen on ${a.peerUrl}: address already in use (is another etcd or keelson running?)`,
  );
}, TIMEOUT_MS);
