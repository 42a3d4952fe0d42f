import { Auth, Namespaces } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

/** The writes that need a confirmation, a warning or a refusal. */
export async function writes(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "writes" }]);
  using etcd = connect(url);
  const page = await trial.newPage();
  const open = (place: string) => page.goto(`${url}/console/#/${place}`);
  const press = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
  await etcd.call(Auth.roleAdd, { name: "root" });
  await etcd.call(Auth.roleAdd, { name: "app" });
  for (const name of ["root", "ann"]) await etcd.call(Auth.userAdd, { name, options: { no_password: true } });
  await etcd.call(Auth.userGrantRole, { user: "ann", role: "app" });

  await trial.run("all keys are granted only after a question, which a second Enter cancels", async () => {
    const permissionCount = async () => (await etcd.call(Auth.roleGet, { role: "app" })).perm.length;
    await open("access?role=app");
    await typeInto(page.getByLabel("Key", { exact: true }), "app");
    await sees(page, 'the prefix app does not end in "/"');
    await page.getByRole("link", { name: "ann" }).waitFor();
    await trial.look(page, "access-role");
    await page.getByLabel("Key range").selectOption("all keys");
    await page.getByRole("button", { name: "Grant" }).press("Enter");
    await sees(page, "Let app read all keys?");
    await trial.look(page, "access-all-keys");
    await page.keyboard.press("Enter");
    await page.getByRole("dialog").waitFor({ state: "detached" });
    check(await permissionCount() === 0, "Enter has confirmed");
    await press("Grant");
    await page.getByRole("dialog").getByRole("button", { name: "Grant" }).click();
    await sees(page, "The role app can read all keys.");
    check(await permissionCount() === 1, "nothing was granted");
  });

  await trial.run("the role root is granted only after a question", async () => {
    const roles = async () => (await etcd.call(Auth.userGet, { name: "ann" })).roles.join();
    await open("access?user=ann");
    await page.getByLabel("Grant a role").selectOption("root");
    await press("Grant");
    await sees(page, "Grant the role root to ann?");
    check(await roles() === "app", "it was granted at once");
    await press("Grant the role root");
    await sees(page, "ann has the role root.");
    check(await roles() === "app,root", "it was not granted");
    await trial.look(page, "access-user");
  });

  await trial.run("a new namespace gets the command line's warning", async () => {
    await etcd.put("/acme2/key", "");
    await open("namespaces");
    await press("New namespace");
    await typeInto(page.getByLabel("Name", { exact: true }), "acme");
    await typeInto(page.getByLabel(/^Prefix/), "/acme");
    await press("Create");
    await sees(page, "so it also matches /acme2/key. That key now belongs to this namespace.");
  });

  await trial.run("changes of users, roles and namespaces offer no Undo, and say what was there", async () => {
    const reports = async (action: string, text: string) => {
      await pause(page);
      await press(action);
      await sees(page, text);
      check(await page.getByRole("button", { name: "Undo" }).count() === 0, `Undo is offered after: ${text}`);
    };
    await open("access?view=roles&new=1");
    await typeInto(page.getByLabel("Name"), "ops");
    await reports("Create the role", "Created the role ops.");
    for (const [kind, key, text] of [["0", "a/", "can read"], ["2", "a/", "This replaces"], ["1", "b/", "can write"]]) {
      await page.getByLabel("Permission type").selectOption(kind);
      await typeInto(page.getByLabel("Key", { exact: true }), key);
      await reports("Grant", text);
    }
    await reports("Revoke: keys that begin with b/", "no longer has the permission to write keys that begin with b/.");
    await open("access?new=1");
    await typeInto(page.getByLabel("Name"), "svc");
    await typeInto(page.getByLabel("Password"), "secret");
    await reports("Create the user", "Created the user svc.");
    await page.getByLabel("Grant a role").selectOption("ops");
    await reports("Grant", "svc has the role ops.");
    await etcd.call(Auth.userGrantRole, { user: "ann", role: "ops" });
    await press("Delete the user");
    await reports("Delete the user", "Deleted the user svc. Its roles: ops.");
    await open("access?role=ops");
    await press("Delete the role");
    await reports("Delete the role", "Its permissions: read and write keys that begin with a/. Its users: ann.");
    await open("namespaces?name=acme");
    await press("Edit limits");
    await etcd.call(Namespaces.update, { name: new TextEncoder().encode("acme"), keys: 1000n });
    await typeInto(page.getByLabel("Keys", { exact: true }), "2000");
    await reports("Save", "Now: keys 2,000. Before: keys 1,000.");
    await press("Delete namespace");
    await reports("Delete the namespace", "Its prefix: /acme. Its limits: keys 2,000.");
  });

  await trial.run("a rename overwrites nothing, and keeps the lease", async () => {
    const lease = await etcd.lease(600);
    await etcd.put("a", "moved", { lease });
    await etcd.put("b", "kept");
    await open("keys?key=a");
    await press("Rename");
    await typeInto(page.getByLabel("New name"), "b");
    await press("Rename");
    await sees(page, "The key b exists, so nothing was written.");
    await trial.look(page, "keys-rename");
    await typeInto(page.getByLabel("New name"), "c");
    await press("Rename");
    await sees(page, "Renamed a to c.");
    const [a, b, c] = await Promise.all(["a", "b", "c"].map((key) => etcd.get(key)));
    check(a === undefined && b!.text() === "kept" && c!.text() === "moved" && c!.lease !== 0n, "the keys are wrong");
    await lease.revoke();
  });

  await trial.run("Undo says so if it leaves a key alone", async () => {
    await open("keys?key=b");
    await sees(page, "kept");
    await press("Delete");
    await press("Delete the key");
    await sees(page, "Deleted b");
    await etcd.put("b", "again");
    await press("Undo");
    await sees(page, "Left 1 key alone that had been created again");
  });

  await trial.run("authentication stays disabled while root cannot log in", async () => {
    await open("access");
    await press("Enable authentication");
    await typeInto(page.getByLabel("Password for root"), "secret");
    await press("Enable");
    await sees(page, "The user root was added with --no-password");
    await trial.look(page, "access-enabling");
    check(!(await etcd.call(Auth.status, {})).enabled, "authentication is enabled");
  });

  await trial.run("root is signed in although a reload has brought up the sign-in form during its login", async () => {
    await press("Cancel");
    await etcd.call(Auth.userDelete, { name: "root" });
    await page.route("**/api/session", async (route) => {
      await page.getByRole("heading", { name: /^Sign in/ }).waitFor();
      await route.continue();
    });
    await press("Enable authentication");
    await typeInto(page.getByLabel("Password for root"), "secret");
    await press("Enable");
    await sees(page, "Authentication is enabled, and you are signed in as root.");
  });
}
