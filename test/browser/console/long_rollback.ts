import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { showsNoError, Traffic, typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

const KEY_COUNT = 2000;
const BATCH = 125;

/** The rollback of a large folder, while another client writes and the member stops. */
export async function longRollback(trial: Trial): Promise<void> {
  const [member] = await trial.startMembers([{ name: "long-rollback" }]);
  using etcd = connect(member.url);
  await using _traffic = new Traffic(etcd, () => "busy");
  const page = await trial.newPage();
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const rows = page.locator(".listing").getByRole("option");
  /** Fills and deletes a folder, adds a key that sorts last, and previews the rollback to the full folder. */
  const preview = async (folder: string) => {
    for (let first = 0; first < KEY_COUNT; first += BATCH) {
      const put = (_: unknown, at: number) => ({ request_put: { key: utf8(`${folder}${1000 + first + at}`) } });
      await etcd.call(KV.txn, { success: Array.from({ length: BATCH }, put) });
    }
    const revision = await etcd.put("busy", "");
    await etcd.deleteAll(folder);
    await etcd.put(`${folder}z`, "");
    await page.goto(`${member.url}/console/#/keys?folder=${folder}&rollback=1`);
    await page.getByRole("region", { name: "Rollback" }).getByText(folder).waitFor();
    await page.getByLabel("Select the state by").selectOption("revision");
    await typeInto(page.getByLabel("Revision", { exact: true }), String(revision));
    await press("Preview");
    await rows.first().waitFor();
  };
  /** Confirms the rollback, and stops the member at its fourth transaction. */
  const interrupt = async (folder: string) => {
    let count = 0;
    let stopped: Promise<unknown> | undefined;
    await page.route(/KV\/Txn$/, async (route) => {
      if (++count > 3) await (stopped ??= member.stop("SIGTERM"));
      await route.continue();
    });
    await press("Roll back");
    await typeInto(page.getByLabel("to confirm"), folder);
    await page.keyboard.press("Enter");
    await page.getByRole("button", { name: "Continue" }).waitFor({ timeout: 90_000 });
    await page.getByRole("region", { name: "Rollback" }).getByRole("alert").waitFor();
    await page.unroute(/KV\/Txn$/);
    member.spawn();
    await member.ready();
    await pause(page);
  };

  await trial.run("a preview shows its deletions first, and every key on request", async () => {
    await preview("many/");
    check(await rows.first().innerText() === "Delete\nmany/z", await rows.first().innerText());
    await trial.look(page, "rollback-long");
    await page.locator(".listing .rows").press("End");
    await rows.getByText(`many/${999 + KEY_COUNT}`).waitFor();
  });

  await trial.run("the error of an interrupted rollback ends with the outage", async () => {
    await interrupt("many/");
    await showsNoError(page);
    await sees(page, "An outage interrupted it");
  });

  await trial.run("the preview of the undo leaves Continue in place, and can be closed", async () => {
    await press("Preview the undo");
    await sees(page, "To delete");
    check(await page.getByRole("button", { name: "Continue" }).isVisible(), "Continue is hidden");
    await press("Close the preview");
    await page.getByText("To delete").waitFor({ state: "detached" });
  });

  await trial.run("Continue restores every key, except for those that a client has changed", async () => {
    const [written] = await etcd.list("many/");
    await etcd.delete(written.key);
    await etcd.put("many/unplanned", "");
    await press("Continue");
    await sees(page, /^Partly rolled back to .*, 2 changed by other clients meanwhile\./);
    const listed = (await rows.allInnerTexts()).join();
    check(listed === `Left alone\n${written.key},Left alone\nmany/unplanned`, listed);
    check(await etcd.count("many/") === KEY_COUNT, `there are ${await etcd.count("many/")} keys`);
    await trial.look(page, "rollback-continued");
  });

  await trial.run("the undo of a rollback is still there after Back", async () => {
    await page.getByRole("treeitem", { level: 2 }).first().click();
    await sees(page, "Version");
    await page.goBack();
    await press("Preview the undo");
    await sees(page, "To delete");
  });

  await trial.run(
    "after a compaction, Continue names the keys that it cannot judge, and blames no client",
    async () => {
      await preview("more/");
      await interrupt("more/");
      await etcd.call(KV.compact, { revision: BigInt(await etcd.put("busy", "")) });
      await press("Continue");
      await sees(page, /^Partly rolled back to .* already in place, [\d,]+ not restored\./);
      await rows.getByText("Not restored").first().waitFor();
    },
  );
}
