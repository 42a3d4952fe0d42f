import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { Cluster, THREE } from "../cluster/cluster.ts";
import { type Case, expectMatch } from "../context.ts";
import { javaProgram } from "../java.ts";
import { CLIENT_DIRECTORY, NODE_ETCD3 } from "./node_client.ts";

const JETCD = javaProgram("jetcd", "Hold.java");
const COMMANDS = { etcd3: ["node", join(CLIENT_DIRECTORY, "hold.mjs")], jetcd: JETCD.command };
const TTL_SECONDS = 15;
/** Both clients renew after a third of the TTL, so this many renewals outlast it. */
const RENEWAL_COUNT = 4;

/** Neither client logs in again for a keep-alive, so each depends on the token of its first login. */
export const passwordClients: Case[] = Object.entries(COMMANDS).map(([client, command]) => ({
  name: `${client}_rolling_restart`,
  about: `${client} with a password keeps its lease and its watch through a rolling restart of a cluster with a secret`,
  needs: [client === "jetcd" ? JETCD : NODE_ETCD3],
  isTimed: true,
  async run(context) {
    const cluster = await Cluster.start(context, THREE, {
      tls: "secret",
      users: { "app:word": ["--prefix read app/"] },
    });
    const ca = cluster.path("ca.crt");
    const urls = cluster.members.map(({ url }) => url).join();
    writeFileSync(ca, await cluster.keelson("cert", "ca", "--secret-file", cluster.secretFile));

    const holder = context.launch(client, [...command, urls, ca, "app", "word", "app/", `${TTL_SECONDS}`]);
    const printed = (start: string) => holder.logLines().filter((line) => line.startsWith(start));
    await holder.reaches(() => printed("renewed").length > 0, "holds a lease");
    await until(async () => {
      await cluster.asRoot("put", "app/ready", "");
      return printed("app/ready").length > 0;
    }, `${client} watches`);

    const keys: string[] = [];
    const put = async (key: string) => {
      await cluster.asRoot("put", key, "");
      keys.push(key);
    };
    for (const member of cluster.members) {
      await member.restart();
      await put(`app/after-${member.name}`);
    }
    const renewalCount = printed("renewed").length + RENEWAL_COUNT;
    await holder.reaches(() => printed("renewed").length >= renewalCount, "renews its lease", { timeoutMs: 60_000 });
    await put("app/after-ttl");
    await holder.logs("app/after-ttl");

    expectMatch("the events", printed("app/after-").join(), new RegExp(`^${keys.join()}$`));
    const lease = BigInt(printed("renewed")[0].split(" ")[1]).toString(16);
    expectMatch("the first lease", await cluster.asRoot("lease", "timetolive", lease), /remaining\(\d+s\)/);
  },
}));
