import { KV } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { topRow, typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

const LARGE_COUNT = 2500;

/** The Keys screen keeps the user's place: in a large folder, in the browser's history, and after a save. */
export async function finding(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "finding", flags: ["--max-txn-ops", String(LARGE_COUNT)] }]);
  using etcd = connect(url);
  const context = await trial.newContext();
  await context.grantPermissions(["clipboard-write"]);
  const page = await trial.newPage(context);
  const open = (place: string) => page.goto(`${url}/console/#/${place}`);
  const button = (name: string) => page.getByRole("button", { name, exact: true }).last();
  const press = (name: string) => pause(page).then(() => button(name).click());
  const row = (name: string) => page.getByRole("treeitem").filter({ has: page.getByText(name, { exact: true }) });
  const hasFocus = () => page.locator(".detail:focus").waitFor();

  await trial.run("a large folder follows the rows in view, and those that the user returns to", async () => {
    const success = Array.from({ length: LARGE_COUNT }, (_, index) => ({
      request_put: { key: new TextEncoder().encode(`large/${1000 + index}`) },
    }));
    await etcd.call(KV.txn, { success });
    await open("keys?folder=large/");
    await row("1000").waitFor();
    const tree = page.getByRole("tree");
    await page.waitForFunction(() => {
      document.querySelector('[role="tree"]')!.scrollTop += 4000;
      return [...document.querySelectorAll(".row .mono")].some((row) => row.textContent === "3499");
    });
    await etcd.put("large/last", "");
    await row("last").waitFor();
    await tree.evaluate((list) => list.scrollTop = list.scrollHeight / 2);
    await row("2255").waitFor();
    const top = await topRow(tree);
    for (const name of ["1001", "2200", "2255"]) await etcd.delete(`large/${name}`);
    for (const name of ["1002a", "2256a"]) await etcd.put(`large/${name}`, "");
    await row("2256a").waitFor();
    await row("2255").waitFor({ state: "detached" });
    check(await topRow(tree) === top, "the list has moved");
    await tree.press("Home");
    await row("1002a").waitFor();
    await row("1001").waitFor({ state: "detached" });
  });

  await trial.run("a jump finds a new key out of view, and says if a key is missing", async () => {
    await etcd.put("large/3400a", "");
    for (const [typed, found] of [["3400a", "3400a"], ["3400b", "3401"]]) {
      await typeInto(page.getByLabel("Jump to a key"), `large/${typed}`);
      await page.keyboard.press("Enter");
      await page.getByRole("treeitem", { name: found, selected: true }).waitFor();
    }
    await sees(page, "There is no key large/3400b. The nearest is large/3401.");
  });

  await trial.run("a search is one entry in the history, and Enter runs it again", async () => {
    await etcd.put("needle1", "");
    await open("leases");
    await typeInto(page.getByLabel("Find a key"), "needle");
    await sees(page, /^1 match at/);
    await etcd.put("needle2", "");
    await page.keyboard.press("Enter");
    await sees(page, /^2 matches at/);
    await page.goBack();
    await page.getByRole("heading", { name: "Leases" }).first().waitFor();
  });

  await trial.run("the focus stays with a saved key, and Undo outlasts Copy and its notice", async () => {
    await etcd.put("note", "one");
    await open("keys?key=note");
    await press("Edit");
    await typeInto(page.locator(".cm-content"), "two");
    await press("Save");
    await hasFocus();
    await press("Copy the key");
    await sees(page, "Copied the key.");
    await trial.look(page, "keys-two-notices");
    await page.getByText("Copied the key.").waitFor({ state: "detached" });
    await button("Undo").waitFor();
  });

  await trial.run("a save after the user's own Undo is no conflict", async () => {
    await press("Edit");
    await typeInto(page.locator(".cm-content"), "three");
    await press("Undo");
    await sees(page, "Undid the change");
    check(await button("Undo").count() === 0, "Undo is offered again");
    await press("Save");
    await sees(page, "Saved as revision");
    check((await etcd.get("note"))!.text() === "three", "the value was not saved");
    await press("Dismiss");
    await button("Undo").waitFor({ state: "detached" });
  });

  await trial.run("a key cannot be renamed to a folder", async () => {
    await press("Rename");
    await typeInto(page.getByLabel("New name"), "other/");
    await press("Rename");
    await sees(page, "Enter a name after the folder.");
    await press("Cancel");
  });

  await trial.run("the focus stays with a new key", async () => {
    await press("New key");
    await typeInto(page.getByLabel("Name"), "fresh");
    await press("Save");
    await page.getByRole("heading", { name: "fresh" }).waitFor();
    await hasFocus();
  });
}
