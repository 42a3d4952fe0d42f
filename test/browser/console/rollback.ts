import { utf8 } from "../../../src/base/bytes.ts";
import { KV, Namespaces } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

/** The rollback of a namespace: preview, a conflict, undo, errors, and a read-only console. */
export async function rollback(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "rollback" }]);
  const [readOnly] = await trial.startMembers([{ name: "rollback-read-only", flags: ["--console", "read-only"] }]);
  const page = await trial.newPage();
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const preview = async (by: string, text: string | number) => {
    await page.getByLabel("Select the state by").selectOption({ label: by });
    await typeInto(page.getByRole("spinbutton", { name: by }), String(text));
    await press("Preview");
  };
  const confirm = async (action: string) => {
    await press("Roll back");
    await typeInto(page.getByRole("dialog").getByRole("textbox"), "/acme/");
    await press(action);
  };
  /** Returns the revision before the mistake. */
  const open = async (url: string) => {
    using etcd = connect(url);
    await etcd.call(Namespaces.create, { name: utf8("acme"), prefix: utf8("/acme/") });
    for (const name of ["a", "b"]) await etcd.put(`/acme/${name}`, "old");
    const revision = await etcd.put("/acme/c", '{"replicas": 3}');
    await etcd.deleteAll("/acme/");
    for (const name of ["c", "d"]) await etcd.put(`/acme/${name}`, '{"replicas": 0}');
    await page.goto(`${url}/console/#/namespaces?name=acme`);
    return revision;
  };
  using etcd = connect(url);
  const state = async () => (await etcd.list("/acme/")).map((entry) => `${entry.key.at(-1)}=${entry.text()}`).join();

  await trial.run("a rollback shows its difference, reports a conflict, and can be undone", async () => {
    await preview("Revision", await open(url));
    await page.getByText("/acme/c", { exact: true }).click();
    await page.getByRole("group", { name: "Difference" }).getByText('"replicas": 3').waitFor();
    await trial.look(page, "rollback");
    await etcd.put("/acme/b", "meanwhile");
    await confirm("Change 4 keys");
    await sees(page, /Partly rolled back to revision \d+: 1 created, 1 updated, 1 deleted, 1 changed by other clients/);
    await trial.look(page, "rollback-done");
    check(await state() === 'a=old,b=meanwhile,c={"replicas": 3}', await state());
    await press("Preview the undo");
    await confirm("Change 3 keys");
    await sees(page, /Partly rolled back to revision \d+: 1 created, 1 updated, 1 deleted, 1 changed by other clients/);
    check(await state() === 'b=meanwhile,c={"replicas": 0},d={"replicas": 0}', await state());
  });

  await trial.run("a rollback that exceeds the quota is not offered", async () => {
    await etcd.call(Namespaces.update, { name: utf8("acme"), keys: 1n });
    await preview("Revision", 5);
    await sees(page, /is limited to 1 key/);
    check(await page.getByRole("button", { name: "Roll back" }).count() === 0, "the rollback is offered");
  });

  await trial.run("Undo brings a lock back only on request", async () => {
    const lease = await etcd.lease(600);
    await etcd.put("locks/nightly", "", { lease });
    await page.goto(`${url}/console/#/keys?folder=locks/`);
    await press("Delete folder");
    await press("Delete 1 key");
    await press("Undo");
    await sees(page, /1 key had a lease and stayed deleted/);
    check(await etcd.get("locks/nightly") === undefined, "the lock is back");
    await press("Cancel");
    await pause(page);
    await press("Undo");
    await press("Restore 1 key");
    await sees(page, "Restored 1 key");
    check(await page.getByText("stayed deleted").count() === 0, "the key is still said to be deleted");
    await lease.revoke();
    check(await etcd.get("locks/nightly") === undefined, "the lock is permanent");
    await page.goto(`${url}/console/#/namespaces?name=acme`);
  });

  await trial.run("a preview is compared anew after Back, and says when it is out of date", async () => {
    const revision = await etcd.put("cfg/a", "good");
    await page.goto(`${url}/console/#/keys?folder=cfg/&rollback=1`);
    await page.getByRole("region", { name: "Rollback" }).getByText("cfg/").waitFor();
    await preview("Revision", revision);
    await sees(page, "Nothing to change");
    await etcd.put("cfg/a", "bad");
    await sees(page, "Out of date");
    check(await page.getByText("Nothing to change").count() === 0, "the old result is shown");
    await press("Compare again");
    await page.getByRole("option", { name: "Update cfg/a" }).waitFor();
    await page.getByRole("link", { name: "Leases" }).click();
    await page.getByRole("heading", { level: 1, name: "Leases" }).waitFor();
    await etcd.deleteAll("cfg/");
    await page.goBack();
    await page.getByRole("option", { name: "Create cfg/a" }).waitFor();
    check(await page.getByText("Out of date").count() === 0, "a new preview is called out of date");
  });

  await trial.run("a rollback that has left every key alone says so", async () => {
    await etcd.put("cfg/a", "meanwhile");
    await press("Roll back");
    await typeInto(page.getByLabel("to confirm"), "cfg/");
    await press("Change 1 key");
    await sees(page, /^Nothing was rolled back to revision/);
    await page.goto(`${url}/console/#/namespaces?name=acme`);
    await page.getByRole("region", { name: "Rollback" }).getByText("/acme/", { exact: true }).waitFor();
  });

  await trial.run("a rollback explains a time without a record, and a compacted revision", async () => {
    await preview("Minutes ago", 1000);
    await sees(page, /the member has no record of .* Select a revision instead/);
    await etcd.call(KV.compact, { revision: 5n });
    await preview("Revision", 2);
    await sees(page, /revision 2 has been compacted/);
  });

  await trial.run("a read-only console previews a rollback, and does not offer it", async () => {
    await preview("Revision", await open(readOnly.url));
    await sees(page, "This console is read-only. The command");
    check(await page.getByRole("button", { name: "Roll back" }).count() === 0, "the rollback is offered");
  });
}
