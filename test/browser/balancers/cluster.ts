/** Three members in pods, with TLS and authentication from a secret, and a public certificate for pages. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../../src/client/grpc/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { Authority } from "../../harness/certificates.ts";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Pod } from "../../robustness/pods/pod.ts";
import { type PodContext, PodNetwork } from "../../robustness/pods/pod_network.ts";
import { builtExecutable } from "../../runner/mod.ts";

export const APP_URL = "https://app.localhost";
export const FAULTS = ["killed", "frozen", "partitioned"] as const;
export type Fault = typeof FAULTS[number];

const SETUP = [
  "cert issue root --out certs",
  "role add guest",
  "role grant-permission guest read --prefix=true config/",
  "role add service",
  "role grant-permission service read --prefix=true config/",
  "role grant-permission service readwrite --prefix=true held/",
  "user add service:password",
  "user grant-role service service",
];

export class Cluster {
  readonly members: Pod[] = [];
  readonly #context: PodContext;

  constructor(context: PodContext) {
    this.#context = context;
  }

  async start(): Promise<void> {
    const { directory } = this.#context, network = await PodNetwork.start(this.#context);
    for (const name of ["db1", "db2", "db3"]) {
      this.members.push(await network.createPod({ name, mounts: [{ source: directory, target: "/data" }] }));
    }
    const write = (name: string, text: string) => writeFileSync(join(directory, name), text, { mode: 0o600 });
    const authority = await Authority.create("public root");
    for (const name of ["app", "db"]) {
      const { certificate, key } = await authority.issue(name, { names: [`${name}.localhost`], usages: ["server"] });
      write(`${name}.crt`, certificate);
      write(`${name}.key`, key);
    }
    write("secret", await this.keelson("secret new"));
    write("keelson-ca.crt", await this.keelson("cert ca --secret-file secret"));
    await this.heal();
    for (const line of SETUP) await this.keelson(`${line} --secret-file secret`);
  }

  /** A client that calls one member directly. */
  rootAt({ address }: Pod): Client {
    const [ca, cert, key] = ["ca.crt", "root.crt", "root.key"]
      .map((name) => readFileSync(join(this.#context.directory, "certs", name), "utf8"));
    return connect(`https://${address}:2379`, { tls: { ca, cert, key } });
  }

  /** A partition separates the member from its peers. Clients and balancers still reach it. */
  async inflict(fault: Fault, victim: Pod): Promise<void> {
    if (fault !== "partitioned") return victim.signal(fault === "killed" ? "SIGKILL" : "SIGSTOP");
    const peers = this.members.filter((member) => member !== victim);
    await Promise.all(peers.flatMap((peer) => [peer.cutFrom(victim), victim.cutFrom(peer)]));
  }

  /** Ends every fault, and waits until all members are ready. */
  async heal(): Promise<void> {
    await Promise.all(this.members.map(async (member) => {
      await member.reconnect();
      if (member.isRunning) member.signal("SIGCONT");
      else this.#launch(member);
      await member.logs("now serving peer/client/metrics");
      await until(async () => (await fetch(`http://${member.address}:2381/readyz`)).ok, `${member} is ready`);
    }));
  }

  #launch(member: Pod): void {
    void member.start([
      ...[builtExecutable(), "--name", member.name, "--data-dir", `/data/${member.name}`],
      ...["--cluster-peers", this.members.map(({ address }) => address).join(), "--cluster-address", member.address],
      ...["--secret-file=/data/secret", "--cert-file=/data/db.crt", "--key-file=/data/db.key"],
      ...["--http-keys", "--auth-guest-role=guest", "--cors", APP_URL, "--host-whitelist=own,app.localhost"],
      "--bcrypt-cost=4",
      `--listen-metrics-urls=http://${member.address}:2381`,
    ]);
  }

  async keelson(line: string): Promise<string> {
    const environment = { ETCDCTL_ENDPOINTS: `https://${this.members[0].address}:2379` };
    const { directory } = this.#context;
    return (await executeOrThrow(builtExecutable(), line.split(" "), { directory, environment })).stdout;
  }
}

export async function gaugeOf({ address }: Pod, name: string): Promise<number> {
  const page = await (await fetch(`http://${address}:2381/metrics`)).text();
  return Number(new RegExp(`^${name} (.*)`, "m").exec(page)![1]);
}
