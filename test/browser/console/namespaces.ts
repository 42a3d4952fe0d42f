/** The Namespaces screen: usage, children, and the rollback of one tenant. */

import { utf8 } from "../../../src/base/bytes.ts";
import { KV, Namespaces } from "../../../src/client/messages/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { tabTo, typeInto } from "./person.ts";
import type { ScreenCase } from "./screens.ts";

/** This many tenants need more than one page. */
const TEAMS = 120;

async function define(etcd: Client): Promise<void> {
  const create = (name: Uint8Array, prefix: string, limits: object, each = false) =>
    etcd.call(Namespaces.create, { name, prefix: utf8(prefix), limits, each });
  await create(utf8("acme"), "/acme/", { bytes: 10_000n, keys: 500_000n, requests_per_second: 500n });
  await create(utf8("teams"), "/teams/", { keys: 2n }, true);
  await create(Uint8Array.of(...utf8('<img src=x onerror="alert(3)">'), 0xff), "/odd/", {});
  await etcd.put("/acme/large", "x".repeat(9400));
  await etcd.put("__keelson/namespaces/damaged", "{");
  const success = Array.from({ length: TEAMS }, (_, at) => ({ request_put: { key: utf8(`/teams/${100 + at}/a`) } }));
  await etcd.call(KV.txn, { success });
}

export const NAMESPACES_SCREEN: ScreenCase = {
  name: "namespaces",
  hash: "#/namespaces?name=teams&after=/teams/212/",
  async mouse({ page, etcd, sees, check, look }) {
    const link = (name: string | RegExp) => page.getByRole("link", { name, exact: true });
    await sees("There are no namespaces");
    await define(etcd);
    await page.getByRole("row", { name: /^acme Nearly full \/acme\/ 9\.4 kB of 10 kB.* 1 of 500,000.* of 500\b/ })
      .waitFor();
    await sees("The definition of damaged is ignored");
    await link(/^<img.*\\xff$/).click();
    await sees("Keys that begin with /odd/");
    await link("All namespaces").click();

    const revision = await etcd.put("/teams/219/a", "old");
    for (const key of ["/teams/219/a", "/teams/219/b", "/teams/218/a"]) await etcd.put(key, "new");
    await link("teams").click();
    await sees("120 children");
    await link("Next page").click();
    await page.getByRole("row", { name: /^\/teams\/219\/ Full .* 2 of 2/ }).waitFor();
    await link("/teams/219/").click();
    await page.getByLabel("Select the state by").selectOption("revision");
    await typeInto(page.getByLabel("Revision", { exact: true }), String(revision));
    await page.getByRole("button", { name: "Preview" }).click();
    await sees("/teams/219/b");
    await page.getByRole("button", { name: "Roll back" }).click();
    await typeInto(page.getByLabel("to confirm"), "/teams/219/");
    await page.getByRole("button", { name: "Change 2 keys" }).click();
    await sees(/^Rolled back to revision/);
    const texts = async (prefix: string) => (await etcd.list(prefix)).map((entry) => entry.text()).join();
    check(await texts("/teams/219/") === "old", "the child was not rolled back");
    check(await texts("/teams/218/") === "new", "another child was rolled back");

    const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
    await press("Edit limits");
    await typeInto(page.getByLabel("Keys", { exact: true }), "7");
    await press("Save");
    await sees("of 7");
    await link("All namespaces").click();
    await press("New namespace");
    await typeInto(page.getByLabel("Name", { exact: true }), "new");
    await typeInto(page.getByLabel(/^Prefix/), "/new/");
    await typeInto(page.getByLabel("Storage quota"), "much");
    await press("Create");
    await sees(/Storage quota must be a size/);
    await typeInto(page.getByLabel("Storage quota"), "9TB");
    await press("Create");
    await sees(/quotas of all namespaces add up to/);
    await sees("Keys that begin with /new/");
    await press("Edit limits");
    check(await page.getByLabel("Storage quota").inputValue() === "9 TB", "the size has no unit");
    await look("namespace-form");
    await press("Cancel");
    await etcd.call(Namespaces.delete, { name: utf8("new") });
  },
  async keys({ page, sees }) {
    for (const key of ["g", "n"]) await page.keyboard.press(key);
    await tabTo(page, page.getByLabel("Filter by name or prefix"));
    await page.keyboard.type("acme");
    await sees("1 of 3 namespaces");
    await tabTo(page, page.getByRole("link", { name: "acme", exact: true }));
    await page.keyboard.press("Enter");
    await sees("Keys that begin with /acme/");
  },
};
