import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../harness/free_ports.ts";
import { Process } from "../../processes/process.ts";
import { builtExecutable } from "../../runner/mod.ts";
import { runShownCommands } from "./commands.ts";
import { append } from "./everyday.ts";
import { withConsole } from "./served.ts";
import { check, sees, type Trial } from "./trial.ts";

const HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];

/** Three members found a cluster from one secret, and a browser reaches it through `keelson console`. */
export async function secret(trial: Trial): Promise<void> {
  const directory = trial.newDirectory();
  const file = join(directory, "secret");
  const keelson = (...args: string[]) => execFileSync(builtExecutable(), args, { encoding: "utf8" });
  writeFileSync(file, keelson("secret", "new"), { mode: 0o600 });
  const [clientPort, peerPort] = await freePorts(2);
  const members = HOSTS.map((host, index) => {
    const url = `https://${host}:${clientPort}`;
    return new Process(join(directory, `db${index}.log`)).launch([
      builtExecutable(),
      ...["--cluster-peers", HOSTS.map((peer) => `${peer}:${peerPort}`).join(), "--secret-file", file],
      ...["--cluster-address", `${host}:${peerPort}`, "--listen-client-urls", url, "--advertise-client-urls", url],
      ...["--name", `db${index}`, "--data-dir", join(directory, `db${index}`), "--log-level", "error"],
    ]);
  });
  const flags = ["--endpoints", HOSTS.map((host) => `https://${host}:${clientPort}`).join(), "--secret-file", file];
  const patient = [...flags, "--dial-timeout=60s", "--command-timeout=60s"];

  await trial.run("`keelson console --secret-file` shows a self-managing cluster, and edits as root", async () => {
    keelson("put", "app/ini", "one", ...patient);
    await withConsole(directory, flags, async (link) => {
      const page = await trial.newPage();
      await page.goto(link);
      await sees(page, /^Healthy: 3 of 3/);
      await page.getByRole("heading", { name: "Autopilot" }).waitFor();
      await trial.look(page, "autopilot");
      await runShownCommands(page);
      await append(page, new URL("#/keys?key=app/ini", link).href, "x");
      check(keelson("get", "app/ini", "--print-value-only", ...patient) === "onex\n", "the edit has not arrived");
      await page.context().close();
    });
  });
  await Promise.all(members.map((member) => member.stop("SIGKILL")));
}
