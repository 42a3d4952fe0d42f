import { Auth } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

/**
 * An unsaved edit survives everything but a confirmed discard, and broken syntax is saved only after a confirmation.
 */
export async function drafts(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "drafts" }]);
  using etcd = connect(url, { user: "root", password: "secret" });
  const page = await trial.newPage();
  const click = (name: string) => page.getByRole("button", { name, exact: true }).first().click();
  const editor = page.locator(".cm-content[contenteditable=true]");
  const shows = (text: string) => editor.getByText(text).waitFor();
  const edit = async (key: string, stored: string, text: string) => {
    await etcd.put(key, stored);
    await page.goto(`${url}/console/#/keys?key=${key}`);
    await page.getByRole("heading", { name: key }).waitFor();
    await click("Edit");
    await editor.press("Control+a");
    await page.keyboard.insertText(text);
  };
  const holds = async (key: string, text: string | undefined) =>
    check((await etcd.get(key))?.text() === text, `${key} does not hold ${text}`);

  await trial.run("a draft survives another screen, a reload and the deletion of its key", async () => {
    await edit("plain", "one", "mine");
    await page.getByRole("link", { name: "Leases" }).click();
    await page.getByRole("link", { name: "Unsaved draft" }).waitFor();
    await trial.look(page, "draft-elsewhere");
    await page.getByRole("link", { name: "Unsaved draft" }).click();
    await shows("mine");
    await etcd.delete("plain");
    await Promise.all([page.waitForEvent("dialog"), page.reload()]);
    await shows("mine");
    await click("Save");
    await sees(page, "This key was deleted while you were editing");
    await pause(page);
    await click("Save");
    await sees(page, /^Saved as revision/);
    await holds("plain", "mine");
  });

  await trial.run("a key that expires while it is edited is recreated only after a warning", async () => {
    const lease = await etcd.lease(600);
    await edit("leased", "one", "mine");
    await etcd.put("leased", "theirs", { lease });
    await lease.revoke();
    await click("Save");
    await sees(page, /recreates it without a lease, so it never expires/);
    await holds("leased", undefined);
    await pause(page);
    await click("Save");
    await sees(page, /^Saved as revision.*leased/);
    await holds("leased", "mine");
  });

  await trial.run("Cancel asks before it discards the draft of a new key", async () => {
    await click("New key");
    await typeInto(editor, "fresh");
    await typeInto(page.getByLabel("Name"), "later");
    await page.goBack();
    await page.getByRole("link", { name: "Unsaved draft" }).click();
    await shows("fresh");
    check(await page.getByLabel("Name").inputValue() === "later", "the name is lost");
    await click("Cancel");
    await click("Discard");
    await sees(page, "Select a key");
    check(await page.getByText("Unsaved draft").count() === 0, "a draft is left");
  });

  await trial.run("a new key keeps its name and TTL after Back while its value is empty", async () => {
    await click("New key");
    await typeInto(page.getByLabel("Name"), "unfinished");
    await typeInto(page.getByLabel("TTL"), "24h");
    await page.getByRole("link", { name: "Leases" }).click();
    await page.getByRole("link", { name: "Unsaved draft" }).waitFor();
    await page.goBack();
    await page.getByRole("heading", { name: "New key" }).waitFor();
    check(await page.getByLabel("Name").inputValue() === "unfinished", "the name is lost");
    check(await page.getByLabel("TTL").inputValue() === "24h", "the TTL is lost");
    await click("Cancel");
    await click("Discard");
    await sees(page, "Select a key");
  });

  await trial.run("a page keeps its scroll position after Back, and another page begins at its top", async () => {
    for (let index = 0; index < 60; index++) await etcd.put(`folder${index}/key`, "value");
    const isAt = (top: number) => page.waitForFunction((top) => document.querySelector("main")!.scrollTop === top, top);
    await page.getByRole("link", { name: "Space", exact: true }).click();
    await page.getByText("folder59/").first().waitFor();
    await page.getByRole("heading", { name: "Space", level: 1 }).hover();
    await page.mouse.wheel(0, 400);
    await isAt(400);
    await page.getByRole("link", { name: "Metrics" }).click();
    await page.getByRole("heading", { name: "Metrics", level: 1 }).waitFor();
    await isAt(0);
    await page.goBack();
    await isAt(400);
  });

  for (const [syntax, stored, broken] of [["JSON", '{"a":1}', '{"a":1},'], ["YAML", "a: 1\n", "a: b: 1"]]) {
    await trial.run(`text that breaks ${syntax} is saved only after a question`, async () => {
      await edit(syntax, stored, broken);
      await page.keyboard.press("Control+s");
      await sees(page, `The text is not valid ${syntax}`);
      await trial.look(page, `broken-${syntax}`);
      await page.keyboard.press("Enter");
      await page.getByRole("dialog").waitFor({ state: "detached" });
      await holds(syntax, stored);
      await click("Save");
      await click("Save anyway");
      await sees(page, new RegExp(`^Saved as revision \\S+ ${syntax}`));
      await holds(syntax, broken);
    });
  }

  await trial.run("a draft survives the end of its session, and signing out asks", async () => {
    await etcd.call(Auth.userAdd, { name: "root", password: "secret" });
    await etcd.call(Auth.userGrantRole, { user: "root", role: "root" });
    await etcd.call(Auth.enable, {});
    const signIn = async () => {
      await typeInto(page.locator("input[autocomplete=username]"), "root");
      await typeInto(page.locator("input[type=password]"), "secret");
      await click("Sign in");
      await page.getByRole("button", { name: "Sign out" }).waitFor();
    };
    await signIn();
    await edit("guarded", "one", "mine");
    await etcd.call(Auth.userChangePassword, { name: "root", password: "secret" });
    await signIn();
    await shows("mine");
    await click("Sign out");
    await click("Discard and sign out");
    await signIn();
    await page.getByRole("button", { name: "Edit" }).waitFor();
  });
}
