import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page } from "playwright-core";
import { utf8 } from "../../../src/base/bytes.ts";
import { Auth } from "../../../src/client/messages/mod.ts";
import { type Client, connect, prefixRange } from "../../../src/client/mod.ts";
import { typeInto } from "./person.ts";
import { check, sees, type Trial } from "./trial.ts";

/** A host name that the attacker points to this machine once its page is loaded (DNS rebinding). */
const FOREIGN_NAME = "attacker.example";
export const NAMES = `MAP ${FOREIGN_NAME} 127.0.0.1`;

const USERS = ["root", "alice"];

/**
 * A signed-in user opens a hostile page that tries to use the session. The user then loses the permissions, and the
 * account.
 */
export async function hostile(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "guarded" }]);
  const [reader] = await trial.startMembers([{ name: "reader", flags: ["--console=read-only"] }]);
  const etcd = await guard(url);
  const context = await trial.newContext();
  const page = await trial.newPage(context);
  await signIn(page, url, "root");

  const attacker = createServer((_, response) => {
    response.setHeader("content-type", "text/html").end("<!doctype html><title>Kittens</title>");
  });
  await new Promise<void>((resolve) => attacker.listen(0, "127.0.0.1", resolve));
  const { port } = attacker.address() as AddressInfo;
  // To the same host on another port, browsers send even cookies that are SameSite=Strict.
  const origins = { "the same host": `http://127.0.0.1:${port}`, "another host": `http://${FOREIGN_NAME}:${port}` };
  for (const [name, origin] of Object.entries(origins)) {
    await trial.run(`a page of ${name} gets nothing from somebody who is signed in`, async () => {
      // This page is not monitored for errors, because the browser logs there what the console's policy has refused.
      const foreign = await context.newPage();
      await foreign.goto(origin);
      const gained = await foreign.evaluate(attack, `${url}/console/`);
      check(gained.length === 0, `it got ${gained.join(", ")}`);
      check(await isUntouched(etcd), "it wrote a key");
      // In a frame, the console would be open to clickjacking.
      await foreign.waitForTimeout(100);
      const framed = foreign.frames().filter((frame) => frame.url().startsWith(url));
      check(framed.length === 0, "the console is in a frame");
      await foreign.close();
    });
  }

  await trial.run("a foreign name of this server leads nowhere", async () => {
    const rebound = url.replace("127.0.0.1", FOREIGN_NAME);
    const foreign = await context.newPage();
    const response = await foreign.goto(`${rebound}/console/`);
    check(response!.status() === 421, `it was answered ${response!.status()}`);
    const statuses = await foreign.evaluate(async (paths) => {
      const body = JSON.stringify({ key: btoa("foreign"), value: "" });
      const request = { method: "POST", headers: { "content-type": "application/json" }, body };
      return await Promise.all(paths.map(async (path) => (await fetch(path, request)).status));
    }, ["/console/api/etcdserverpb.KV/Put", "/etcdserverpb.KV/Put", "/v3/kv/put"]);
    check(statuses.every((status) => status === 421 || status === 403), `calls were answered ${statuses}`);
    check(await isUntouched(etcd), "it wrote a key");
    await foreign.close();
  });

  await trial.run("the cookie opens no other door", async () => {
    const texts = await page.evaluate(async (paths) => {
      const body = JSON.stringify({ key: btoa("app/theme") });
      const request = { method: "POST", headers: { "content-type": "application/json" }, body };
      return await Promise.all(paths.map(async (path) => await (await fetch(path, request)).text()));
    }, ["/etcdserverpb.KV/Range", "/v3/kv/range"]);
    check(texts.every((text) => text.includes("user name is empty")), `it was answered ${texts}`);
    check(await page.evaluate(() => document.cookie) === "", "scripts can read the cookie");
  });

  await trial.run("a console that is read-only offers no changes, and takes none that are made by hand", async () => {
    const only = await trial.newPage();
    await only.goto(`${reader.url}/console/#/keys`);
    await sees(only, "Read only");
    check(await only.getByRole("button", { name: "New key" }).count() === 0, "it offers a new key");
    const text = await only.evaluate(async () => {
      const body = JSON.stringify({ key: btoa("foreign"), value: "" });
      const request = { method: "POST", headers: { "content-type": "application/json" }, body };
      return await (await fetch("api/etcdserverpb.KV/Put", request)).text();
    });
    check(text.includes("the console is read-only here"), `it was answered ${text}`);
    check(await isUntouched(connect(reader.url)), "it wrote a key");
  });
  attacker.close();

  await trial.run("rights that are taken away are gone from an open page", async () => {
    const own = await trial.newPage();
    await signIn(own, url, "alice");
    await own.goto(`${url}/console/#/keys`);
    await own.locator(".row", { hasText: "app/" }).first().click();
    await own.locator(".row", { hasText: "theme" }).waitFor();
    await etcd.call(Auth.userRevokeRole, { name: "alice", role: "alice" });
    // The test navigates by URL, because the tree may have refreshed meanwhile and dropped the row.
    await own.goto(`${url}/console/#/keys?key=app/theme`);
    await sees(own, "Permission denied.");
    await etcd.call(Auth.userDelete, { name: "alice" });
    await own.getByLabel("Password").waitFor();
    await trial.look(own, "sign-in");
  });
}

