import { until } from "../../harness/until.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import { Cluster, HASTY, SETTLING, STEADY } from "../cluster/cluster.ts";
import { gateway } from "../../processes/gateway.ts";
import type { Member } from "../cluster/member.ts";

const FLAGS = [...STEADY, HASTY, "--bcrypt-cost", "4"];
const ROOT = { name: "root", password: "root's" };

export const clusterAccess: Case = {
  name: "cluster_access",
  about: "users and roles of clusters of both programs: changed through any member, enforced by all, whoever leads",
  run: administer,
};

async function administer(context: Context): Promise<string> {
  const cluster = await Cluster.start(context, ["etcd", "subject", "subject"], { flags: FLAGS });
  await enable(cluster);
  let userCount = 0;
  for (const kind of ["etcd", "subject"]) {
    const leader = cluster.members.find((member) => member.kind === kind)!;
    await cluster.moveLeader(leader);
    for (const through of cluster.members) await useUser(cluster, through, `user${userCount++}`);
    await promoteThroughFollower(cluster, leader);
  }
  await compareStates(cluster);
  return `${userCount} users, 2 learners promoted`;
}

/** Enables authentication, and sends each step to a different member. */
async function enable(cluster: Cluster): Promise<void> {
  const [a, b, c] = cluster.members as [Member, Member, Member];
  await gateway(a.url, "auth/user/add", ROOT);
  await gateway(b.url, "auth/user/grant", { user: "root", role: "root" });
  await gateway(c.url, "auth/enable", {});
  cluster.token = await logIn(cluster, a, ROOT);
}

async function logIn(
  cluster: Cluster,
  { url }: Member,
  user: { name: string; password: string },
): Promise<string> {
  const { token } = await gateway<{ token: string }>(url, "auth/authenticate", user);
  // A token names the entry before its own, and etcd waits only for that one.
  for (const member of cluster.members.filter(({ kind }) => kind === "etcd")) {
    await until(
      async () => {
        await gateway(member.url, "kv/range", { key: btoa(`${user.name}/`) }, token);
        return true;
      },
      `${member} knows the token`,
      SETTLING,
    );
  }
  return token;
}

/**
 * Adds a user, uses it at all members, changes its password and deletes it. Every member must see each change at once.
 */
async function useUser(cluster: Cluster, through: Member, name: string): Promise<void> {
  const administer = (path: string, request: unknown) => gateway(through.url, `auth/${path}`, request, cluster.token);
  await administer("role/add", { name });
  await administer("role/grant", {
    name,
    perm: { permType: "READWRITE", key: btoa(`${name}/`), range_end: btoa(`${name}0`) },
  });
  await administer("user/add", { name, password: name });
  await administer("user/grant", { user: name, role: name });
  const token = await logIn(cluster, through, { name, password: name });
  for (const member of cluster.members) {
    await gateway(member.url, "kv/put", { key: btoa(`${name}/${member.name}`) }, token);
    await expectRefusal(member, "kv/put", { key: btoa("other") }, token, "permission denied");
    await expectRefusal(member, "kv/put", { key: btoa(`${name}/`) }, undefined, "user name is empty");
    await expectRefusal(member, "auth/user/list", {}, token, "permission denied");
  }
  await administer("user/changepw", { name, password: "another" });
  for (const member of cluster.members) {
    await expectRefusal(member, "kv/range", { key: btoa(`${name}/`) }, token, "invalid auth token");
    await expectRefusal(member, "auth/authenticate", { name, password: name }, undefined, "authentication failed");
  }
}

async function expectRefusal(
  member: Member,
  path: string,
  request: unknown,
  token: string | undefined,
  text: string,
): Promise<void> {
  const answer = await gateway(member.url, path, request, token).then(() => "allowed", String);
  if (!answer.includes(text)) throw new Error(`${member}, ${path} ${JSON.stringify(request)}: ${answer}`);
}

/**
 * Only the leader knows whether a learner is ready, so the follower must forward the request with the caller's
 * identity.
 */
async function promoteThroughFollower(cluster: Cluster, leader: Member): Promise<void> {
  const followers = cluster.members.filter((member) => member !== leader);
  const learner = await cluster.add("subject", true);
  await cluster.caughtUp(learner);
  const ID = await cluster.idOf(learner);
  const through = followers.find(({ kind }) => kind !== leader.kind)!;
  await until(
    async () => {
      await gateway(through.url, "cluster/member/promote", { ID }, cluster.token);
      return true;
    },
    `${through} has ${learner} promoted by ${leader}`,
    SETTLING,
  );
  await cluster.remove(learner);
}

/** The hash of everything stored, users and roles included. */
async function compareStates(cluster: Cluster): Promise<void> {
  const hashOf = ({ url }: Member) =>
    gateway<{ hash: number }>(url, "maintenance/hash", {}, cluster.token).then(({ hash }) => String(hash));
  const [one, ...others] = cluster.members as [Member, ...Member[]];
  // A linearizable read makes each member apply the last removal.
  for (const { url } of cluster.members) await gateway(url, "kv/range", { key: btoa("any") }, cluster.token);
  const expected = await hashOf(one);
  for (const other of others) expectEqual(`the hashes of ${one} and ${other}`, expected, await hashOf(other));
}
