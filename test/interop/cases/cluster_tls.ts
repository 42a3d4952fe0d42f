import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { delay, until } from "../../harness/until.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import { Traffic } from "../cluster/traffic.ts";
import type { Case, Context } from "../context.ts";

const LOOPBACK = { names: ["127.0.0.1", "localhost"] };
/** Every check that a member can make of the others, as often as it goes. */
const CHECKS = [
  ...["--feature-gates", "InitialCorruptCheck=true,CompactHashCheck=true"],
  ...["--corrupt-check-time", "1s", "--compact-hash-check-time", "1s"],
];
const COMPARISONS = 2;
/** What the checks of both programs say of what they find. */
const SUSPICION = /"msg":"[^"]*(corruption detected|hash mismatch|different hash|CORRUPT|alarm raised)/;
/** A member that was killed comes back by a snapshot. */
const SHORT_LOG = ["--snapshot-count", "100", "--snapshot-catchup-entries", "50"];
/** Between two steps of a rotation: several newcomers call each member meanwhile. */
const STEP_MS = 1000;

export const clusterChecks: Case = {
  name: "cluster_checks",
  about: "a cluster with etcd over mutual TLS, under load: restarts and checks for corruption raise no alarm",
  nightly: "waits for many elections and timeouts",
  run: mixed,
};

export const clusterTls: Case = {
  name: "cluster_tls",
  about: "a cluster over mutual TLS whose CAs, certificates and CRLs are exchanged under load",
  nightly: "takes more than 20 s",
  run: rotate,
};

/** The files of a cluster, by name. */
class Files {
  readonly directory: string;

  constructor(context: Context, name: string) {
    this.directory = join(context.directory, name);
    mkdirSync(this.directory);
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  write(name: string, { certificate, key }: Identity): void {
    writeFileSync(this.path(`${name}.crt`), certificate);
    writeFileSync(this.path(`${name}.key`), key);
  }

  /** All that a member is told, with one certificate for everything it does. */
  flags(name: string, ...more: string[]): string[] {
    const own = (
      prefix: string,
    ) => [`${prefix}cert-file`, this.path(`${name}.crt`), `${prefix}key-file`, this.path(`${name}.key`)];
    return [
      ...own("--"),
      ...own("--peer-"),
      ...["--trusted-ca-file", this.path("ca.crt"), "--client-cert-auth"],
      ...["--peer-trusted-ca-file", this.path("ca.crt"), "--peer-client-cert-auth"],
      ...more,
    ];
  }
}

async function mixed(context: Context): Promise<string> {
  const files = new Files(context, "mixed");
  const authority = await Authority.create("authority");
  writeFileSync(files.path("ca.crt"), authority.certificate);
  files.write("member", await authority.issue("member", LOOPBACK));
  files.write("client", await authority.issue("client"));
  const cluster = await Cluster.start(context, ["etcd", "subject", "subject"], {
    flags: files.flags("member", "--peer-cert-allowed-cn", "member", ...SHORT_LOG, ...CHECKS),
    securityDirectory: files.directory,
  });
  const traffic = await Traffic.start(context, cluster);
  for (const member of cluster.members.slice(0, 2)) {
    // It compares itself with the others before it serves.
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

/** Compactions whose hash all members have answered for, and alike. */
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

/** As an operator does it: first everybody trusts both authorities, then all certificates are renewed, then the old one goes. */
async function rotate(context: Context): Promise<string> {
  const files = new Files(context, "rotation");
  const [old, young] = [await Authority.create("old"), await Authority.create("young")];
  const trust = (...authorities: Authority[]) =>
    writeFileSync(files.path("ca.crt"), authorities.map(({ certificate }) => certificate).join(""));
  const names = ["a", "b", "c"];
  const retired = new Map<string, Identity>();
  for (const name of [...names, "client"]) {
    const identity = await old.issue(name, LOOPBACK);
    retired.set(name, identity);
    files.write(name, identity);
  }
  trust(old);
  writeFileSync(files.path("revoked"), await old.revoke());
  const cluster = new Cluster(context, { securityDirectory: files.directory });
  for (const _ of names) cluster.place("subject");
  const revocations = ["--client-crl-file", files.path("revoked"), "--peer-crl-file", files.path("revoked")];
  for (const [i, member] of cluster.members.entries()) {
    cluster.launch(member, "new", files.flags(names[i]!, ...revocations));
  }
  for (const member of cluster.members) await member.ready();

  const traffic = await Traffic.start(context, cluster, ["--newcomers", "2"]);
  await delay(STEP_MS);
  trust(old, young);
  await delay(STEP_MS);
  for (const name of ["client", ...names]) {
    files.write(name, await young.issue(name, LOOPBACK));
    await delay(STEP_MS);
  }
  writeFileSync(files.path("revoked"), await old.revoke(...retired.values()));
  await delay(STEP_MS);
  trust(young);
  await delay(STEP_MS);
  // Members, too, have to find one another again.
  await cluster.members[0]!.stop("SIGTERM");
  cluster.launch(cluster.members[0]!, "new", files.flags(names[0]!, ...revocations));
  await cluster.members[0]!.ready();
  const verdict = await traffic.judge();
  await cluster.compare();
  await cluster.stop();
  return verdict;
}
