import { Auth, KV } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { showsNoError, tabTo, Traffic, typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

/** Editing by keyboard alone, odd names, large drafts, and what a failed write says, while a client writes. */
export async function editing(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "editing" }]);
  using etcd = connect(url);
  await using _traffic = new Traffic(etcd, () => "busy");
  const page = await trial.newPage();
  const open = (place: string) => page.goto(`${url}/console/#/${place}`);
  const button = (name: string) => page.getByRole("button", { name, exact: true }).last();
  const editor = page.locator(".cm-content[contenteditable=true]").last();
  const edit = async (key: string, stored: string) => {
    await etcd.put(key, stored);
    await open(`keys?key=${key}`);
    await page.getByRole("heading", { name: key }).waitFor();
    await tabTo(page, button("Edit"));
    await page.keyboard.press("Enter");
    await editor.and(page.locator(":focus")).waitFor();
  };
  const holds = async (key: string, text: string) =>
    check((await etcd.get(key))?.text() === text, `${key} holds ${(await etcd.get(key))?.text()}`);

  for (const key of ["Enter", "Space"]) {
    await trial.run(`Tab leaves the editor, and ${key} takes the other side of a conflict`, async () => {
      await edit(key, "one");
      await page.keyboard.type("mine ");
      await etcd.put(key, "theirs");
      await page.keyboard.press("Tab");
      await page.keyboard.press("Enter");
      await button("Take their change").waitFor();
      await trial.look(page, "keys-merge");
      await page.keyboard.press("Shift+Tab");
      await page.keyboard.press(key);
      await page.keyboard.press("Control+End");
      await page.keyboard.type("!");
      await tabTo(page, button("Save"));
      await page.keyboard.press("Enter");
      await sees(page, new RegExp(`^Saved as revision \\S+ ${key}`));
      await holds(key, "theirs!");
    });
  }

  await trial.run("Undo is reached by keyboard", async () => {
    await tabTo(page, button("Undo"));
    await pause(page);
    await page.keyboard.press("Enter");
    await sees(page, "Undid the change");
    await holds("Space", "theirs");
  });

  await trial.run("Ctrl+S saves at once after an s was typed over a selection", async () => {
    await edit("letter", "a");
    for (const key of ["Control+a", "s", "Control+s"]) await page.keyboard.press(key);
    await sees(page, /^Saved as revision \S+ letter/);
    await holds("letter", "s");
  });

  await trial.run("after a lost response and a failed lookup, saving again blames no other client", async () => {
    for (const [key, more] of [["same", ""], ["longer", " and more"]]) {
      await edit(key, "");
      await page.keyboard.type("mine");
      await page.route(/Txn$/, (route) => route.fetch().then(() => route.abort()));
      await page.route(/History$/, (route) => route.abort());
      await button("Save").click();
      await sees(page, "The change may still have been made.");
      await page.unrouteAll();
      await editor.press("End");
      await page.keyboard.type(more);
      if (more !== "") {
        await button("Save").click();
        await sees(page, "Your earlier attempt was saved after all");
        await holds(key, "mine");
        await pause(page);
      }
      await button("Save").click();
      await sees(page, new RegExp(`^Saved as revision \\S+ ${key}`));
      await holds(key, `mine${more}`);
    }
  });

  await trial.run("an oversized upload and an overlong password are refused without doubt", async () => {
    await etcd.put("binary", Uint8Array.of(0xff));
    await open("keys?key=binary");
    const file = { name: "large", mimeType: "application/octet-stream", buffer: Buffer.alloc(3_000_000) };
    await page.getByLabel("Replace with a file").setInputFiles(file);
    await button("Replace the value").click();
    await sees(page, /^The request is larger than the member's --max-request-bytes\.$/);
    await button("Cancel").click();
    await open("access?new=1");
    await typeInto(page.getByLabel("Name"), "long");
    await typeInto(page.getByLabel("Password"), "p".repeat(73));
    await page.keyboard.press("Enter");
    await sees(page, /^A password may have at most 72 bytes\.$/);
  });

  await trial.run("a user's name with a stray space needs a confirmation, and shows it", async () => {
    await typeInto(page.getByLabel("Name"), "alice ");
    await typeInto(page.getByLabel("Password"), "secret");
    await page.keyboard.press("Enter");
    await sees(page, "Keep the white space in this name?");
    check((await etcd.call(Auth.userList, {})).users.length === 0, "the user was created at once");
    await button("Create anyway").click();
    await page.getByRole("option", { name: "alice\\x20" }).waitFor();
  });

  await trial.run("names that differ in spaces look different, and a search finds a name as it is shown", async () => {
    const names = ["a b", "a b ", "a  b", "a\u00a0b", "a\\b", "MÜNCHEN"];
    for (const name of names) await etcd.put(`odd/${name}`, `value of <${names.indexOf(name)}>`);
    await open("keys?key=odd/a%20b%20");
    await page.getByRole("treeitem", { selected: true, name: "a b\\x20" }).waitFor();
    const shown = await page.getByRole("treeitem", { level: 2 }).locator(".mono").allInnerTexts();
    check(new Set(shown.map((name) => name.replace(/\s+/g, " ").trim())).size === names.length, shown.join());
    await trial.look(page, "keys-spaces");
    for (const [typed, index] of [["a b\\x20", 1], ["a\\\\b", 4], ["münchen", 5]] as const) {
      await typeInto(page.getByLabel("Find a key"), typed);
      await page.getByRole("option", { name: typed }).click();
      await sees(page, `value of <${index}>`);
    }
  });

  await trial.run("a new key needs a name after its folder, and its form explains a backslash", async () => {
    await open("keys?new=1&folder=odd/");
    await typeInto(editor, "value");
    await button("Save").click();
    await sees(page, "Enter a name for the key.");
    await typeInto(page.getByLabel("Name"), "odd/c\\\\d");
    await sees(page, "stands for one backslash");
    await showsNoError(page);
    await trial.look(page, "keys-backslash");
    await button("Save").click();
    await sees(page, "Created odd/c\\\\d.");
    await holds("odd/c\\d", "value");
  });

  await trial.run("a deleted key is called restorable only until a compaction", async () => {
    await etcd.put("gone", "");
    const { header } = await etcd.call(KV.deleteRange, { key: new TextEncoder().encode("gone") });
    await open("keys?key=gone");
    await sees(page, "which you can restore");
    await etcd.call(KV.compact, { revision: header!.revision });
    await page.getByText("which you can restore").waitFor({ state: "detached" });
    await sees(page, "This key does not exist");
  });

  await trial.run("a reload keeps the drafts that fit, and one that does not fit says so", async () => {
    await edit("small", "one");
    await page.keyboard.type("kept ");
    for (const key of ["large1", "large2"]) {
      // Each line break takes two characters in the storage.
      await edit(key, "x\n".repeat(500_000));
      await page.keyboard.type("kept ");
    }
    await sees(page, "a reload would lose it");
    await pause(page);
    await page.reload();
    for (const key of ["small", "large1"]) {
      await open(`keys?key=${key}`);
      await page.getByRole("heading", { name: key }).waitFor();
      await editor.getByText("kept ").waitFor();
    }
  });
}
