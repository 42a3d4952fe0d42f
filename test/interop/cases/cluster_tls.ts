import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { delay, until } from "../../harness/until.ts";
import { serverTlsFlags, writeIdentity } from "../cluster/certificates.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import { Traffic } from "../cluster/traffic.ts";
import type { Case, Context } from "../context.ts";

const LOOPBACK = { names: ["127.0.0.1", "localhost"] };
/** These flags enable every corruption check, at short intervals. */
const CHECKS = [
  ...["--feature-gates", "InitialCorruptCheck=true,CompactHashCheck=true"],
  ...["--corrupt-check-time", "1s", "--compact-hash-check-time", "1s"],
];
const COMPARISONS = 2;
/** The messages with which either program reports a failed corruption check. */
const SUSPICION = /"msg":"[^"]*(corruption detected|hash mismatch|different hash|CORRUPT|alarm raised)/;
/** A member that was killed comes back by a snapshot. */
const SHORT_LOG = ["--snapshot-count", "100", "--snapshot-catchup-entries", "50"];
/** The pause between two steps of a rotation. Several new clients connect to each member meanwhile. */
const STEP_MS = 1000;

export const clusterChecks: Case = {
  name: "cluster_checks",
  about: "a cluster with etcd over mutual TLS, under load: restarts and checks for corruption raise no alarm",
  run: mixed,
};

export const clusterTls: Case = {
  name: "cluster_tls",
  about: "a cluster over mutual TLS whose CAs, certificates and CRLs are exchanged under load",
  run: rotate,
};

async function mixed(context: Context): Promise<string> {
  const cluster = await Cluster.start(context, ["etcd", "subject", "subject"], {
    tls: "mutual",
    flags: ["--peer-cert-allowed-cn", "server", ...SHORT_LOG, ...CHECKS],
  });
  const traffic = await Traffic.start(context, cluster);
  for (const member of cluster.members.slice(0, 2)) {
    // The restarted member compares its hash with its peers' before it serves.
    await member.stop("SIGKILL");
    await cluster.restart(member);
    if (!member.lastLog().includes("initial corruption checking passed")) {
      throw new Error(`${member} has not checked itself\n${member.logTail()}`);
    }
    await cluster.moveLeader(member);
    await until(() => hashesComparedBy(member) >= COMPARISONS, `${member} has compared hashes`, SETTLING);
  }
  await expectNoAlarm(cluster);
  const verdict = await traffic.judge();
  await cluster.compare();
  return verdict;
}

/** Returns the number of compactions for which all members have reported the same hash. */
function hashesComparedBy(member: Member): number {
  return member.lastLog().split('"successfully checked hash on whole cluster"').length - 1;
}

async function expectNoAlarm(cluster: Cluster): Promise<void> {
  const { alarms = [] } = await cluster.ask<{ alarms?: unknown[] }>("maintenance/alarm", {});
  if (alarms.length > 0) throw new Error(`alarms: ${JSON.stringify(alarms)}`);
  for (const member of cluster.members) {
    const line = member.log().split("\n").find((each) => SUSPICION.test(each));
    if (line !== undefined) throw new Error(`${member} suspects corruption: ${line}`);
  }
}

/**
 * Rotates the CA as an operator does: all members trust both CAs, then all certificates are renewed, then the old CA is
 * removed.
 */
async function rotate(context: Context): Promise<string> {
  const names = ["a", "b", "c"];
  const { directory } = context;
  const revoked = join(directory, "revoked");
  // Each member has one certificate for everything that it does.
  const plans = names.map((name) => ({
    name,
    flags: [...serverTlsFlags(directory, "", name), ...serverTlsFlags(directory, "peer-", name)],
  }));
  const flags = ["--client-crl-file", revoked, "--peer-crl-file", revoked];
  const [old, young] = [await Authority.create("old"), await Authority.create("young")];
  const trust = (...authorities: Authority[]) =>
    writeFileSync(join(directory, "ca.crt"), authorities.map(({ certificate }) => certificate).join(""));
  const retired = new Map<string, Identity>();
  for (const name of [...names, "client"]) {
    const identity = await old.issue(name, LOOPBACK);
    retired.set(name, identity);
    writeIdentity(directory, name, identity);
  }
  trust(old);
  writeFileSync(revoked, await old.revoke());
  const cluster = await Cluster.start(context, plans, { tls: "by flags", flags });

  const traffic = await Traffic.start(context, cluster, ["--newcomers", "2"]);
  await delay(STEP_MS);
  trust(old, young);
  await delay(STEP_MS);
  for (const name of ["client", ...names]) {
    writeIdentity(directory, name, await young.issue(name, LOOPBACK));
    await delay(STEP_MS);
  }
  writeFileSync(revoked, await old.revoke(...retired.values()));
  await delay(STEP_MS);
  trust(young);
  await delay(STEP_MS);
  // The restart forces new peer connections too.
  await cluster.members[0].restart();
  const verdict = await traffic.judge();
  await cluster.compare();
  await cluster.stop();
  return verdict;
}
