import { Auth, KV, Lease, Namespaces } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { typeInto } from "./person.ts";
import { withConsole } from "./served.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

/** Short checks of everyday mishaps, such as a missing slash, a lost response, or a screen that is out of date. */
export async function slips(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "slips", flags: ["--max-txn-ops", "100"] }]);
  using etcd = connect(url);
  const page = await trial.newPage();
  const text = new TextEncoder();
  const open = (place: string) => page.goto(`${url}/console/#/${place}`);
  const press = (name: string) => page.getByRole("button", { name, exact: true }).last().click();

  await trial.run("a grant that covers several empty tenants must be confirmed", async () => {
    for (const name of ["team1", "team10"]) {
      await etcd.call(Namespaces.create, { name: text.encode(name), prefix: text.encode(`/${name}/`) });
    }
    await etcd.call(Auth.roleAdd, { name: "team" });
    await page.goto(`${url}/console/#/access?role=team`);
    await typeInto(page.getByLabel("Key", { exact: true }), "/team1");
    await page.keyboard.press("Enter");
    await sees(page, "The prefix /team1 covers 2 tenants");
    check((await etcd.call(Auth.roleGet, { role: "team" })).perm.length === 0, "the permission was granted");
    await page.keyboard.press("Escape");
  });

  await trial.run("Refresh shows a role that another client has added", async () => {
    await etcd.call(Auth.roleAdd, { name: "newcomer" });
    await page.getByRole("button", { name: "Refresh" }).click();
    await sees(page, "newcomer");
  });

  await trial.run("a dialog closes on a click on its backdrop, but not when a drag ends there", async () => {
    await etcd.put("key", "value");
    await page.goto(`${url}/console/#/keys?key=key`);
    await page.getByRole("button", { name: "Rename" }).click();
    const { x, y } = (await page.getByLabel("New name").boundingBox())!;
    await page.mouse.move(x + 150, y + 10);
    await page.mouse.down();
    await page.mouse.move(5, y + 10, { steps: 4 });
    await page.mouse.up();
    await pause(page);
    check(await page.getByRole("dialog").count() === 1, "the drag closed the dialog");
    await page.mouse.click(5, 5);
    await page.getByRole("dialog").waitFor({ state: "detached" });
  });

  await trial.run("a Save without a response ends, says that its outcome is unknown, and blocks nothing", async () => {
    await open("keys?key=key");
    await press("Edit");
    await typeInto(page.locator(".cm-content"), "edited");
    await page.route(/Txn$/, () => {}, { times: 1 });
    await press("Save");
    await sees(page, /^The cluster did not respond in time\..* The change may still have been made\.$/);
    await trial.look(page, "keys-stalled");
    await pause(page);
    await press("Save");
    await sees(page, /^Saved as revision/);
    check((await etcd.get("key"))!.text() === "edited", "the second Save has not arrived");
  });

  await trial.run("a click closes an open folder that is not selected", async () => {
    await etcd.put("folder/a", "");
    await open("keys?key=folder/a");
    await page.getByRole("treeitem", { level: 2, selected: true }).waitFor();
    const folder = page.getByRole("treeitem", { name: "folder/" });
    await folder.click();
    await pause(page);
    check(await folder.getAttribute("aria-expanded") === "false", "the folder is open");
  });

  await trial.run("a folder is deleted only if all its keys were counted", async () => {
    await open("keys?folder=folder/");
    await press("Delete folder");
    await sees(page, "1 key below it will be deleted");
    // The number of keys stays the same, so only the key itself can show that it was not counted.
    await etcd.delete("folder/a");
    await etcd.put("folder/b", "");
    await press("Delete 1 key");
    await sees(page, "The folder has gained keys");
    await trial.look(page, "keys-gained");
    check(await etcd.get("folder/b") !== undefined, "the new key was deleted");
    await press("Cancel");
    await press("Delete folder");
    await sees(page, "1 key below it will be deleted");
    await etcd.put("folder/b", "changed");
    await press("Delete 1 key");
    await sees(page, "Deleted 1 key below folder/");
  });

  await trial.run("an empty list of locks says which keys count as locks", async () => {
    await open("leases?view=locks");
    await sees(page, "ends in a slash and its lease's ID");
    await trial.look(page, "locks-empty");
  });

  await trial.run("Undo reads a thousand keys in few requests, also below the default of --max-txn-ops", async () => {
    await etcd.call(Lease.grant, { ID: 1n, TTL: 600n });
    for (let batch = 0; batch < 10; batch++) {
      const put = (index: number) => ({ request_put: { key: text.encode(`held/${batch}/${index}`), lease: 1n } });
      await etcd.call(KV.txn, { success: Array.from({ length: 100 }, (_, index) => put(index)) });
    }
    await open("leases?lease=1");
    await press("Revoke");
    await press("Revoke, and delete 1,000 keys");
    await sees(page, /^Revoked 1 and deleted/);
    await pause(page);
    let readCount = 0;
    page.on("request", (request) => readCount += Number(/(?:Range|Txn)$/.test(request.url())));
    await press("Undo");
    await sees(page, "Restore 1,000 keys that had a lease?");
    check(readCount < 30, `the page sent ${readCount} reads`);
    await pause(page);
    await press("Restore 1,000 keys");
    await sees(page, "Restored 1,000 keys");
    check((await etcd.list("held/")).length === 1000, "the keys are not back");
  });

  await trial.run("a role's users are requested without waiting for its permissions", async () => {
    const listed = page.waitForRequest(/ListUsers$/);
    await page.route(/RoleGet$/, (route) => listed.then(() => route.continue()), { times: 1 });
    await open("access?role=team");
    await sees(page, "0 users");
  });

  await trial.run("a refusal leaves no doubt about the outcome", async () => {
    await open("access?view=roles&new=1");
    await typeInto(page.getByLabel("Name"), "team");
    await press("Create the role");
    await sees(page, /^role name already exists$/);
  });

  await trial.run("a screen whose refresh gets no response says so, and recovers", async () => {
    await open("namespaces");
    await sees(page, "team10");
    await page.route(/Namespaces\/List$/, () => {});
    await sees(page, "did not respond in time");
    await page.unroute(/Namespaces\/List$/);
    await page.getByText("did not respond in time").waitFor({ state: "detached" });
  });

  await trial.run("Undo of a deleted folder names its revision, outlasts a quota, and guards the page", async () => {
    const isGuarded = () => page.evaluate(() => !dispatchEvent(new Event("beforeunload", { cancelable: true })));
    await etcd.call(Namespaces.create, { name: text.encode("one"), prefix: text.encode("one/"), limits: { keys: 1n } });
    const advice = `--to-revision ${await etcd.put("one/old", "")}.`;
    await open("keys?folder=one/");
    await press("Delete folder");
    await press("Delete 1 key");
    await sees(page, advice);
    await etcd.put("one/new", "");
    await press("Undo");
    await sees(page, new RegExp(`^one/: .*${advice}$`));
    await trial.look(page, "keys-undo-refused");
    await etcd.delete("one/new");
    await pause(page);
    check(!await isGuarded(), "the idle page asks before it closes");
    const held = Promise.withResolvers<void>();
    await page.route(/Txn$/, (route) => held.promise.then(() => route.continue()), { times: 1 });
    await press("Undo");
    const wasGuarded = await isGuarded();
    held.resolve();
    check(wasGuarded, "the page would close during the undo without asking");
    await sees(page, "Undid the change to one/");
    check(await etcd.get("one/old") !== undefined, "the key is not back");
  });

  await trial.run("a lease is revoked only if all its keys were counted", async () => {
    await etcd.call(Lease.grant, { ID: 2n, TTL: 600n });
    await etcd.put("seen", "", { lease: 2n });
    await open("leases?lease=2");
    await press("Revoke");
    await etcd.delete("seen");
    await etcd.put("unseen", "", { lease: 2n });
    await press("Revoke, and delete 1 key");
    await sees(page, "The lease has gained keys");
    check(await etcd.get("unseen") !== undefined, "the new key was deleted");
    await press("Cancel");
  });

  await trial.run("under `keelson console`, enabling authentication says so, and how to continue", async () => {
    await withConsole(trial.newDirectory(), ["--endpoints", url], async (link) => {
      await page.goto(link);
      await page.getByRole("link", { name: "Access" }).click();
      await press("Enable authentication");
      await typeInto(page.getByLabel("Password for root"), "root");
      await press("Enable");
      await page.getByRole("heading", { name: /^Sign in/ }).waitFor();
      await sees(page, /^Authentication is enabled, .* restart `keelson console` with --user\.$/);
      await trial.look(page, "access-enabled-locally");
    });
  });
}
