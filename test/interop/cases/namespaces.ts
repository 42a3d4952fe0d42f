import { doesNotMatch, equal, match } from "node:assert";
import { join } from "node:path";
import { connect } from "../../../src/client/grpc/mod.ts";
import { until } from "../../harness/until.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import type { Case, Context } from "../context.ts";
import { Commands } from "../tenants/commands.ts";

const OVER_QUOTA = /ResourceExhausted.*namespace quota exceeded/;

/** A member that misses one round of `churn` needs a snapshot. */
const SNAPSHOT_FLAGS = ["--snapshot-count", "20", "--snapshot-catchup-entries", "5"];

export const namespacesRecount: Case = {
  name: "namespaces_recount",
  isTimed: true,
  about: "usage equals a recount, and quotas hold, after a snapshot, a leader change, a kill and a restore",
  async run(context) {
    const cluster = await Cluster.start(context, ["subject", "subject", "subject"], { flags: SNAPSHOT_FLAGS });
    const at = (member: Member) => commandsAt(context, member);
    const first = await cluster.leader();
    const [away, third] = cluster.members.filter((member) => member !== first) as [Member, Member];
    await at(first).keelson("namespace", "create", "acme", "--prefix", "/acme/");
    await churn(first, 0);

    await away.stop("SIGKILL");
    await defineMore(at(first));
    await churn(first, 1);
    await cluster.restart(away);
    await until(
      () => cluster.members.some((one) => one.log().includes('"sent database snapshot')),
      "a snapshot was sent",
      SETTLING,
    );
    await expectEnforced(at(away), "after a snapshot");

    await cluster.moveLeader(away);
    await churn(third, 2);
    await Promise.all(cluster.members.map((member) => expectEnforced(at(member), "after a leader change")));

    const snapshot = join(context.directory, "snapshot.db");
    await at(away).etcdctl("snapshot", "save", snapshot);
    await cluster.stop();
    await Promise.all(cluster.members.map((member) => cluster.restart(member)));
    await Promise.all(cluster.members.map((member) => expectEnforced(at(member), "after a restart")));
    await cluster.stop();

    const restored = new Cluster(context);
    const only = restored.place("subject");
    await at(only).keelson(
      ...["snapshot", "restore", snapshot, "--data-dir", only.dataDirectory, "--name", only.name],
      ...["--initial-cluster", restored.initialCluster, "--initial-advertise-peer-urls", only.peerUrl],
    );
    await restored.restart(only);
    await expectEnforced(at(only), "after a restore");
  },
};

export const namespacesEtcd: Case = {
  name: "namespaces_etcd",
  isTimed: true,
  about:
    "etcd 3.7.5 takes over a directory with namespaces and enforces nothing, as status says; Keelson takes it back",
  async run(context) {
    const cluster = await Cluster.start(context, ["subject", "subject", "subject"]);
    const leader = await cluster.leader();
    const swapped = cluster.members.find((member) => member !== leader)!;
    const [ours, theirs] = [commandsAt(context, leader), commandsAt(context, swapped)];
    await ours.keelson("namespace", "create", "acme", "--prefix", "/acme/");
    await defineMore(ours);
    await churn(leader, 0);
    doesNotMatch(await ours.keelson("status"), NOT_ENFORCED);

    await swapped.stop("SIGTERM");
    swapped.kind = "etcd";
    await cluster.restart(swapped);
    await cluster.moveLeader(swapped);
    await churn(swapped, 1);
    await theirs.etcdctl("put", "/full/through-etcd", "1");
    await cluster.compare();
    await expectEnforced(ours, "beside etcd");
    equal((await ours.namespace("full")).usage.keys, 2);
    await until(
      async () => {
        const line = (await ours.keelson("status")).split("\n").find((line) => NOT_ENFORCED.test(line));
        return line?.includes(swapped.name) === true;
      },
      "status names etcd's member",
      SETTLING,
    );
    await theirs.refused("keelson", ["namespace", "list"], /^Error: namespaces are not supported by 127\.0\.0\.1/);
    match(await commandsAt(context, swapped, leader).keelson("namespace", "list"), /acme/);

    await swapped.stop("SIGTERM");
    swapped.kind = "subject";
    await cluster.restart(swapped);
    await expectEnforced(theirs, "after etcd");
    await cluster.compare();
  },
};

const NOT_ENFORCED = /not enforced by/;

function commandsAt(context: Context, ...members: Member[]): Commands {
  return new Commands(context, ["--endpoints", members.map(({ endpoint }) => endpoint).join(",")]);
}

async function defineMore(commands: Commands): Promise<void> {
  await commands.keelson("namespace", "create", "teams", "--prefix", "/teams/", "--each");
  await commands.keelson("namespace", "create", "full", "--prefix", "/full/", "--keys", "1");
  await commands.etcdctl("put", "/full/only", "1");
}

async function expectEnforced(commands: Commands, when: string): Promise<void> {
  await Promise.all(["acme", "teams", "full"].map((name) => commands.expectRecount(name, when)));
  await commands.refused("etcdctl", ["put", "/full/more", "1"], OVER_QUOTA);
}

/** Creates, changes and deletes keys in every possible way. */
async function churn(member: Member, round: number): Promise<void> {
  using etcd = connect(member.endpoint);
  await Promise.all(["/acme/", "/teams/", "/teams/red/", `/teams/${round}/`].map(async (prefix) => {
    const lease = await etcd.lease(60);
    await Promise.all(Array.from({ length: 30 }, (_, at) => etcd.put(prefix + at, "x".repeat(at * (round + 1)))));
    await etcd.put(`${prefix}leased`, "gone with its lease", { lease });
    await etcd.deleteAll(`${prefix}2`);
    await etcd.delete(`${prefix}1${round}`);
    await lease.revoke();
  }));
}
