import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { connect } from "../../../src/client/grpc/mod.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { runInShell } from "./commands.ts";
import { withConsole } from "./served.ts";
import { check, sees, type Trial } from "./trial.ts";

const HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];

/** An operator finds a client by its certificate, revokes it, and sees it refused. */
export async function clients(trial: Trial): Promise<void> {
  const [clientPort, peerPort] = await freePorts(2);
  const plans = HOSTS.map((host, index) => ({
    name: `db${index}`,
    endpoint: `${host}:${clientPort}`,
    peerAddress: `${host}:${peerPort}`,
    flags: ["--listen-client-urls", "--advertise-client-urls"].map((flag) => `${flag}=https://${host}:${clientPort}`),
  }));
  const cluster = await trial.startCluster(plans, { bootstrap: "self-managed", tls: "secret" });
  const [first, second, third] = cluster.members;
  await cluster.asRoot("user", "add", "billing", "--no-password");
  await cluster.issue("billing", "billing");
  const [ca, cert, key] = ["ca.crt", "billing.crt", "billing.key"]
    .map((name) => readFileSync(cluster.path("billing", name), "utf8"));
  using billing = connect(second.url, { tls: { ca, cert, key } });
  // The call is denied, but its connection stays open.
  const call = () => billing.get("invoice", { signal: AbortSignal.timeout(2000) }).catch(() => {});
  await call();

  const flags = ["--endpoints", first.url, "--secret-file", cluster.secretFile];
  await withConsole(trial.newDirectory(), flags, async (link) => {
    const page = await trial.newPage();
    await trial.run("Requests lists the clients of another member, with their certificates", async () => {
      await page.goto(link);
      await page.getByRole("link", { name: "Requests" }).click();
      await page.getByRole("button", { name: "Connected clients" }).click();
      await rowsOf(page, "Connections", /^billing.*db1.*HTTP\/2\+TLS.*billing/).waitFor();
      await rowsOf(page, "Connections", /^root/).first().waitFor();
    });
    await trial.run("a filter leaves one user, also in the commands", async () => {
      await page.getByLabel("Only this user").fill("billing");
      await page.keyboard.press("Enter");
      await page.waitForURL(/filter=billing/);
      await rowsOf(page, "Connections", /^root/).first().waitFor({ state: "detached" });
      await rowsOf(page, "Connections", /^billing/).waitFor();
      await page.getByRole("button", { name: "As command" }).click();
      const command = await page.locator("dialog pre").first().innerText();
      const output = await runInShell(command);
      check(/^billing\s/m.test(output) && !/^root\s/m.test(output), `${command} prints ${output}`);
      await page.getByRole("button", { name: "Close", exact: true }).click();
    });
    await trial.run("a revoked client leaves the connections, and appears among the refusals", async () => {
      await cluster.asRoot("cert", "revoke", "billing");
      await rowsOf(page, "Revocations", /^userbilling/).waitFor();
      await rowsOf(page, "Connections", /^billing/).waitFor({ state: "detached" });
      await call();
      await rowsOf(page, "Refused connections", /db1.*billing.*revoked/).waitFor();
      await trial.look(page, "clients");
    });
    await trial.run("a member that is down is named", async () => {
      await third.stop();
      await sees(page, /^Missing: the clients of .*: db2\.$/);
    });
    await page.context().close();
  });
  await cluster.stop();
}

function rowsOf(page: Page, table: string, hasText: RegExp) {
  return page.getByRole("group", { name: table, exact: true }).locator("tbody tr").filter({ hasText });
}
