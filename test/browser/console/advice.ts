/** Findings and advice follow the cluster's current state, in the console and in `keelson status`. */

import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { Auth, Maintenance } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { runInShell } from "./commands.ts";
import { typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

const ACTIVATE = 1;
const DEACTIVATE = 2;
const NOSPACE = 1;

function press(page: Page, name: string): Promise<void> {
  return page.getByRole("button", { name, exact: true }).last().click();
}

/** Returns what `keelson status` prints, even if it fails. */
function statusAt(url: string): Promise<string> {
  return runInShell(`keelson --endpoints ${url} status || true`);
}

export async function advice(trial: Trial): Promise<void> {
  const [member] = await trial.startMembers([{ name: "advice", flags: ["--quota-backend-bytes=4000000"] }]);
  const { url } = member;
  using etcd = connect(url);
  const page = await trial.newPage();
  const open = (place: string) => page.goto(`${url}/console/#/${place}`);

  await trial.run("after a compaction has freed the quota, only the alarm is left to disarm", async () => {
    const fits = () => etcd.put("fill", "x".repeat(110_000)).then(() => true, () => false);
    for (let count = 0; await fits(); count++) check(count < 100, "the quota refuses nothing");
    await open("overview");
    await sees(page, "Press “Compact history”.");
    await trial.look(page, "overview-full");
    await page.getByRole("link", { name: "Go to Space" }).click();
    await press(page, "Compact history");
    await press(page, "Compact the history");
    await sees(page, "The quota has free space, so press “Disarm the alarm”.");
    await sees(page, "Writes are rejected until the alarm NOSPACE is disarmed.");
    await sees(page, /^11\d(?:\.\d)? kB in 1 key$/);
    await trial.look(page, "space-freed");
    check(await page.getByText(/quota is exceeded/).count() === 0, "the old state is shown");
    const status = await statusAt(url);
    check(status.includes("the quota has free space") && !status.includes("compaction"), status);
    await press(page, "Disarm the alarm");
    await sees(page, /^The alarm is disarmed\.$/);
  });

  await trial.run("an Undo that the quota refuses is not in doubt, and stays on offer", async () => {
    await etcd.put("note", "old");
    await open("keys?key=note");
    await press(page, "Edit");
    await typeInto(page.locator(".cm-content"), "new");
    await press(page, "Save");
    await sees(page, "Saved as revision");
    const alarm = (action: 1 | 2) => etcd.call(Maintenance.alarm, { action, alarm: NOSPACE, memberID: 1n });
    await alarm(ACTIVATE);
    await press(page, "Undo");
    await page.locator(".notice", { hasText: "The quota is exceeded" }).waitFor();
    check(await page.getByText("may still have been made").count() === 0, "the refusal is in doubt");
    await alarm(DEACTIVATE);
    await pause(page);
    await press(page, "Undo");
    await sees(page, "Undid the change");
    check((await etcd.get("note"))?.text() === "old", "the value is not back");
  });

  await trial.run("a namespace's limit is refused if it is 0, and may have a thousands separator", async () => {
    await open("namespaces");
    await press(page, "New namespace");
    await page.getByLabel("Name", { exact: true }).fill("acme");
    await page.getByLabel(/^Prefix/).fill("acme/");
    await page.getByLabel("Keys", { exact: true }).fill("0");
    await press(page, "Create");
    await sees(page, "Keys must be more than 0, or empty for no limit.");
    await page.getByLabel("Keys", { exact: true }).fill("1,000");
    await pause(page);
    await press(page, "Create");
    await sees(page, /of 1,000/);
  });

  await trial.run("a prefix is granted as Requests prints it, and a lone * needs a confirmation", async () => {
    await etcd.call(Auth.roleAdd, { name: "bob" });
    await open("access?role=bob");
    await page.getByLabel("Key", { exact: true }).fill("bob/*");
    await press(page, "Grant");
    await sees(page, "The role bob can read keys that begin with bob/.");
    await page.getByLabel("Key", { exact: true }).fill("*");
    await pause(page);
    await press(page, "Grant");
    await sees(page, "Let bob read all keys?");
    await press(page, "Cancel");
  });

  await trial.run("the list of locks leads to a lock that is a single key", async () => {
    await etcd.lock("queued");
    await etcd.put("single", "", { lease: await etcd.lease(600) });
    await open("leases?view=locks");
    await page.getByRole("option", { name: "queued" }).waitFor();
    await trial.look(page, "locks-single");
    await page.getByText("A lock that is a single key").getByRole("link").click();
    await page.getByRole("option", { name: "single" }).waitFor();
  });

  await trial.run("the selected half of a toggle is the lighter one in both themes", async () => {
    await open("leases");
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      await page.waitForFunction(() => {
        const [track, selected] = [".choice", ".choice [aria-pressed=true]"].map((selector) =>
          Number(/\d+/.exec(getComputedStyle(document.querySelector(selector)!).backgroundColor))
        );
        return selected > track;
      });
    }
  });

  await trial.run("the commands of a read-only console enable authentication", async () => {
    await member.stop();
    member.spawn("--console=read-only");
    await member.ready();
    await open("access");
    await page.reload();
    await sees(page, "To enable it");
    await trial.look(page, "access-read-only");
    const [add, enable] = await page.getByText("To enable it").locator("code").allInnerTexts();
    await runInShell(`${add} --interactive=false <<< secret; ${enable}`);
    await page.getByLabel("Password").waitFor();
  });
}

