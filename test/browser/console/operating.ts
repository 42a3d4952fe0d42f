import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV, Namespaces } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { AzureServer, SAS_TOKEN } from "../../io/stores/azure_server.ts";
import { CREDENTIALS, S3Server } from "../../io/stores/s3_server.ts";
import { Process } from "../../processes/process.ts";
import { builtExecutable } from "../../runner/mod.ts";
import { runInShell } from "./commands.ts";
import { Traffic, typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

/** What an operator reads about locks, namespaces and a full quota is true, and its advice works. */
export async function operating(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "operating", flags: ["--quota-backend-bytes=4000000"] }]);
  using etcd = connect(url);
  const page = await trial.newPage();
  const open = (place: string) => page.goto(`${url}/console/#/${place}`);
  const press = (name: string) => page.getByRole("button", { name, exact: true }).last().click();

  await trial.run("a client that waits behind another key is not shown as the holder", async () => {
    await etcd.put("app/config", "");
    await etcd.lock("deploy/eu");
    for (const name of ["app", "deploy"]) {
      const lease = await etcd.lease(600);
      await etcd.put(`${name}/${lease.id.toString(16)}`, "", { lease });
      await open(`leases?lock=${name}`);
      await sees(page, `Other key: ${name}/`);
      await sees(page, "This lock is not held.");
      check(await page.getByText(/^Holder$|revoke the holder/).count() === 0, "a holder is named");
    }
    await trial.look(page, "locks-blocked");
  });

  await trial.run("a namespace shows that a child is full, and can be deleted without its keys", async () => {
    await etcd.call(Namespaces.create, { name: utf8("teams"), prefix: utf8("t/"), each: true, limits: { keys: 2n } });
    for (const key of ["t/a/1", "t/a/2", "t/b/1"]) await etcd.put(key, "");
    await open("namespaces");
    await page.getByRole("row", { name: /^teams 1 full child/ }).waitFor();
    await trial.look(page, "namespaces-full-child");
    await page.getByRole("link", { name: "teams" }).click();
    await press("Delete namespace");
    await trial.look(page, "namespaces-delete");
    await press("Delete the namespace");
    await sees(page, "There are no namespaces");
    check(await etcd.count("t/") === 3, "keys were deleted");
  });

  await trial.run("the command in the dialog deletes a namespace with its keys", async () => {
    await etcd.call(Namespaces.create, { name: utf8("team b"), prefix: utf8("t/b/") });
    await open("namespaces?name=team%20b");
    await press("Delete namespace");
    const [, command] = (await page.getByText("run this instead").innerText()).split("instead: ");
    await runInShell(`${command} --yes`);
    check(await etcd.count("t/") === 2, "the keys are still there");
    await press("Cancel");
  });

  await trial.run("Space counts one key in the singular, and a second compaction is no error", async () => {
    await open("space?prefix=app/config");
    await sees(page, / in 1 key$/);
    await sees(page, / used$/);
    await press("Compact history");
    await etcd.call(KV.compact, { revision: BigInt(await etcd.put("app/other", "")) });
    await press("Compact the history");
    await sees(page, "is already compacted.");
  });

  await trial.run("a full quota has the same share and advice on Space and Overview", async () => {
    await open("space");
    await sees(page, "Current values");
    const fits = (count: number) => etcd.put(`fill/${count}`, "x".repeat(110_000)).then(() => true, () => false);
    for (let count = 0; await fits(count); count++) check(count < 100, "the quota refuses nothing");
    const advice = page.locator(".findings li", { hasText: "NOSPACE" }).locator("p").first();
    const remedy = await advice.innerText();
    const meter = page.getByRole("img", { name: "of the quota is used" });
    const [share] = /\d+ %/.exec((await meter.getAttribute("aria-label"))!)!;
    const filled = (await meter.locator("i").boundingBox())!.width / (await meter.boundingBox())!.width;
    check(filled > 0.95 && Math.floor(filled * 100) === parseInt(share), `the bar is at ${filled}, for ${share}`);
    await sees(page, /^Counted at /);
    await trial.look(page, "space-full");
    await open("overview");
    await sees(page, `uses ${share} of its quota`);
    await sees(page, `${share} of 4.0 MB`);
    check(await advice.innerText() === remedy && remedy.includes("delete keys first"), remedy);
    await page.goBack();
    await pause(page);
    await press("Disarm the alarm");
    await sees(page, "It returns with the first write that does not fit.");
  });
}

export async function backupToS3(trial: Trial): Promise<void> {
  using s3 = await S3Server.start();
  await backupTo(trial, "s3", "s3://bucket/prod", { ...CREDENTIALS, AWS_ENDPOINT_URL: s3.url });
}

export async function backupToAzure(trial: Trial): Promise<void> {
  using azure = new AzureServer();
  const environment = { AZURE_STORAGE_SERVICE_ENDPOINT: azure.url, AZURE_STORAGE_SAS_TOKEN: SAS_TOKEN };
  await backupTo(trial, "azure", "azblob://container/prod", environment);
}

/** The Backups screen of a member that has just begun an encrypted backup to an object store. */
async function backupTo(trial: Trial, name: string, location: string, environment: Record<string, string>) {
  const directory = trial.newDirectory();
  writeFileSync(join(directory, "backup.key"), "ab".repeat(32));
  const [{ url }] = await trial.startMembers([{
    name,
    wrapper: ["env", "-C", directory, ...Object.entries(environment).map((pair) => pair.join("="))],
    flags: ["--backup-to", location, "--backup-key-file", "backup.key"],
  }]);
  using etcd = connect(url);
  await using _traffic = new Traffic(etcd, () => "busy");
  const page = await trial.newPage();

  await trial.run(`the commands of Backups work in a backup's first seconds, from any directory: ${name}`, async () => {
    await page.goto(`${url}/console/#/backups`);
    await runInShell(await page.getByText("keelson backup restore").innerText(), environment);
    await trial.look(page, `backups-${name}`);
    await page.getByRole("button", { name: "As command" }).click();
    await runInShell(await page.locator("dialog pre").first().innerText(), environment);
    await page.keyboard.press("Escape");
  });

  await trial.run(`Backups warns of a time that is not restorable yet: ${name}`, async () => {
    await page.getByLabel("As it was at").fill("2999-01-02T03:04:05");
    await sees(page, "The backup is restorable only up to");
  });
}

/** `keelson demo`, whose user enables authentication in the console. */
export async function demo(trial: Trial): Promise<void> {
  const [port] = await freePorts(1);
  const terminal = new Process(join(trial.newDirectory(), "demo.log"));
  terminal.launch([builtExecutable(), "demo", `--port=${port}`]);
  await trial.run("the demo says that authentication is enabled, and blames no member", async () => {
    await terminal.logs("tolerates 1 failure");
    const page = await trial.newPage();
    await page.goto(`http://127.0.0.1:${port}/console/#/access`);
    await page.getByRole("button", { name: "Enable authentication" }).click();
    await typeInto(page.getByLabel("Password for root"), "secret");
    await page.keyboard.press("Enter");
    await terminal.logs("refused without a login");
    await terminal.logs("Authentication is enabled");
    check(!terminal.log().includes("No member responds"), "the members are blamed");
  }).finally(() => terminal.stop());
}
