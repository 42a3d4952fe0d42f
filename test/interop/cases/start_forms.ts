import { connect } from "node:net";
import { networkInterfaces } from "node:os";
import { until } from "../../harness/until.ts";
import { MissingRequirement } from "../../runner/mod.ts";
import type { Case, Context } from "../context.ts";
import { commandOf, expectAlike, memberFlags, type Outcomes, Program } from "../forms.ts";
import type { ServerKind } from "../process.ts";

const LISTEN_HOSTS = ["0.0.0.0", "[::]", "127.0.0.1", "[::1]", "localhost", "[::ffff:127.0.0.1]"];

export const addressForms: Case = {
  name: "address_forms",
  about:
    "each form of a listen address serves the address families that it does in etcd, on every port and in the proxies",
  release: "it starts eighteen servers; a unit test covers the wildcard",
  async run(context) {
    if (!Object.values(networkInterfaces()).flat().some((found) => found?.address === "::1")) {
      throw new MissingRequirement("this machine has no IPv6 on loopback");
    }
    return `${await expectAlike("listen addresses", (kind) => addressOutcomes(context, kind))} forms`;
  },
};

async function addressOutcomes(context: Context, kind: ServerKind): Promise<Outcomes> {
  const outcomes = new Map<string, string>();
  const flagNames = ["listen-client-urls", "listen-client-http-urls", "listen-peer-urls", "listen-metrics-urls"];
  const { flags, client } = memberFlags(context);
  const ports = flagNames.map(() => context.takePort());
  for (const host of LISTEN_HOSTS) {
    const listens = flagNames.map((name, i) => `--${name}=http://${host}:${ports[i]}`);
    const member = new Program(context, [...commandOf(context, kind), ...flags, ...listens]);
    await member.serves();
    for (const [i, name] of flagNames.entries()) outcomes.set(`--${name} ${host}`, await familiesAt(ports[i]));
    await member.stop();
  }
  const member = new Program(context, [...commandOf(context, kind), ...flags]);
  await member.serves();
  for (const command of ["gateway", "grpc-proxy"]) {
    const args = [command, "start", `--endpoints=${new URL(client).host}`, `--listen-addr=0.0.0.0:${ports[0]}`];
    const proxy = new Program(context, [...commandOf(context, kind), ...args]);
    await until(async () => await familiesAt(ports[0]) !== "", `the ${command} listens`);
    outcomes.set(command, await familiesAt(ports[0]));
    await proxy.stop();
  }
  await member.stop();
  return outcomes;
}

/** The loopback addresses at which `port` accepts connections. */
async function familiesAt(port: number): Promise<string> {
  const accepted = await Promise.all(["127.0.0.1", "::1"].map((host) =>
    new Promise<string[]>((resolve) => {
      const socket = connect(port, host, () => {
        socket.destroy();
        resolve([host]);
      }).on("error", () => resolve([]));
    })
  ));
  return accepted.flat().join(" and ");
}
