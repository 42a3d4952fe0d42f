import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { connect } from "../../../src/client/mod.ts";
import { Authority } from "../../harness/certificates.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { withConsole } from "./served.ts";
import { check, sees, type Trial } from "./trial.ts";

const TABS = 10;

/** What people do in their first hour: many tabs, a file from Windows, a page of their own, a cluster with mTLS. */
export async function everyday(trial: Trial): Promise<void> {
  const [port] = await freePorts(1);
  const files = await certificateFiles(trial.newDirectory());
  const secureUrl = `https://127.0.0.1:${port}`;
  const tls = ["--cert-file", files.cert, "--key-file", files.key, "--trusted-ca-file", files.ca, "--client-cert-auth"];
  await using site = await serveClient();
  const allowed = `http://127.0.0.1:${site.port}`;
  const [{ url }] = await trial.startMembers([{
    name: "everyday",
    moreClientUrls: [secureUrl],
    flags: [...tls, "--cors", allowed, "--http-keys"],
  }]);
  using etcd = connect(url);
  const context = await trial.newContext();
  const page = await trial.newPage(context);

  await trial.run("the root leads to the overview, with address, program and events", async () => {
    await page.goto(url);
    await page.getByRole("row", { name: new RegExp(`^everyday [0-9a-f]+ ${url} Leader Keelson [\\d.]+ [–\\d]`) })
      .waitFor();
    await sees(page, /everyday is the leader in term \d+/);
  });

  await trial.run("the editor keeps line endings", async () => {
    await etcd.put("app/ini", "one\r\ntwo\r\n");
    await append(page, `${url}/console/#/keys?key=app/ini`, "x");
    check((await etcd.get("app/ini"))!.text() === "one\r\ntwo\r\nx", "the line endings have changed");
  });

  await trial.run('the curl line of "As command" uses plain HTTP, and works', async () => {
    for (const [key, target] of [["app/a b", "/kv/app/a%20b"], ["/a&b", "/kv?key=/a%26b"]]) {
      await etcd.put(key, `value of ${key}`);
      await page.goto(`${url}/console/#/keys?key=${encodeURIComponent(key)}`);
      await sees(page, `value of ${key}`);
      await page.getByRole("button", { name: "As command" }).click();
      const line = await page.locator("pre", { hasText: url + target }).innerText();
      check(
        (await executeOrThrow("sh", ["-c", line])).stdout === `value of ${key}`,
        `${line} does not print the value`,
      );
      await page.getByRole("button", { name: "Close", exact: true }).click();
    }
  });

  await trial.run(`${TABS} tabs follow a key over plain HTTP`, async () => {
    await etcd.put("app/tabs", "before");
    const tabs: Page[] = [];
    while (tabs.length < TABS) {
      const tab = await trial.newPage(context);
      tabs.push(tab);
      await tab.goto(`${url}/console/#/keys?key=app/tabs`);
      await sees(tab, "before");
    }
    // A tab's watch may begin after its first read, so the key changes until all have followed.
    const changing = setInterval(() => void etcd.put("app/tabs", "after"), 500);
    await Promise.all(tabs.map((tab) => sees(tab, "after"))).finally(() => clearInterval(changing));
    for (const tab of tabs) await tab.close();
  });

  await trial.run(`${TABS} tabs of another page observe a key`, async () => {
    await etcd.put("app/tabs", "before");
    const tabs: Page[] = [];
    while (tabs.length < TABS) {
      const tab = await trial.newPage(context);
      tabs.push(tab);
      await tab.goto(`${allowed}/?${url}`);
      await sees(tab, "before");
    }
    await etcd.put("app/tabs", "after");
    await Promise.all(tabs.map((tab) => sees(tab, "after")));
    for (const tab of tabs) await tab.close();
  });

  await trial.run("a page that CORS blocks is told so", async () => {
    const foreign = `http://localhost:${site.port}`;
    await page.goto(`${foreign}/?${url}`);
    await sees(page, `(CORS). To allow this page, start the server with --cors ${foreign}`);
  });

  await trial.run("`keelson console` serves a cluster with mTLS behind a one-time link", async () => {
    const flags = ["--endpoints", secureUrl, "--cacert", files.ca, "--cert", files.cert, "--key", files.key];
    await withConsole(trial.newDirectory(), flags, async (link) => {
      await page.goto(link);
      await sees(page, /^Healthy/);
      check(!page.url().includes("link="), "the code stays in the address bar");
      await append(page, new URL("#/keys?key=app/ini", link).href, "y");
      check((await etcd.get("app/ini"))!.text().endsWith("xy"), "the edit has not arrived");
      const other = await trial.newPage();
      await other.goto(link);
      await sees(other, "Each link works once.");
    });
  });
  await context.close();
}

/** A page that shows app/tabs of the member in its query, or else the error. */
async function serveClient() {
  const { outputs } = await Bun.build({
    entrypoints: [join(PROJECT_DIRECTORY, "src/client/mod.ts")],
    target: "browser",
  });
  const html = `<!doctype html><body><script type="module">
    import { connect } from "/client.js";
    try {
      const etcd = connect(location.search.slice(1), { connectTimeoutMs: 0 });
      for await (const keys of await etcd.observe("app/")) document.body.textContent = keys.get("app/tabs").text();
    } catch (error) {
      document.body.textContent = error.message;
    }
  </script>`;
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) =>
      url.endsWith("/client.js")
        ? new Response(outputs[0])
        : new Response(html, { headers: { "content-type": "text/html" } }),
  });
  return { port: server.port, [Symbol.asyncDispose]: () => server.stop(true) };
}

export async function append(page: Page, url: string, text: string): Promise<void> {
  await page.goto(url);
  await page.getByRole("button", { name: "Edit" }).click();
  await page.locator(".cm-content").click();
  await page.keyboard.press("Control+End");
  await page.keyboard.type(text);
  await page.getByRole("button", { name: "Save" }).click();
  await sees(page, /^Saved as revision \S+ app\/ini/);
}

async function certificateFiles(directory: string) {
  const authority = await Authority.create("CA");
  const { certificate, key } = await authority.issue("everyday", { names: ["127.0.0.1"] });
  const write = (name: string, text: string) => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  return {
    ca: write("ca.crt", authority.certificate),
    cert: write("own.crt", certificate),
    key: write("own.key", key),
  };
}
