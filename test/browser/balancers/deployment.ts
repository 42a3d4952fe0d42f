/**
 * The cluster that "Go to production" in docs/browsers.md recommends, and its load balancers: three self-managing members
 * with a secret, and a public certificate for pages. Only names, ports and paths differ from the manual's lines.
 */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../../src/client/grpc/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { blocksOf } from "../../docs/page.ts";
import { Authority } from "../../harness/certificates.ts";
import { until } from "../../harness/until.ts";
import { writeIdentity } from "../../interop/cluster/certificates.ts";
import { Cluster, PATIENT } from "../../interop/cluster/cluster.ts";
import { type Host, TemporaryHost } from "../../interop/cluster/host.ts";
import type { Member, MemberPlan } from "../../interop/cluster/member.ts";
import type { Pod } from "../../robustness/pods/pod.ts";
import { type PodContext, PodNetwork } from "../../robustness/pods/pod_network.ts";
import { builtExecutable, PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { Balancers } from "./balancers.ts";
import { APP_URL } from "./fleet.ts";

export const FAULTS = ["killed", "frozen", "partitioned"] as const;
export type Fault = typeof FAULTS[number];

/** `Cluster` passes these two flags itself. */
const BOOTSTRAP_FLAGS = "--cluster-peers db1,db2,db3 --secret-file secret ";
const PUBLIC_NAMES = { app: ["app.localhost", "other.localhost"], db: ["db.localhost"] };

export class Deployment {
  readonly cluster: Cluster;
  readonly balancers: Balancers;
  /** The CA that stands for a public one. */
  readonly caFile: string;
  readonly #origin: string;
  readonly #pods = new Map<Member, Pod>();

  /** Starts members in pods, at the usual ports. Only there do `rootAt`, `inflict`, `heal` and `gaugeOf` work. */
  static async startInPods(context: PodContext): Promise<Deployment> {
    const { directory } = context;
    const network = await PodNetwork.start(context);
    const pods: Pod[] = [];
    const mounts = [{ source: directory, target: directory }];
    for (const name of ["db1", "db2", "db3"]) pods.push(await network.createPod({ name, mounts }));
    const host = TemporaryHost.at(directory, [builtExecutable()], 2379);
    context.onEnd(() => host.stopServers());
    const plans = pods.map(({ address, wrapper }) => ({
      wrapper,
      endpoint: `${address}:2379`,
      peerAddress: `${address}:2380`,
      flags: ["--bcrypt-cost=4", `--listen-metrics-urls=http://${address}:2381`],
    }));
    const deployment = new Deployment(host, plans, APP_URL);
    const { cluster } = deployment;
    for (const [i, pod] of pods.entries()) deployment.#pods.set(cluster.members[i], pod);
    await deployment.start();
    await deployment.heal();
    await cluster.issue("root", "certs");
    await cluster.addUser("service:password", ["read --prefix=true config/", "readwrite --prefix=true held/"]);
    return deployment;
  }

  /** Pages of `origin` may call the members directly. */
  constructor(host: Host, plans: readonly MemberPlan[], origin: string) {
    const named = plans.map((plan, i) => ({ ...plan, name: `db${i + 1}` }));
    this.cluster = new Cluster(host, named, { bootstrap: "self-managed", tls: "secret" });
    this.balancers = new Balancers(host, this.cluster.endpoints);
    this.caFile = this.cluster.path("public-ca.crt");
    this.#origin = origin;
  }

  /** Starts the members, but no balancer. */
  async start(): Promise<void> {
    const { cluster } = this;
    const lines = this.#manualLines();
    const root = await Authority.create("public root");
    const issuer = await root.subordinate("public intermediate");
    writeFileSync(this.caFile, root.certificate);
    for (const [name, names] of Object.entries(PUBLIC_NAMES)) {
      writeIdentity(cluster.directory, name, await issuer.issue(name, { names, usages: ["server"] }));
    }
    cluster.flags = lines.filter(([first]) => first.startsWith("--")).flat();
    await cluster.start();
    const ca = await cluster.keelson("cert", "ca", "--secret-file", cluster.secretFile);
    writeFileSync(cluster.path("keelson-ca.crt"), ca);
    for (const command of lines.filter(([first]) => !first.startsWith("--"))) {
      await cluster.keelson(...command, `--endpoints=${cluster.members.map(({ url }) => url)}`, ...PATIENT);
    }
  }

  /** A client that calls one member directly. */
  rootAt({ url }: Member): Client {
    const [ca, cert, key] = ["ca.crt", "root.crt", "root.key"]
      .map((name) => readFileSync(this.cluster.path("certs", name), "utf8"));
    return connect(url, { tls: { ca, cert, key } });
  }

  /** A partition separates the member from its peers. Clients and balancers still reach it. */
  async inflict(fault: Fault, victim: Member): Promise<void> {
    if (fault !== "partitioned") return victim.signal(fault === "killed" ? "SIGKILL" : "SIGSTOP");
    const own = this.#pods.get(victim)!;
    const peers = [...this.#pods.values()].filter((pod) => pod !== own);
    await Promise.all(peers.flatMap((peer) => [peer.cutFrom(own), own.cutFrom(peer)]));
  }

  /** Ends every fault, and waits until all members are ready. */
  async heal(): Promise<void> {
    await Promise.all([...this.#pods].map(async ([member, pod]) => {
      await pod.reconnect();
      if (member.isRunning) member.signal("SIGCONT");
      else await member.start();
      await until(async () => (await fetchMonitoring(member, "/readyz")).ok, `${member} is ready`);
    }));
  }

  /** The arguments on each line of the manual: a member's flags, or a command. */
  #manualLines(): string[][] {
    const [, section] = readFileSync(join(PROJECT_DIRECTORY, "docs/browsers.md"), "utf8").split("## Go to production");
    const text = blocksOf(section, "bash").join("").trim();
    assert(text.includes(BOOTSTRAP_FLAGS), `the manual does not start members with ${BOOTSTRAP_FLAGS}`);
    const lines = text.replace(BOOTSTRAP_FLAGS, "").replace("--cors https://app.example.com", `--cors ${this.#origin}`)
      .replaceAll("example.com", "localhost").replace(/^keelson /gm, "").split("\n");
    const pathOf = (word: string) =>
      word === "secret" ? this.cluster.secretFile : /^db\.(?:crt|key)$/.test(word) ? this.cluster.path(word) : word;
    return lines.map((line) => line.split(" ").map(pathOf));
  }
}

export async function gaugeOf(member: Member, name: string): Promise<number> {
  const page = await (await fetchMonitoring(member, "/metrics")).text();
  return Number(new RegExp(`^${name} (.*)`, "m").exec(page)![1]);
}

function fetchMonitoring({ url }: Member, path: string): Promise<Response> {
  return fetch(`http://${new URL(url).hostname}:2381${path}`);
}