export async function deletedBackup(trial: Trial): Promise<void> {
  const directory = trial.newDirectory();
  const flags = ["--backup-to", `file://${directory}`, "--backup-interval=1s"];
  const [member] = await trial.startMembers([{ name: "keeper", flags }]);
  const page = await trial.newPage();
  const field = page.getByLabel("As it was at");
  const command = page.getByText("keelson backup restore");

  await trial.run("the timeline's first time can be restored, and Latest undoes an earlier one", async () => {
    await page.goto(`${member.url}/console/#/backups`);
    const noteOf = async (name: string) =>
      /\d\d:\d\d:\d\d/.exec(await page.locator(".figures > div", { hasText: name }).innerText())![0];
    const first = await noteOf("Timeline reaches back");
    await page.locator(".figures > div", { hasText: "Restorable up to" }).filter({ hasNotText: first })
      .filter({ hasNotText: await noteOf("Last base") }).waitFor();
    // The field's canonical form has no seconds if they are 0.
    await field.fill(`${(await field.inputValue()).slice(0, 11)}${first.replace(/:00$/, "")}`);
    await runInShell(await command.innerText());
    await field.fill("2020-01-02T03:04:05");
    await sees(page, `This timeline begins at ${first}.`);
    await trial.look(page, "backups-too-early");
    await press(page, "Latest");
    await page.getByRole("alert").waitFor({ state: "detached" });
    await runInShell(await command.innerText());
  });

  await trial.run("a deleted backup stays a fault while the new one is stored, until its remedy", async () => {
    for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true });
    await page.locator(".verdict.bad", { hasText: "The earlier backup was deleted" }).waitFor();
    await sees(page, /in timeline .*/);
    await sees(page, "keelson backup adopt");
    await trial.look(page, "backups-deleted");
    const status = await statusAt(member.url);
    check(status.includes("Backup: earlier states were deleted"), status);
    await runInShell(`keelson backup adopt --data-dir ${member.dataDirectory}`);
    await page.locator(".verdict.good", { hasText: "Every change is stored" }).waitFor();
  });
}

export async function pausedLeader(trial: Trial): Promise<void> {
  const cluster = await trial.startCluster(["m1", "m2", "m3"].map((name) => ({ name })), {});
  const leader = await cluster.leader();
  const witness = cluster.members.find((member) => member !== leader)!;
  const page = await trial.newPage();

  await trial.run("a leader that continues after a pause is no conflict", async () => {
    await page.goto(`${witness.url}/console/`);
    await sees(page, "Healthy: 3 of 3");
    const verdicts = await page.locator(".verdict").evaluateHandle((verdict) => {
      const texts: string[] = [];
      new MutationObserver(() => texts.push(verdict.textContent!))
        .observe(verdict, { subtree: true, childList: true, characterData: true });
      return texts;
    });
    leader.signal("SIGSTOP");
    await sees(page, "Degraded: 2 of 3").finally(() => leader.signal("SIGCONT"));
    await sees(page, "Healthy: 3 of 3");
    const shown = (await verdicts.jsonValue()).join("\n");
    check(!shown.includes("two leaders"), shown);
  });

  await trial.run("Metrics stays with its member while that is down", async () => {
    await page.goto(`${witness.url}/console/#/metrics`);
    const choice = page.getByLabel("Member");
    const [chosen] = await choice.selectOption({ label: leader.name });
    await leader.stop("SIGKILL");
    await sees(page, `${leader.name} is unreachable`);
    await trial.look(page, "metrics-down");
    check(await choice.inputValue() === chosen && await page.locator(".chart").count() === 0, "it shows another");
    await cluster.restart(leader);
    await sees(page, "Key operations");
  });
}
