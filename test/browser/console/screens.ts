/** Uses each screen as a user would, once with a mouse and once with the keyboard alone. */

import type { Page } from "playwright-core";
import { Auth, Lease, Maintenance } from "../../../src/client/messages/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { until } from "../../harness/until.ts";
import { runShownCommands } from "./commands.ts";
import { NAMESPACES_SCREEN } from "./namespaces.ts";
import { SLOW_TYPING_MS, tabTo, typeInto } from "./person.ts";

export interface Visit {
  readonly page: Page;
  /** A client that checks at the server what the page has done. */
  readonly etcd: Client;
  /** Waits for a text on the page. */
  readonly sees: (text: string | RegExp) => Promise<void>;
  readonly check: (condition: boolean, what: string) => void;
  /** Runs the accessibility checks of `axe` on the current page. */
  readonly look: (name: string) => Promise<void>;
}

export interface ScreenCase {
  readonly name: string;
  /** The URL fragment of the screen that `axe` checks. */
  readonly hash: string;
  readonly mouse: (visit: Visit) => Promise<void>;
  /** Begins at the overview. */
  readonly keys: (visit: Visit) => Promise<void>;
}

async function press(page: Page, ...keys: string[]): Promise<void> {
  for (const key of keys) await page.keyboard.press(key);
}

const button = (page: Page, name: string | RegExp) => page.getByRole("button", { name, exact: true });
const row = (page: Page, text: string | RegExp) => page.locator(".row", { hasText: text }).first();

