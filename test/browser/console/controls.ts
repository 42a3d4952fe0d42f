/**
 * Tries every control of every screen as root, a reader and a tenant. Controls are found by their accessibility roles,
 * also those that another control reveals, so a new one is covered without a change here. A new notice needs its claim
 * in controls_store.ts.
 *
 * Moving through a control must write nothing, two activations no more than one, and each notice must agree with the
 * store.
 *
 *   npx bun test/browser/console/main.ts --only controls   # add --executable PATH to test another release
 */

import type { Locator, Page, Request } from "playwright-core";
import type { Client } from "../../../src/client/mod.ts";
import { until } from "../../harness/until.ts";
import { addUsers, countersOf, factsOf, isTrue, reset, TYPED, USERS } from "./controls_store.ts";
import { typeInto } from "./person.ts";
import { check, type Trial } from "./trial.ts";

/** The keys that move within a control of each role, and must never write. */
const MOVES = {
  button: ["ArrowDown"],
  link: [],
  checkbox: ["Space"],
  combobox: ["r", "w", "ArrowDown", "End"],
  listbox: ["ArrowDown", "End"],
  tree: ["ArrowDown", "ArrowRight", "End"],
  textbox: ["x"],
  searchbox: ["x"],
  spinbutton: ["ArrowUp"],
} as const;

interface Control {
  readonly role: keyof typeof MOVES;
  readonly name: string;
  readonly isInDialog: boolean;
}

/** The places that the navigation does not lead to directly. OLD stands for the revision that `reset` returns. */
const PLACES = [
  "keys?key=/acme/text",
  "keys?key=/acme/binary",
  "keys?folder=/acme/",
  "keys?folder=/acme/&rollback=1",
  "history?key=/acme/text&revision=OLD",
  "leases?lease=a",
  "leases?lock=/acme/lock",
];
const PLACES_OF = {
  root: [
    ...["user=ann", "user=robot", "role=app", "new=1", "view=roles&new=1"].map((query) => `access?${query}`),
    ...["keys?new=1", "namespaces?name=acme"],
  ],
  reader: ["access?user=reader", "access?role=reader"],
  tenant: ["keys?new=1"],
};

/** A walk that finds fewer writing controls than this has missed some. */
const WRITERS_MIN = { root: 25, reader: 0, tenant: 10 };

/** These places keep state across screens that changes their controls, such as a pause, a filter or a preview. */
const REMEMBERING = /^watch|^namespaces|rollback=/;

/** A page has settled once no call has begun or ended for this long. */
const QUIET_MS = 100;
const ENDLESS = /\/(?:Overview|Watch|SlowCalls|Top)$/;

export async function controls(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{
    name: "controls",
    flags: ["--bcrypt-cost", "4", "--unsafe-no-fsync"],
  }]);
  using etcd = await addUsers(url);
  for (const user of USERS) {
    const walk = new Walk(await trial.newPage(), etcd, url, user);
    await walk.open("overview");
    const links = walk.page.getByRole("navigation").getByRole("link");
    const screens = await links.evaluateAll((all) => all.map((link) => link.getAttribute("href")!.slice(2)));
    for (const place of [...screens, ...PLACES, ...PLACES_OF[user]]) {
      await trial.run(`every control of ${place}, as ${user}`, () => walk.visit(place));
    }
    await trial.run(`the walk finds the writing controls of ${user}`, async () => {
      check(walk.writerCount >= WRITERS_MIN[user], `it has found only ${walk.writerCount}`);
    });
    await walk.page.context().close();
  }
}

class Walk {
  readonly page: Page;
  writerCount = 0;
  readonly #etcd: Client;
  readonly #url: string;
  readonly #user: string;
  readonly #pending = new Set<object>();
  /** The controls that were tried, so that one which several places of a screen share is tried once. */
  readonly #tried = new Set<string>();
  #activeMs = 0;
  #oldRevision = 0;
  /** The store as `reset` has left it. */
  #facts: readonly string[] = [];
  #counters = { revisions: -1, compactRevision: 0n };

