import { rmSync } from "node:fs";
import type { Locator } from "playwright-core";
import { utf8 } from "../../../src/base/bytes.ts";
import { Auth, KV, Namespaces } from "../../../src/client/messages/mod.ts";
import { connect, prefixRange } from "../../../src/client/mod.ts";
import { until } from "../../harness/until.ts";
import { THREE } from "../../interop/cluster/cluster.ts";
import { guard, signIn } from "./hostile.ts";
import { showsNoError, SLOW_TYPING_MS, topRow, Traffic, typeInto } from "./person.ts";
import { check, pause, sees, type Trial } from "./trial.ts";

async function scroll(list: Locator, pixels: number): Promise<string> {
  await list.hover();
  await list.page().mouse.wheel(0, pixels);
  await pause(list.page());
  check(await list.evaluate(({ scrollTop }) => scrollTop) > 0, "the list has not scrolled");
  return await topRow(list);
}

async function staysAt(list: Locator, row: string): Promise<void> {
  await pause(list.page());
  check(await topRow(list) === row, `the list has moved from ${row} to ${await topRow(list)}`);
}

/** What the user has done survives a client that writes, Back, and a restart of the member. */
export async function live(trial: Trial): Promise<void> {
  const [member] = await trial.startMembers([{ name: "live" }]);
  using etcd = connect(member.url);
  const putAll = (keys: readonly string[]) =>
    etcd.call(KV.txn, { success: keys.map((key) => ({ request_put: { key: utf8(key), value: utf8("v") } })) });
  const numbered = (prefix: string) => Array.from({ length: 120 }, (_, index) => `${prefix}${100 + index}`);
  await putAll(numbered("app/z"));
  // Each new key sorts before the others of its folder.
  await using traffic = new Traffic(etcd, (count) => `app/a${99_999 - count}`);
  const page = await trial.newPage();
  const open = (place: string) => page.goto(`${member.url}/console/#/${place}`);
  const list = page.locator(".rows");
  const selected = page.locator(".detail h2");

  await trial.run("Watch keeps the prefix and the cursor while they are typed", async () => {
    await open("watch");
    await list.waitFor();
    const field = page.getByLabel("Keys that begin with");
    await typeInto(field, "pp/", SLOW_TYPING_MS);
    await field.press("Home");
    await traffic.writes(4);
    await page.keyboard.type("a");
    await page.keyboard.press("Enter");
    await page.waitForURL(/prefix=app\/$/);
  });

  await trial.run("a long value leaves a key's name whole", async () => {
    await open("watch?prefix=config/");
    await sees(page, "No events yet");
    await etcd.put("config/database/primary/host", JSON.stringify({ note: "n".repeat(110) }));
    const name = list.getByText("config/database/primary/host");
    check(await name.evaluate(({ clientWidth, scrollWidth }) => clientWidth >= scrollWidth), "the name is cut");
    await trial.look(page, "watch-long-value");
  });

  await trial.run("Watch keeps its events, selection and position through events, Back and a restart", async () => {
    await open("watch?prefix=app/");
    await list.waitFor();
    await putAll(numbered("app/e"));
    await list.getByText("app/e215").click();
    check(await selected.innerText() === "app/e215", "the click has selected another event");
    const row = await scroll(list, 1500);
    await traffic.writes(5);
    await staysAt(list, row);
    await page.locator(".detail").getByRole("link", { name: "History" }).click();
    await sees(page, "Created at revision");
    await traffic.writes(3);
    await page.goBack();
    await staysAt(list, row);
    await member.restart("SIGKILL");
    await traffic.writes(5);
    await showsNoError(page);
    await staysAt(list, row);
    check(await selected.innerText() === "app/e215", "the selection is lost");
    await trial.look(page, "watch-scrolled");
  });

  await trial.run("the tree keeps its position through new keys, Back and an outage", async () => {
    await open("keys?key=app/e100");
    await page.getByRole("treeitem", { selected: true }).waitFor();
    const row = await scroll(list, 2500);
    await traffic.writes(25);
    await staysAt(list, row);
    await page.getByRole("link", { name: "Leases" }).click();
    await sees(page, "There are no leases");
    await page.goBack();
    await staysAt(list, row);
    await page.route(/ListFolder$/, (route) => route.abort());
    await page.locator(".list .problem").waitFor();
    await page.unroute(/ListFolder$/);
    await showsNoError(page);
    await staysAt(list, row);
  });

  await trial.run("History finds a revision beyond its first page, and holds still while its key changes", async () => {
    const first = await etcd.put("counter", "first");
    for (let count = 0; count < 250; count++) await etcd.put("counter", String(count));
    await using changes = new Traffic(etcd, () => "counter");
    await open(`history?key=counter&revision=${first}`);
    await sees(page, "Created at revision");
    await page.getByRole("link", { name: "Current value" }).click();
    await sees(page, "Version");
    await page.goBack();
    await sees(page, "Created at revision");
    await open("history?key=counter");
    await sees(page, "Changed at revision");
    const row = await scroll(list, 1000);
    await changes.writes(5);
    await staysAt(list, row);
  });

  await trial.run("a form keeps its text and the focus while its screen cannot reload", async () => {
    await etcd.call(Namespaces.create, { name: utf8("acme"), prefix: utf8("/acme/") });
    await open("namespaces?name=acme");
    const field = page.getByRole("spinbutton", { name: "Minutes ago" });
    await typeInto(field, "4");
    await member.stop("SIGKILL");
    await page.locator(".problem").waitFor();
    member.spawn();
    await showsNoError(page);
    await page.keyboard.type("2");
    check(await field.inputValue() === "42", `the field holds ${await field.inputValue()}`);
  });

  await trial.run("a revision in a URL may have commas, and any other text is refused", async () => {
    await open("keys?revision=0,002");
    await sees(page, "As it was at revision 2");
    await open("keys?revision=1e3x");
    await sees(page, "“1e3x” is not a revision");
    await page.getByRole("treeitem").first().waitFor();
  });

  await trial.run("on a phone, the way back from a key keeps the search in values", async () => {
    await page.setViewportSize({ width: 390, height: 780 });
    await open("keys?find=nnnn&values=1");
    await list.getByText("config/database/primary/host").click();
    await page.getByRole("link", { name: "All keys" }).click();
    await list.getByText("config/database/primary/host").waitFor();
    check(await page.getByLabel("Search values").isChecked(), "values are no longer searched");
  });
}

