import { addUsers, reset } from "./controls_store.ts";
import { signIn } from "./hostile.ts";
import { typeInto } from "./person.ts";
import { check, sees, type Trial } from "./trial.ts";

/** Users who are not root find their own data on each screen, and nothing of other tenants. */
export async function tenants(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "tenants" }]);
  using etcd = await addUsers(url);
  await reset(etcd);
  const page = await trial.newPage();
  await signIn(page, url, "tenant");

  const shown = { leases: "/acme/lock/a", namespaces: "of 100", watch: "No events yet", space: "in 3 keys" };
  for (const [screen, text] of Object.entries(shown)) {
    await trial.run(`${screen} opens on what a tenant may see`, async () => {
      await page.goto(`${url}/console/#/${screen}`);
      await sees(page, text);
      if (screen === "watch") {
        for (const key of ["/zeta/text", "/acme/text"]) await etcd.put(key, "watched");
        await sees(page, "1 event");
      }
      check(await page.getByText("zeta").count() === 0, "it shows another tenant");
      await trial.look(page, `${screen}-tenant`);
    });
  }

  await trial.run("a tenant opens a lease that it shares with another, and sees only its own keys", async () => {
    for (const key of ["/acme/shared", "/zeta/shared"]) await etcd.put(key, "", { lease: 10n });
    await page.goto(`${url}/console/#/leases`);
    await page.getByRole("option", { name: "/acme/lock/a and 1 more" }).click();
    for (const text of ["left of 1 hour", "keys that you may not read", "The first 1 of 2 keys"]) {
      await sees(page, text);
    }
    check(await page.getByText("zeta").count() === 0, "it shows another tenant");
    check(await page.getByRole("button", { name: "Revoke" }).count() === 0, "Revoke is offered");
    await trial.look(page, "leases-shared");
    await page.goto(`${url}/console/#/leases?lease=b`);
    await sees(page, "Permission denied.");
  });

  await trial.run("a tenant rolls back a folder from Keys", async () => {
    const revision = await etcd.put("/acme/app/mode", "good");
    await etcd.put("/acme/app/mode", "bad");
    await page.goto(`${url}/console/#/keys?folder=/acme/app/`);
    await page.getByRole("link", { name: "Rollback" }).click();
    await page.getByLabel("Select the state by").selectOption("revision");
    await typeInto(page.getByRole("spinbutton"), String(revision));
    await page.getByRole("button", { name: "Preview" }).click();
    await sees(page, "To update");
    await trial.look(page, "keys-rollback");
    await page.getByRole("button", { name: "Roll back" }).click();
    await typeInto(page.getByLabel("to confirm"), "/acme/app/");
    await page.getByRole("button", { name: "Change 1 key" }).click();
    await sees(page, /^Rolled back to revision/);
    check((await etcd.get("/acme/app/mode"))!.text() === "good", "the folder was not rolled back");
  });

  await trial.run("a tenant jumps to a deleted folder, and rolls it back", async () => {
    const revision = await etcd.put("/acme/gone/mode", "good");
    await etcd.deleteAll("/acme/gone/");
    await page.goto(`${url}/console/#/keys`);
    await typeInto(page.getByLabel("Jump to a key"), "/acme/gone/");
    await page.keyboard.press("Enter");
    await page.getByRole("link", { name: "Rollback" }).click();
    check(await page.getByRole("button", { name: "Delete folder" }).count() === 0, "Delete folder is offered");
    await page.getByLabel("Select the state by").selectOption("revision");
    await typeInto(page.getByRole("spinbutton"), String(revision));
    await page.getByRole("button", { name: "Preview" }).click();
    await page.getByRole("button", { name: "Roll back" }).click();
    await typeInto(page.getByLabel("to confirm"), "/acme/gone/");
    await page.getByRole("button", { name: "Change 1 key" }).click();
    await sees(page, /^Rolled back to revision/);
    check((await etcd.get("/acme/gone/mode"))?.text() === "good", "the folder was not restored");
  });

  await trial.run("a reader is offered no change, and its name is whole on a phone", async () => {
    const own = await trial.newPage();
    await signIn(own, url, "reader");
    await own.goto(`${url}/console/#/keys?key=/acme/text`);
    await sees(own, "Version");
    check(
      await own.getByRole("button", { name: /Edit|Delete|Rename|Duplicate|New key/ }).count() === 0,
      "it is offered",
    );
    await trial.look(own, "keys-reader");
    await own.setViewportSize({ width: 320, height: 640 });
    const name = own.getByRole("banner").getByText("reader");
    check(await name.evaluate((name) => name.scrollWidth <= name.clientWidth), "the name is cut");
  });
}
