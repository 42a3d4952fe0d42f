import assert from "node:assert/strict";
import { join } from "node:path";
import { checkoutOf } from "../../compatibility/checkout.ts";
import { delay, until } from "../../harness/until.ts";
import { Process } from "../../processes/process.ts";
import { bundle, type Transport, TRANSPORTS } from "../clients/bundle.ts";
import { Cluster, SETTLING, THREE } from "../cluster/cluster.ts";
import { RELEASE } from "../cluster/releases.ts";
import type { Case, Context } from "../context.ts";
import { CLIENT_DIRECTORY } from "./node_client.ts";

const LOGIN = "app:word";
/** Longer than the client's default TTL, so that a lease ends if it is no longer renewed. */
const BEYOND_TTL_MS = 13_000;
const PHASE_REVISION_COUNT = 50;

export const upgradeClients: Case = {
  name: "upgrade_clients",
  about: "TypeScript clients of the last release lose nothing while a cluster is upgraded, and goes back",
  isTimed: true,
  needs: [RELEASE],
  async run(context) {
    const cluster = new Cluster(context, THREE, {
      defaults: { kind: "last-release" },
      tls: "secret",
      flags: ["--bcrypt-cost=4"],
      users: { [LOGIN]: ["readwrite app/ --prefix"] },
    });
    const subject = cluster.program;
    const released = [RELEASE.path];
    cluster.program = released;
    await cluster.start();
    await cluster.issue("app", "certificates");
    assert.match(await cluster.asRoot("auth", "status"), /Status: true/);

    const services = await Promise.all(TRANSPORTS.map((transport) => startService(context, cluster, transport)));
    await expectProgress(cluster, services, "before the upgrade");
    for (const [step, program] of Object.entries({ upgrade: subject, downgrade: released })) {
      cluster.program = program;
      for (const member of cluster.members) {
        member.kind = step === "upgrade" ? "subject" : "last-release";
        await member.restart();
        await expectProgress(cluster, services, `after the ${step} of ${member.name}`);
      }
      await delay(BEYOND_TTL_MS);
      await expectProgress(cluster, services, `a TTL after the ${step}`);
    }
    for (const service of services) {
      const { code } = await service.stop("SIGTERM", SETTLING.timeoutMs);
      assert.equal(code, 0, `${service} has failed its checks, which are in ${service.logPath}`);
    }
    return services.map((service) => service.lastLogLine()).join("; ");
  },
};

async function startService(context: Context, cluster: Cluster, transport: Transport): Promise<Process> {
  const module = await bundle(checkoutOf("released"), transport, context.directory);
  const urls = cluster.members.map(({ url }) => url);
  const command = ["node", join(CLIENT_DIRECTORY, "service.mjs"), module, transport, LOGIN, ...urls];
  const environment = { NODE_EXTRA_CA_CERTS: cluster.path("certificates", "ca.crt") };
  return context.adopt(new Process(cluster.path(`${transport}.log`)).launch(command, { environment }));
}

/** Waits until all members are healthy, and each service has then written, observed and watched new revisions. */
async function expectProgress(cluster: Cluster, services: readonly Process[], phase: string): Promise<void> {
  await until(() => cluster.asRoot("endpoint", "health"), `health ${phase}`, SETTLING);
  const goal = JSON.parse(await cluster.asRoot("get", "app/", "-w", "json")).header.revision + PHASE_REVISION_COUNT;
  for (const service of services) {
    const isReached = () => Number(/^reached (\d+)$/.exec(service.lastLogLine())?.[1]) >= goal;
    await service.reaches(isReached, `reaches revision ${goal} ${phase}`, { timeoutMs: SETTLING.timeoutMs });
  }
}
