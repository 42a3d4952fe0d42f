import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { KV } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { until } from "../../harness/until.ts";
import { THREE } from "../../interop/cluster/cluster.ts";
import { Process } from "../../processes/process.ts";
import { showsNoError, typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

const REPLACED = "The cluster's data has been replaced";

/** The cluster's data is replaced under an open tab. */
export async function replaced(trial: Trial): Promise<void> {
  const directory = trial.newDirectory();
  const backup = `file://${trial.newDirectory()}`;
  const flags = ["--log-level", "error", "--backup-to", backup, "--backup-interval", "1s"];
  const cluster = await trial.startCluster([{ name: "replaced" }], { flags });
  const [member] = cluster.members;
  using etcd = connect(member.url);
  const page = await trial.newPage();
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const press = (name: string) => pause(page).then(() => button(name).click());
  const open = (place: string) => page.goto(`${member.url}/console/#/${place}`);
  const holds = async (key: string, text: string | undefined) =>
    check((await etcd.get(key))?.text() === text, `${key} does not hold ${text}`);
  const edit = async (key: string, text: string) => {
    await open(`keys?key=${key}`);
    await press("Edit");
    await typeInto(page.locator(".cm-content"), text);
  };
  /** Replaces the data directory with what `fill` puts in its place. */
  const replace = async (fill: () => unknown = () => {}) => {
    await member.stop();
    rmSync(member.dataDirectory, { recursive: true });
    await fill();
    member.spawn("--backup-to", `file://${trial.newDirectory()}`);
    await member.ready();
  };
  const restore = (...words: string[]) =>
    replace(() =>
      cluster.keelson(
        ...[...words, "--data-dir", member.dataDirectory, "--name", member.name],
        ...["--initial-cluster", `${member.name}=${member.peerUrl}`, "--initial-advertise-peer-urls", member.peerUrl],
      )
    );

  await trial.run("a restart keeps the Undo", async () => {
    await etcd.put("theme", "light");
    await edit("theme", "dark");
    await press("Save");
    await button("Undo").hover();
    await member.restart("SIGKILL");
    await etcd.put("after", "");
    await page.getByRole("treeitem", { name: "after" }).waitFor();
    await showsNoError(page);
    await press("Undo");
    await sees(page, "Undid the change");
    await holds("theme", "light");
  });

  await trial.run("a restore from the backup drops the Undo", async () => {
    await edit("theme", "blue");
    await press("Save");
    await button("Undo").hover();
    await restore("backup", "restore", "--from", backup);
    await sees(page, REPLACED);
    check(await button("Undo").count() === 0, "Undo is still offered");
  });

  await trial.run("a restore from a snapshot drops a rollback's undo, and keeps a draft apart", async () => {
    const snapshot = join(directory, "snapshot.db");
    const revision = await etcd.put("app/color", "restored");
    await cluster.keelson("snapshot", "save", snapshot, "--endpoints", member.endpoint);
    await etcd.put("app/lost", "");
    await page.reload();
    await open("keys?folder=app/&rollback=1");
    await page.getByLabel("Select the state by").selectOption("revision");
    await typeInto(page.getByRole("spinbutton", { name: "Revision" }), String(revision));
    await press("Preview");
    await press("Roll back");
    await typeInto(page.getByRole("dialog").getByRole("textbox"), "app/");
    await press("Change 1 key");
    await button("Preview the undo").waitFor();
    // The key has the same revision in the snapshot, so only the replacement can cause a conflict.
    await edit("app/color", "mine");
    await restore("snapshot", "restore", snapshot);
    await sees(page, REPLACED);
    await press("Save");
    await sees(page, "replaced while you were editing");
    await trial.look(page, "replaced-draft");
    await holds("app/color", "restored");
    await press("Save");
    await sees(page, /^Saved as revision/);
    await holds("app/color", "mine");
    await open("keys?folder=app/&rollback=1");
    await button("Preview").waitFor();
    check(await button("Preview the undo").count() === 0, "the rollback's undo is still offered");
  });

  await trial.run("an older copy of the data directory counts as a replacement", async () => {
    const copy = join(directory, "copy");
    await member.stop();
    cpSync(member.dataDirectory, copy, { recursive: true });
    member.spawn();
    await etcd.put("lost", "lost value");
    await open("history?key=lost");
    await page.reload();
    await sees(page, "lost value");
    await replace(() => cpSync(copy, member.dataDirectory, { recursive: true }));
    await sees(page, REPLACED);
    await sees(page, "This key has no history");
  });

  await trial.run("so does a copy whose revision has overtaken the page's", async () => {
    const copy = join(directory, "overtaking");
    await etcd.put("forked", "shared");
    await member.stop();
    cpSync(member.dataDirectory, copy, { recursive: true });
    member.spawn();
    await member.ready();
    const revision = await etcd.put("forked", "old one");
    await edit("forked", "old two");
    await press("Save");
    await button("Undo").waitFor();
    await open(`history?key=forked&revision=${revision}`);
    await sees(page, "old one");
    await page.getByText(REPLACED).waitFor({ state: "detached" });
    await page.context().setOffline(true);
    await replace(() => cpSync(copy, member.dataDirectory, { recursive: true }));
    for (const value of ["new one", "new two", "new three"]) await etcd.put("forked", value);
    await page.context().setOffline(false);
    await sees(page, REPLACED);
    check(await button("Undo").count() === 0, "Undo is still offered");
    await press("Restore this value");
    await sees(page, /^Restored forked/);
    await holds("forked", "new one");
  });

  await trial.run("Undo writes nothing into data whose replacement the page has not noticed", async () => {
    await replace();
    await etcd.put("size", "old");
    await page.reload();
    await edit("size", "edited");
    await press("Save");
    await button("Undo").hover();
    let release = () => {};
    const released = new Promise<void>((resolve) => release = resolve);
    await page.route(/WhoAmI$/, (route) => released.then(() => route.continue()).catch(() => {}));
    await replace();
    for (const value of ["first", "second"]) await etcd.put("size", value);
    await press("Undo");
    release();
    await sees(page, "nothing was written to it");
    await holds("size", "second");
  });

  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const withDev = async (values: readonly string[], visit: () => Promise<void>) => {
    const dev = new Process(join(trial.newDirectory(), "dev.log"));
    dev.launch([...trial.subject, "dev", "--empty", `--port=${port}`]);
    try {
      await dev.logs("Serving");
      using client = connect(url);
      for (const value of values) await client.put("greeting", value);
      await visit();
    } finally {
      await dev.stop();
    }
  };
  await trial.run("History shows no value of an earlier `keelson dev`", async () => {
    await withDev(["old one", "old two"], async () => {
      await page.goto(`${url}/console/#/history?key=greeting&revision=3`);
      await sees(page, "old two");
    });
    await withDev(["new one", "new two", "new three"], async () => {
      await sees(page, REPLACED);
      await sees(page, "new two");
      await until(async () => await page.locator(".row").count() === 3, "three changes");
    });
  });
}

/** How History and Watch show a change. */
export async function pastChanges(trial: Trial): Promise<void> {
  const [member, other] = await trial.startMembers(THREE);
  using etcd = connect(member.url);
  const page = await trial.newPage();
  const open = (place: string) => page.goto(`${member.url}/console/#/${place}`);

  await trial.run("History marks the changed part of a long line", async () => {
    const filler = "option=value ".repeat(20);
    for (const port of [8080, 9090]) await etcd.put("line", `${filler}port=${port} ${filler}`);
    await open("history?key=line&revision=3");
    await until(async () => (await page.locator(".diff mark").allInnerTexts()).join() === "8080,9090", "two marks");
    await trial.look(page, "history-marked");
  });

  await trial.run("changes that were written while the member was down have no false time", async () => {
    using client = connect(other.url);
    await member.stop();
    await client.put("missed", "1");
    member.spawn();
    await member.ready();
    await open("history?key=missed");
    await sees(page, "Time not recorded");
  });

  await trial.run("the deletion of an empty value is not called the same value", async () => {
    await etcd.put("empty", "");
    await etcd.delete("empty");
    await open("history?key=empty");
    await sees(page, "The value is empty.");
  });

  await trial.run("a compacted revision is not offered, and a future one is explained", async () => {
    const link = page.getByRole("link", { name: "All keys at this revision" });
    await open("history?key=line");
    await link.waitFor();
    await etcd.call(KV.compact, { revision: BigInt(await etcd.put("other", "")) });
    await link.waitFor({ state: "detached" });
    await open("keys?revision=1000");
    await sees(page, "This revision does not exist yet.");
  });

  await trial.run("on a phone, Watch shows the end of a long name", async () => {
    await open("watch");
    await sees(page, "No events yet");
    for (const end of ["one", "two/"]) await etcd.put(`/services/production/payments/instances/${end}`, "");
    await sees(page, /^2 events$/);
    await trial.look(page, "watch-long-names");
    await page.setViewportSize({ width: 390, height: 780 });
    const isEndShown = await page.locator(".row > [title]").first().evaluate((name) => {
      const text = new Range();
      text.selectNodeContents(name);
      return name.scrollWidth > name.clientWidth &&
        text.getBoundingClientRect().right <= name.getBoundingClientRect().right + 1;
    });
    check(isEndShown, "the end of the name is cut");
  });
}
