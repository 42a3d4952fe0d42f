import { freePorts } from "../../harness/free_ports.ts";
import { runShownCommands } from "./commands.ts";
import { append } from "./everyday.ts";
import { withConsole } from "./served.ts";
import { check, sees, type Trial } from "./trial.ts";

const HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];

/** Three members found a cluster from one secret, and a browser reaches it through `keelson console`. */
export async function secret(trial: Trial): Promise<void> {
  const [clientPort, peerPort] = await freePorts(2);
  const plans = HOSTS.map((host, index) => ({
    name: `db${index}`,
    endpoint: `${host}:${clientPort}`,
    peerAddress: `${host}:${peerPort}`,
    flags: ["--listen-client-urls", "--advertise-client-urls"].map((flag) => `${flag}=https://${host}:${clientPort}`),
  }));
  const cluster = await trial.startCluster(plans, { bootstrap: "self-managed", tls: "secret" });
  const flags = ["--endpoints", cluster.members.map(({ url }) => url).join(), "--secret-file", cluster.secretFile];

  await trial.run("`keelson console --secret-file` shows a self-managing cluster, and edits as root", async () => {
    await cluster.asRoot("put", "app/ini", "one");
    await withConsole(trial.newDirectory(), flags, async (link) => {
      const page = await trial.newPage();
      await page.goto(link);
      await sees(page, /^Healthy: 3 of 3/);
      await page.getByRole("heading", { name: "Autopilot" }).waitFor();
      await trial.look(page, "autopilot");
      await runShownCommands(page);
      await append(page, new URL("#/keys?key=app/ini", link).href, "x");
      check(await cluster.asRoot("get", "app/ini", "--print-value-only") === "onex\n", "the edit has not arrived");
      await page.context().close();
    });
  });
  await cluster.stop();
}