export const SCREENS: readonly ScreenCase[] = [
  {
    name: "overview",
    hash: "#/overview",
    async mouse({ page, sees }) {
      await sees(/^Healthy/);
      await sees("console-1");
      await runShownCommands(page);
    },
    async keys({ page, sees }) {
      await press(page, "?");
      await sees("Keyboard shortcuts");
      await press(page, "Escape", "g", "o");
      await sees(/^Healthy/);
    },
  },
  {
    name: "keys",
    hash: "#/keys?key=app/config/limits",
    async mouse({ page, etcd, sees, check, look }) {
      await row(page, "app/").click();
      await row(page, "config/").click();
      await row(page, "limits").click();
      await sees('"burst"');
      await button(page, "Edit").click();
      await typeInto(page.locator(".cm-content"), '{\n  "burst": 2400\n}');
      await button(page, "Save").click();
      await sees(/^Saved as revision \S+ app\/config\//);
      check((await etcd.get("app/config/limits"))!.text() === '{"burst":2400}', "the value is not what was typed");
      await button(page, "Undo").click();
      await sees("Undid the change to app/config/limits");
      check((await etcd.get("app/config/limits"))!.text().includes("perSecond"), "the old value is not back");

      // Another client changes the key first.
      await button(page, "Edit").click();
      await typeInto(page.locator(".cm-content"), "{}");
      await etcd.put("app/config/limits", '{"theirs":1}');
      await button(page, "Save").click();
      await sees(/^Another client saved this key/);
      await sees("The value as stored now");
      await look("keys-conflict");
      check((await etcd.get("app/config/limits"))!.text() === '{"theirs":1}', "the other's value is lost");
      await button(page, "Save").click();
      await sees(/^Saved as revision \S+ app\/config\//);
      check((await etcd.get("app/config/limits"))!.text() === "{}", "the merged value was not saved");

      await row(page, "sessions/").click();
      await button(page, "Delete folder").click();
      await typeInto(page.getByLabel("to confirm"), "sessions/");
      await button(page, "Delete 3,000 keys").click();
      await sees("Deleted 3,000 keys below sessions/");
      check((await etcd.list("sessions/")).length === 0, "the folder is still there");
      await button(page, "Undo").click();
      await sees("Undid the change to sessions/");
      check((await etcd.list("sessions/")).length === 3000, "the folder is not back");

      await button(page, "New key").click();
      await typeInto(page.locator(".cm-content"), "for ten minutes");
      await typeInto(page.getByLabel("Name"), "app/config/limits");
      await typeInto(page.getByLabel("TTL"), "soon");
      await button(page, "Save").click();
      await sees(/^The TTL must be/);
      await typeInto(page.getByLabel("TTL"), "10m");
      await button(page, "Save").click();
      await sees(/^This key already exists/);
      await look("keys-new");
      await typeInto(page.getByLabel("Name"), "app/expiring");
      await button(page, "Save").click();
      await sees("Created app/expiring.");
      const { grantedTTL } = await etcd.call(Lease.timeToLive, { ID: (await etcd.get("app/expiring"))!.lease });
      check(grantedTTL === 600n, "the new key has no TTL");
      await button(page, "Undo").click();
      await sees("Undid the change to app/expiring");
    },
    async keys({ page, etcd, sees, check }) {
      await press(page, "/");
      await page.keyboard.type("mail.y");
      await row(page, "app/config/mail.yaml").waitFor();
      await press(page, "Enter", "Enter");
      await sees("smtp.example");
      await press(page, "e");
      await page.locator(".cm-content").waitFor();
      await press(page, "Control+a");
      await page.keyboard.type("host: other");
      await press(page, "Control+s");
      await sees(/^Saved as revision \S+ app\/config\//);
      check((await etcd.get("app/config/mail.yaml"))!.text() === "host: other", "the value is not what was typed");

      await press(page, "n");
      await typeInto(page.getByLabel("Name"), "app/new");
      await press(page, "Enter");
      await sees("The value is empty.");
      check(await etcd.get("app/new") !== undefined, "the new key is not there");

      // Through the tree: to its last row, into that folder, and back to it.
      await press(page, "g", "k");
      // A reload closes the folders.
      await page.reload();
      const tree = page.getByRole("tree");
      await tree.getByRole("treeitem").first().waitFor();
      await tabTo(page, tree);
      await press(page, "End", "ArrowRight");
      await page.getByRole("treeitem", { level: 2 }).first().waitFor();
      await press(page, "ArrowRight", "ArrowLeft", "ArrowLeft");
      await page.waitForFunction(() => document.querySelector('[role="treeitem"][aria-expanded="true"]') === null);
    },
  },
  {
    name: "history",
    hash: "#/history?key=app/config/theme",
    async mouse({ page, etcd, sees, check }) {
      await typeInto(page.getByLabel("Key", { exact: true }), "app/config/theme");
      await button(page, "Show its history").click();
      await row(page, "Created").click();
      await sees("Created at revision");
      await button(page, "Restore this value").click();
      await sees(/^Restored app\/config\/theme from revision/);
      check((await etcd.get("app/config/theme"))!.text() === "dark", "the old value is not back");
    },
    async keys({ page, sees }) {
      await page.goto(`${page.url().split("#")[0]}#/keys?key=app/config/theme`);
      await sees("Version");
      await press(page, "h");
      await tabTo(page, page.getByRole("listbox"));
      await press(page, "End", "Enter");
      await sees("Created at revision");
    },
  },
  {
    name: "watch",
    hash: "#/watch?prefix=app/",
    async mouse({ page, etcd, sees, check }) {
      await typeInto(page.getByLabel("Keys that begin with"), "app/", SLOW_TYPING_MS);
      await press(page, "Enter");
      await sees("No events yet");
      await etcd.put("app/watched", "one");
      await row(page, "app/watched").waitFor();
      await etcd.put("app/watched", "two");
      await row(page, "two").click();
      await page.locator("del", { hasText: "one" }).waitFor();
      await page.locator("ins", { hasText: "two" }).waitFor();
      await button(page, "Pause").click();
      await etcd.put("app/watched", "three");
      await button(page, "Resume").click();
      await row(page, "three").waitFor();
      check(await page.locator(".row").count() === 3, "not every event is there once");
    },
    async keys({ page, etcd, sees }) {
      await press(page, "g", "w");
      await tabTo(page, page.getByLabel("Keys that begin with"));
      await page.keyboard.type("app/w", { delay: SLOW_TYPING_MS });
      await press(page, "Enter");
      await sees("No events yet");
      await etcd.delete("app/watched");
      await tabTo(page, page.getByRole("listbox"));
      await press(page, "Home", "Enter");
      await page.locator("del", { hasText: "three" }).waitFor();
    },
  },
  {
    name: "leases",
    hash: "#/leases?view=locks",
    async mouse({ page, etcd, sees, check }) {
      const { ID } = await etcd.call(Lease.grant, { TTL: 5000n });
      await etcd.put("nodes/b/alive", "1", { lease: ID });
      await page.reload();
      await row(page, "nodes/b/alive").click();
      await page.getByRole("link", { name: "nodes/b/alive" }).waitFor();
      await button(page, "Revoke").click();
      await button(page, "Revoke, and delete 1 key").click();
      await sees(/^Revoked/);
      check(await etcd.get("nodes/b/alive") === undefined, "the key has outlived its lease");
    },
    async keys({ page, sees }) {
      await press(page, "g", "l");
      await tabTo(page, button(page, "Locks and elections"));
      await press(page, "Enter");
      await row(page, "locks/nightly").waitFor();
      await tabTo(page, page.getByRole("listbox"));
      await press(page, "End", "Enter");
      await sees("Holder");
    },
  },
  {
    name: "space",
    hash: "#/space",
    async mouse({ page, etcd, sees, check }) {
      await page.getByRole("link", { name: "sessions/" }).click();
      await sees(/ in 3,000 keys$/);
      await button(page, "Compact history").click();
      await page.getByRole("dialog").getByRole("button", { name: "Compact the history" }).click();
      await sees(/^Compacted the history before revision/);
      // This raises NOSPACE in the name of another member, which the button must name to disarm it.
      await etcd.call(Maintenance.alarm, { action: 1, alarm: 1, memberID: 7n });
      await button(page, "Disarm the alarm").click();
      await sees(/^The alarm is disarmed\.$/);
      check((await etcd.call(Maintenance.alarm, {})).alarms.length === 0, "the alarm is still raised");
    },
    async keys({ page, sees }) {
      await press(page, "g", "s");
      await sees(/ used/);
      await tabTo(page, page.getByRole("link", { name: "sessions/" }));
      await press(page, "Enter");
      await sees(/ in 3,000 keys$/);
    },
  },
  {
    name: "requests",
    hash: "#/requests",
    async mouse({ page, etcd, sees }) {
      await row(page, /./).waitFor();
      await etcd.put("app/slow", "1");
      // Every request is slow here, so the rows keep moving down: find the row and click it in one step.
      await until(() =>
        page.evaluate(() => {
          const row = [...document.querySelectorAll<HTMLElement>(".row")].find((row) =>
            /app\/slow/.test(row.innerText)
          );
          row?.click();
          return row !== undefined;
        })
      );
      await sees("Latency breakdown");
      await page.getByText("Busiest clients and keys").click();
      const hotKey = page.getByRole("group", { name: "Busiest keys" }).getByText("app/hot");
      await until(async () => {
        await etcd.put("app/hot", "1");
        return await hotKey.isVisible();
      });
    },
    async keys({ page, sees }) {
      await press(page, "g", "r");
      await row(page, /./).waitFor();
      await tabTo(page, page.getByRole("listbox"));
      await press(page, "End", "ArrowUp", "Enter");
      await sees("Method");
    },
  },
  {
    name: "metrics",
    hash: "#/metrics",
    async mouse({ page, sees, look }) {
      await page.locator("canvas").first().waitFor();
      await page.locator(".u-over").first().hover();
      await sees(/^[\d.,]+\/s$/);
      await look("metrics-drawn");
      await button(page, "A day").click();
      await page.waitForURL(/span=day/);
      // The text depends on whether the member has run for a minute.
      await sees(/^(?:No data yet|Key operations)$/);
    },
    async keys({ page }) {
      await press(page, "g", "m");
      await page.locator("canvas").first().waitFor();
    },
  },
  {
    name: "backups",
    hash: "#/backups",
    async mouse({ page, sees }) {
      await sees(/^Every change is stored/);
      const field = page.getByLabel("As it was at");
      await field.fill("2027-01-02T03:04:05");
      await sees(/--from .?file:\/\/\/\S+ --to-time 2027-01-0\dT\d\d:04:05Z --dry-run$/);
      await button(page, "Latest").click();
    },
    async keys({ page, sees }) {
      await press(page, "g", "b");
      await sees("Restore a moment");
    },
  },
  NAMESPACES_SCREEN,
  {
    // This screen comes last, because it enables authentication.
    name: "access",
    hash: "#/access?user=alice",
    async mouse({ page, sees, check, etcd }) {
      await button(page, "Roles").click();
      await page.getByRole("link", { name: "New role" }).click();
      await typeInto(page.getByLabel("Name"), "reader");
      await button(page, "Create the role").click();
      await sees("No permissions.");
      await typeInto(page.getByLabel("Key", { exact: true }), "app/");
      await button(page, "Grant").click();
      await sees("Read keys that begin with app/");
      await button(page, "Users").click();
      await page.getByRole("link", { name: "New user" }).click();
      await typeInto(page.getByLabel("Name"), "alice");
      await typeInto(page.getByLabel("Password"), "wonderland");
      await button(page, "Create the user").click();
      await page.getByLabel("Grant a role").selectOption("reader");
      await button(page, "Grant").click();
      await sees("Read keys that begin with app/");
      await typeInto(page.getByLabel(/^Can alice read/), "app/config/theme");
      await sees(/can read it, through reader/);
      check((await etcd.call(Auth.userGet, { name: "alice" })).roles.join() === "reader", "alice lacks her role");
    },
    async keys({ page, sees }) {
      await press(page, "g", "a");
      await tabTo(page, button(page, "Enable authentication"));
      await press(page, "Enter");
      await page.locator("dialog input:focus").waitFor();
      await page.keyboard.type("secret");
      await press(page, "Enter");
      await sees("Authentication is enabled, and you are signed in as root.");
      await tabTo(page, button(page, "Sign out"));
      await press(page, "Enter");
      await page.getByLabel("User", { exact: true }).waitFor();
      await page.keyboard.type("alice");
      await press(page, "Tab");
      await page.keyboard.type("wonderland");
      await press(page, "Enter");
      await button(page, "Sign out").waitFor();
      // She sees what her roles let her read, and nothing else.
      await press(page, "g", "k");
      await row(page, "app/").waitFor();
      if (await row(page, "sessions/").count() > 0) throw new Error("alice sees folders that she may not read");
    },
  },
];