  constructor(page: Page, etcd: Client, url: string, user: string) {
    [this.page, this.#etcd, this.#url, this.#user] = [page, etcd, url, user];
    const note = (change: (request: Request) => unknown) => (request: Request) => {
      if (ENDLESS.test(request.url())) return;
      change(request);
      this.#activeMs = performance.now();
    };
    page.on("request", note((request) => this.#pending.add(request)));
    page.on("requestfinished", note((request) => this.#pending.delete(request)));
    page.on("requestfailed", note((request) => this.#pending.delete(request)));
    page.on("filechooser", async (chooser) => {
      this.#pending.add(chooser);
      await chooser.setFiles({ name: "new", mimeType: "text/plain", buffer: Buffer.of(0) });
      this.#pending.delete(chooser);
    });
  }

  async visit(place: string): Promise<string> {
    const problems: string[] = [];
    let controlCount = 0;
    let writerCount = 0;
    // A path is the controls that reveal others. The list grows while it is walked.
    const paths: Control[][] = [[]];
    for (const path of paths) {
      await this.open(place, path);
      await this.#checkNothingIsDenied();
      const found = await this.#find();
      const isNew = (control: Control) => !this.#tried.has(idOf(place, path, control));
      const fresh = found.filter(isNew);
      for (const control of fresh) this.#tried.add(idOf(place, path, control));
      controlCount += fresh.length;
      await this.#move(fresh).catch((error) => problems.push(error.message));
      for (const control of fresh.filter(({ role }) => /button|link|listbox|tree/.test(role))) {
        const label = [...path, control].map(({ name }) => name).join(" > ");
        const result = await this.#activate(place, path, control, found)
          .catch((error) => void problems.push(`${label}: ${error.message}`));
        if (result === "wrote") writerCount++;
        if (result === "revealed" && !path.some(({ name }) => name === control.name)) paths.push([...path, control]);
      }
    }
    this.writerCount += writerCount;
    check(problems.length === 0, problems.join("\n"));
    return `${controlCount} controls, of which ${writerCount} write`;
  }

  /** Loads a place on the first state of the store, and presses the controls of `path`. */
  async open(place: string, path: readonly Control[] = []): Promise<void> {
    const { page } = this;
    const { compactRevision } = this.#counters;
    if (await this.#written() !== 0) {
      this.#oldRevision = await reset(this.#etcd);
      [this.#facts, this.#counters] = [await factsOf(this.#etcd), await countersOf(this.#etcd)];
    }
    // A reload is slow. Another screen resets all but drafts, the session, the revision that a compaction uses, and the
    // places in REMEMBERING.
    const signOut = page.getByRole("button", { name: "Sign out" });
    const isClean = page.url().startsWith(this.#url) && await page.evaluate(async () => {
      const hasDraft = (sessionStorage.getItem("keelson.drafts") ?? "[]") !== "[]";
      sessionStorage.clear();
      location.hash = location.hash === "#/backups" ? "#/history" : "#/backups";
      await new Promise((done) => addEventListener("hashchange", () => requestAnimationFrame(done), { once: true }));
      for (const button of document.querySelectorAll<HTMLElement>("[aria-label=Dismiss]")) button.click();
      return !hasDraft;
    });
    const isCurrent = compactRevision === this.#counters.compactRevision && await signOut.isVisible();
    if (!isClean || !isCurrent || REMEMBERING.test(place)) await page.goto("about:blank");
    this.#pending.clear();
    await page.goto(`${this.#url}/console/#/${place.replace("OLD", String(this.#oldRevision))}`);
    await signOut.or(page.getByRole("button", { name: "Sign in" })).waitFor();
    if (!await signOut.isVisible()) {
      for (const label of ["User", "Password"]) await typeInto(page.getByLabel(label), this.#user);
      await page.keyboard.press("Enter");
    }
    await page.getByRole("heading", { level: 1, name: /^(?!Sign in)/ }).waitFor();
    await this.#settle();
    if (await page.getByLabel("Select the state by").isVisible()) {
      await page.getByLabel("Select the state by").selectOption("revision");
      await typeInto(page.getByRole("spinbutton"), String(this.#oldRevision));
    }
    for (const control of path) {
      await (await this.#prepare(control)).press("Enter");
      await this.#settle();
    }
  }

  async #move(controls: readonly Control[]): Promise<void> {
    for (const control of controls) {
      const locator = this.#locate(control);
      // An earlier move may have replaced the control.
      if (!await locator.isVisible()) continue;
      await locator.focus();
      for (const key of [...MOVES[control.role], "Tab"]) await this.page.keyboard.press(key);
      if (control.role !== "link") await this.#settle();
      check(await this.#written() === 0, `moving through "${control.name}" has written`);
    }
  }

  async #activate(place: string, path: readonly Control[], control: Control, known: readonly Control[]) {
    const { page } = this;
    const attempt = async (press: (locator: Locator) => Promise<unknown>) => {
      await this.open(place, path);
      await press(await this.#prepare(control));
      await this.#settle();
      await this.#checkNothingIsDenied();
      await this.#checkNotice(path.length > 0);
      return await this.#written();
    };
    const enter = () => page.keyboard.press("Enter");
    const once = await attempt(enter);
    if (once === 0) {
      if (control.role === "link") return "nothing";
      const isRevealed = control.role === "button" &&
        page.url().endsWith(place.replace("OLD", `${this.#oldRevision}`)) &&
        (await this.#find()).some(({ name }) => !known.some((other) => other.name === name));
      await enter();
      await this.#settle();
      check(await this.#written() === 0, "only a second Enter has written");
      return isRevealed ? "revealed" : "nothing";
    }
    check(this.#user !== "reader", "a reader has written");
    await this.#checkUndo();
    const repetitions: Record<string, (locator: Locator) => Promise<unknown>> = {
      "Enter twice at once": () => enter().then(enter),
      "Enter again after the response": () => enter().then(() => this.#settle()).then(enter),
      "a double click around the response": async (locator) => {
        await locator.click();
        await this.#settle();
        await page.mouse.down({ clickCount: 2 });
        await page.mouse.up({ clickCount: 2 });
      },
    };
    for (const [name, press] of Object.entries(repetitions)) {
      const twice = await attempt(press);
      check(twice === once, `${name} has made ${twice} writes, and one activation ${once}`);
    }
    return "wrote";
  }

  async #checkNotice(wasConfirmed: boolean): Promise<void> {
    const notice = (await this.page.locator(".notice .wrap").allInnerTexts()).join();
    const hasWritten = await this.#written() !== 0;
    if (notice === "" && !hasWritten) return;
    const verdict = await isTrue(notice, this.#etcd, this.#facts);
    check(verdict !== false, `the store contradicts the notice "${notice}"`);
    check(verdict === true || !hasWritten, `a write has no known notice: "${notice}"`);
    const gained = (await factsOf(this.#etcd)).filter((fact) => !this.#facts.includes(fact));
    check(wasConfirmed || !gained.some((fact) => /has root$|all keys$/.test(fact)), `unconfirmed: ${gained}`);
  }

  async #checkUndo(): Promise<void> {
    const undo = this.page.getByRole("button", { name: "Undo", exact: true });
    if (!await undo.isVisible()) return;
    await undo.dblclick();
    await this.#settle();
    const notice = await this.page.locator(".notice .wrap").innerText();
    const facts = await factsOf(this.#etcd);
    const changed = [...new Set(facts).symmetricDifference(new Set(this.#facts))];
    // A key that had a lease is restored only after a further confirmation.
    const isTold = /had a lease and stayed deleted/.test(notice) &&
      changed.every((fact) => /^lease | on \d+$/.test(fact));
    check(isTold || (notice.startsWith("Undid") && changed.length === 0), `after Undo: "${notice}", but ${changed}`);
  }

  async #checkNothingIsDenied(): Promise<void> {
    check(await this.page.getByText(/Permission denied|needs? the root role/).count() === 0, "permission is denied");
  }

  /** Fills the form that a control submits, as a user would, and focuses the control. */
  async #prepare(control: Control): Promise<Locator> {
    const locator = this.#locate(control);
    const form = locator.and(this.page.locator("[type=submit]")).locator("xpath=ancestor::form");
    await locator.waitFor();
    const confirmation = (await form.locator("label code").allInnerTexts()).join();
    for (const field of await form.getByRole("textbox").all()) {
      const label = await field.evaluate((input) => input.closest("label")?.textContent ?? "");
      if (/^TTL|quota|Leases|Watchers|Requests/.test(label)) continue;
      await typeInto(field, confirmation || (label === "Keys" ? "77" : label.startsWith("Prefix") ? "/typed/" : TYPED));
    }
    for (const list of await form.getByRole("combobox").all()) {
      if (await list.inputValue() === "") await list.selectOption({ index: 1 });
    }
    await locator.focus();
    // A user presses some key to get here. Without one, the next Enter would repeat the last.
    await this.page.keyboard.press("Shift");
    return locator;
  }

  /** Nothing but an open dialog can be reached. */
  #scope(isInDialog: boolean): Locator {
    return this.page.getByRole(isInDialog ? "dialog" : "main");
  }

  #locate({ role, name, isInDialog }: Control): Locator {
    return this.#scope(isInDialog).getByRole(role, name === "" ? {} : { name, exact: true }).first();
  }

  async #find(): Promise<Control[]> {
    const isInDialog = await this.page.getByRole("dialog").isVisible();
    const lines = (await this.#scope(isInDialog).ariaSnapshot()).matchAll(/^ *- '?(\w+)(?: ("(?:[^"\\]|\\.)*"))?/gm);
    const all = [...lines].filter(([, role]) => role in MOVES)
      .map(([, role, name = '""']) => ({ role, name: JSON.parse(name), isInDialog }) as Control);
    return [...new Map(all.map((control) => [control.role + control.name, control])).values()];
  }

  async #written(): Promise<number> {
    const now = await countersOf(this.#etcd);
    const first = this.#counters;
    return now.revisions - first.revisions + Number(now.compactRevision !== first.compactRevision);
  }

  async #settle(): Promise<void> {
    this.#activeMs = performance.now();
    await until(async () => {
      // Effects begin their calls only after the next frame.
      await this.page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
      return this.#pending.size === 0 && performance.now() - this.#activeMs > QUIET_MS;
    });
  }
}

/** A button may act on what a place shows, so it is tried at each. Other controls are tried once for each screen. */
function idOf(place: string, path: readonly Control[], { role, name, isInDialog }: Control): string {
  if (/^(?:As command|Copy|Close$)/.test(name)) return name;
  const isShared = role !== "button" || /^(?:New key|Jump|Users|Roles|Disable authentication)$/.test(name);
  return JSON.stringify([isShared ? place.split("?")[0] : place, isInDialog && path.at(-1)!.name, role, name]);
}