/** Watch tells the truth about events that it has missed. */
export async function gaps(trial: Trial): Promise<void> {
  const [member] = await trial.startMembers([{ name: "gaps" }]);
  const page = await trial.newPage();
  let isCut = false;
  const sockets: { close(): Promise<void> }[] = [];
  await page.routeWebSocket(/./, (socket) => {
    if (isCut) return void socket.close();
    sockets.push(socket, socket.connectToServer());
  });
  await page.route(/keelson\.v1\.Watch\//, (route) => isCut ? route.abort() : route.continue());
  const whileCut = async (action: () => Promise<unknown>) => {
    isCut = true;
    for (const socket of sockets.splice(0)) await socket.close();
    await action().finally(() => isCut = false);
  };
  const column = (selector: string) => page.locator(`.row > ${selector}`).allInnerTexts();

  await trial.run("Watch names a compaction as the cause of a gap, and shows every event after it", async () => {
    using etcd = connect(member.url);
    await page.goto(`${member.url}/console/#/watch`);
    await sees(page, "No events yet");
    await whileCut(async () => {
      await etcd.put("old", "1");
      await etcd.call(KV.compact, { revision: BigInt(await etcd.put("old", "2")) });
      await etcd.put("later", "1");
      await etcd.put("later", "2");
    });
    await sees(page, "they were compacted");
    await until(async () => (await column("[title]")).join() === "later,later,old", "the events that the history has");
    check((await column(".tag")).join() === "Changed,Created,Changed", (await column(".tag")).join());
  });

  await trial.run("Watch reports no gap if a compaction has removed no event", async () => {
    using etcd = connect(member.url);
    await page.goto(`${member.url}/console/#/watch?prefix=qa/`);
    await sees(page, "No events yet");
    await etcd.put("qa/a", "");
    await sees(page, /^1 event$/);
    await etcd.call(KV.compact, { revision: BigInt(await etcd.put("other", "")) });
    await whileCut(async () => {
      await member.restart("SIGTERM");
      for (const value of ["1", "2", "3"]) await etcd.put("qa/a", value);
    });
    await sees(page, /^4 events$/);
    check(await page.getByText("missing").count() === 0, "it reports a gap");
  });

  await trial.run("Watch drops the events of a wiped member", async () => {
    using etcd = connect(member.url);
    await page.goto(`${member.url}/console/#/watch`);
    await page.getByRole("option").first().waitFor();
    await member.stop("SIGKILL");
    rmSync(member.dataDirectory, { recursive: true });
    member.spawn();
    await sees(page, "The cluster's data has been replaced");
    await sees(page, "No events yet");
    await etcd.put("new", "1");
    await until(async () => (await column("[title]")).join() === "new", "only the new event");
  });

  await trial.run("events of two key ranges are in order after a reconnection, with their own times", async () => {
    using etcd = await guard(member.url);
    await etcd.call(Auth.roleGrantPermission, { name: "alice", perm: { permType: 0, ...prefixRange(utf8("web/")) } });
    await signIn(page, member.url, "alice");
    await page.goto(`${member.url}/console/#/watch`);
    await sees(page, "No events yet");
    await whileCut(async () => {
      for (const key of ["app/1", "web/2", "app/3"]) await etcd.put(key, "");
      await page.waitForTimeout(2500);
      await etcd.put("web/4", "");
    });
    await until(async () => (await column(".c6")).filter((time) => time !== "").length === 4, "four times");
    check((await column("[title]")).join() === "web/4,app/3,web/2,app/1", (await column("[title]")).join());
    const [newest, older] = await column(".c6");
    check(newest !== older, "the events have the time of their arrival");
  });
}

/** The leader of three members crashes while the user watches and edits at a follower. */
export async function failover(trial: Trial): Promise<void> {
  const cluster = await trial.startCluster(THREE, { flags: ["--log-level", "error"] });
  const leader = await cluster.leader();
  const { url } = cluster.members.find((member) => member !== leader)!;
  using etcd = connect(url);
  const page = await trial.newPage();

  await trial.run("a failover loses no event and no typed text", async () => {
    await etcd.put("note", "");
    await page.goto(`${url}/console/#/watch?prefix=load/`);
    await sees(page, "No events yet");
    {
      await using traffic = new Traffic(etcd, (count) => `load/${count}`);
      await page.goto(`${url}/console/#/keys?key=note`);
      await page.getByRole("button", { name: "Edit" }).click();
      await page.locator(".cm-content").pressSequentially("before, ", { delay: SLOW_TYPING_MS });
      await Promise.all([leader.stop("SIGKILL"), page.keyboard.type("during, ", { delay: SLOW_TYPING_MS })]);
      await traffic.writes(3);
      await sees(page, "Degraded: 2 of 3 members up");
      await page.keyboard.type("after");
      await page.keyboard.press("Control+s");
      await sees(page, /^Saved as revision/);
    }
    check((await etcd.get("note"))!.text() === "before, during, after", "the saved text is not what was typed");
    await page.goBack();
    await sees(page, new RegExp(`^${await etcd.count("load/")} events$`));
    await showsNoError(page);
    await trial.look(page, "watch-failover");
  });

  await trial.run('"As command" reads the member that is chosen in Metrics', async () => {
    const other = cluster.members.find((member) => member !== leader && member.url !== url)!;
    await page.goto(`${url}/console/#/metrics`);
    await page.getByLabel("Member").selectOption({ label: other.name });
    await page.getByRole("button", { name: "As command" }).click();
    const id = String(BigInt(`0x${await page.getByLabel("Member").inputValue()}`));
    const [curl, program] = await page.locator("dialog pre").allInnerTexts();
    check(curl.includes(id) && program.includes(id) && curl.includes(`${other.url}/metrics`), curl + program);
  });
}