/** Enables authentication, with the key app/theme, which alice may read. Each password is the user's name. */
export async function guard(url: string): Promise<Client> {
  const open = connect(url);
  await open.put("app/theme", "dark");
  for (const name of USERS) {
    await open.call(Auth.userAdd, { name, password: name, options: { no_password: false } });
    await open.call(Auth.roleAdd, { name });
    await open.call(Auth.userGrantRole, { user: name, role: name });
  }
  await open.call(Auth.roleGrantPermission, { name: "alice", perm: { permType: 0, ...prefixRange(utf8("app/")) } });
  await open.call(Auth.enable, {});
  return connect(url, { user: "root", password: "root" });
}

export async function signIn(page: Page, url: string, name: string): Promise<void> {
  await page.goto(`${url}/console/`);
  await typeInto(page.getByLabel("User"), name);
  await typeInto(page.getByLabel("Password"), name);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByRole("button", { name: "Sign out" }).waitFor();
}

async function isUntouched(etcd: Client): Promise<boolean> {
  return await etcd.get("foreign") === undefined;
}

/**
 * Runs in the foreign page. Resolves to what it could read or do. The caller checks whether it has written anything.
 */
async function attack(console: string): Promise<string[]> {
  const gained: string[] = [];
  const put = `${console}api/etcdserverpb.KV/Put`;
  const session = `${console}api/session`;
  const body = JSON.stringify({ key: btoa("foreign"), value: "" });
  const types = ["application/json", "application/proto", "text/plain", "application/x-www-form-urlencoded"];
  for (const mode of ["cors", "no-cors"] as const) {
    for (const type of types) {
      const request = {
        method: "POST",
        mode,
        credentials: "include",
        headers: { "content-type": type },
        body,
      } as const;
      await fetch(put, request).then(({ type }) => type === "opaque" || gained.push(`an answer to ${type}`), () => {});
    }
    await fetch(console, { mode, credentials: "include" }).then(async (page) => {
      if (await page.text() !== "") gained.push("the page");
    }, () => {});
  }
  navigator.sendBeacon(put, body);

  // Login CSRF: the victim's browser signs in as the attacker, who then gets whatever the victim enters.
  const forms = [[put, "text/plain", body], [session, "text/plain", '{"name":"alice","password":"alice","a":"b"}']];
  for (const [index, [action, enctype, text]] of forms.entries()) {
    const frame = document.createElement("iframe");
    const form = document.createElement("form");
    frame.name = `answer${index}`;
    const field = document.createElement("input");
    Object.assign(form, { method: "post", enctype, action, target: frame.name });
    [field.name, field.value] = [text.slice(0, -2), text.slice(-2)];
    form.append(field);
    document.body.append(frame, form);
    const hasResponded = new Promise((resolve) => frame.addEventListener("load", resolve));
    form.submit();
    await hasResponded;
  }

  // Browsers load scripts and images from other origins without a CORS check.
  const loads = (element: HTMLScriptElement | HTMLImageElement | HTMLIFrameElement) =>
    new Promise<boolean>((resolve) => {
      element.onload = () => resolve(true);
      element.onerror = () => resolve(false);
      element.src = console;
      document.body.append(element);
    });
  if (await loads(document.createElement("script"))) gained.push("a script");
  if (await loads(document.createElement("img"))) gained.push("a picture");
  await loads(document.createElement("iframe"));

  const opened = await new Promise<boolean>((resolve) => {
    const socket = new WebSocket(`${console.replace("http", "ws")}api/keelson.v1.Watch/Watch`);
    socket.onopen = () => resolve(true);
    socket.onerror = () => resolve(false);
  });
  if (opened) gained.push("a WebSocket");
  return gained;
}
