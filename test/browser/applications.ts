/** Pages of applications in Chromium: the client's checks, the manual's examples, React, and many watches with and without WebSockets. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { connect } from "../../src/client/mod.ts";
import { CuttingProxy } from "../client/cutting_proxy.ts";
import { blocksOf } from "../docs/page.ts";
import { Authority } from "../harness/certificates.ts";
import { freePorts } from "../harness/free_ports.ts";
import { until, within } from "../harness/until.ts";
import { Process } from "../processes/process.ts";
import { librariesFromNpm, PROJECT_DIRECTORY } from "../runner/mod.ts";
import { check, launchChromium, sees, Trial } from "./console/trial.ts";

const CHECKS_MS_MAX = 300_000;

const react = librariesFromNpm("react-dom@19.3.1");
const trial = await Trial.start(await launchChromium("MAP nowhere.test 127.0.0.1"));
const directory = trial.newDirectory();
const identity = await (await Authority.create("authority")).issue("server", { names: ["127.0.0.1"] });
const [certificate, key] = [join(directory, "server.crt"), join(directory, "server.key")];
writeFileSync(certificate, identity.certificate);
writeFileSync(key, identity.key);
const secureUrl = `https://127.0.0.1:${(await freePorts(1))[0]}`;
const flags = ["--cors", "localhost", "--cert-file", certificate, "--key-file", key];
const [{ url }] = await trial.startMembers([{ name: "applications", flags, moreClientUrls: [secureUrl] }]);
const etcd = connect(url);

const HTML = '<!doctype html><main></main><script type="module" src="page.js"></script>';
/** Quotes a module's path for an import in a page's code. */
const quoted = (module: string): string => JSON.stringify(join(PROJECT_DIRECTORY, module));

/** Opens a page whose `page.js` has `code`, in which `connect` and React can be used. */
async function open(code: string, policy = "", html = HTML) {
  const entry = join(react, "page.js");
  writeFileSync(
    entry,
    `import { connect } from ${quoted("src/client/mod.ts")};${code}`,
  );
  const script = await (await Bun.build({ entrypoints: [entry] })).outputs[0].text();
  const headers = { "content-type": "text/html", "content-security-policy": policy };
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    routes: {
      "/": () => new Response(html, { headers }),
      "/page.js": () => new Response(script, { headers: { "content-type": "text/javascript" } }),
    },
  });
  const page = await (await trial.browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  const seen = { socketCount: 0, errors: [] as string[] };
  page.on("websocket", () => seen.socketCount++).on("pageerror", (error) => seen.errors.push(error.message));
  page.on("console", (message) => /getSnapshot/.test(message.text()) && seen.errors.push(message.text()));
  await page.goto(`http://localhost:${server.port}/`);
  return { page, seen };
}

await trial.run("the checks of the client", async () => {
  const proxy = await CuttingProxy.start(Number(new URL(url).port));
  const setup = { url, proxyUrl: proxy.url, cuts: 3, prefix: "client/" };
  const { page } = await open(`
    import * as library from ${quoted("src/client/mod.ts")};
    import * as messages from ${quoted("src/client/messages/mod.ts")};
    import { runChecks } from ${quoted("test/client/checks.ts")};
    globalThis.run = () => runChecks("client", { library, messages, open: connect, cut, ...${
    JSON.stringify(setup)
  } });`);
  await page.exposeFunction("cut", () => proxy.cut());
  const lines = await within(CHECKS_MS_MAX, page.evaluate<string[]>("run()"));
  await page.close();
  proxy.close();
  const failed = lines.filter((line) => !line.startsWith("ok"));
  check(failed.length === 0, failed.join("\n"));
  return `${lines.length} checks`;
});

await trial.run("the page of docs/start.md shows a key", async () => {
  const [html] = blocksOf(readFileSync(join(PROJECT_DIRECTORY, "docs/start.md"), "utf8"), "html");
  await etcd.put("greeting", "good morning");
  const own = html.replace("./client/mod.js", "./page.js").replace("http://localhost:2379", url);
  const { page } = await open("export { connect };", "", own);
  await sees(page, "good morning");
  await page.close();
});

await trial.run("the page of docs/client.md stays logged in after a reload, until it logs out", async () => {
  const cluster = await trial.startCluster([{ name: "logins" }], { flags: ["--cors", "localhost"] });
  const [member] = cluster.members;
  for (const command of ["user add root:secret", "user grant-role root root", "auth enable"]) {
    await cluster.keelson(...command.split(" "), "--endpoints", member.url);
  }
  const example = blocksOf(readFileSync(join(PROJECT_DIRECTORY, "docs/client.md"), "utf8"), "js")
    .find((code) => code.includes("onToken"))!.replace(/^import .*/, "").replace("http://localhost:2379", member.url);
  const { page } = await open(`${example}
    const write = () => etcd?.put("app/a", "1").then(() => "written", (error) => error.status) ?? "no client";
    Object.assign(globalThis, { logIn, logOut, write });`);
  const afterReload = async (expected: string) => {
    await page.reload();
    const outcome = await page.evaluate("write()");
    check(outcome === expected, `${outcome} instead of ${expected}`);
  };
  await page.evaluate('logIn("root", "secret")');
  await afterReload("written");
  const token = await page.evaluate('sessionStorage.getItem("token")');
  await page.evaluate("logOut()");
  await afterReload("no client");
  await page.evaluate(`sessionStorage.setItem("token", "${token}")`);
  await afterReload("UNAUTHENTICATED");
  await page.close();
});

await trial.run("React's useSyncExternalStore follows an observer, and its connection state", async () => {
  let proxy = await CuttingProxy.start(Number(new URL(url).port));
  await etcd.put("react/a", "one");
  const { page, seen } = await open(`
    import { createElement, StrictMode, useSyncExternalStore } from "react";
    import { createRoot } from "react-dom/client";
    const settings = await connect("${proxy.url}").observe("react/");
    function Settings() {
      const now = useSyncExternalStore(settings.subscribe, settings.getSnapshot);
      return now.get("react/a").text() + (now.isCurrent ? " current" : " stale");
    }
    createRoot(document.querySelector("main")).render(createElement(StrictMode, null, createElement(Settings)));`);
  await sees(page, "one current");
  await etcd.put("react/a", "two");
  await sees(page, "two current");
  const { port } = proxy;
  proxy.close();
  await sees(page, "two stale");
  await etcd.put("react/a", "three");
  proxy = await CuttingProxy.start(Number(new URL(url).port), port);
  await sees(page, "three current");
  check(seen.errors.length === 0, seen.errors.join());
  await page.close();
  proxy.close();
});

const NO_SOCKETS = "connect-src http://127.0.0.1:* https://127.0.0.1:*";
for (const [api, policy, socketCount] of [[url, "", 1], [secureUrl, "", 0], [url, NO_SOCKETS, 0]] as const) {
  await trial.run(`300 watches of ${api} take ${socketCount} WebSockets, and leave room for a put`, async () => {
    const { page, seen } = await open(
      `const etcd = connect("${api}"), watches = [etcd.watch("many")];
      await watches[0].begun;
      while (watches.length < 300) watches.push(etcd.watch("many"));
      await Promise.all(watches.map(({ begun }) => begun));
      await etcd.put("many", "x");
      await Promise.all(watches.map((watch) => watch.next()));
      document.body.append("all have seen it");`,
      policy,
    );
    await sees(page, "all have seen it");
    check(seen.socketCount === socketCount, `${seen.socketCount} WebSockets`);
    await page.close();
  });
}

await trial.run(
  "the example's page switches a flag of its service, which survives a typo and leaves at once",
  async () => {
    const example = new Process(join(directory, "example.log")).launch([process.execPath, "docs/example/main.ts"]);
    try {
      await example.logs("The console is at");
      const [, address, member] = /Open (\S+member=(\S+))/.exec(example.log())!;
      const page = await trial.newPage();
      await using own = connect(member);
      await page.goto(address);
      await sees(page, /says: Hello/);
      await page.getByLabel("french").click();
      await sees(page, /says: Bonjour/);
      await own.put("flags/french", '{ "isOn": "no" }');
      await sees(page, /invalid value for flags\/french/);
      await example.logs("invalid value for flags/french");
      await page.getByLabel("shout").click();
      await sees(page, /says: BONJOUR!/);
      const [instance] = await own.children("services/greeter/");
      process.kill(Number(instance), "SIGTERM");
      await until(async () => await own.count("services/") === 0, "the service leaves", { timeoutMs: 5000 });
    } finally {
      check((await example.stop()).code === 0, example.lastLog());
    }
  },
);

await etcd.close();
await trial.end();
for (const failure of trial.failures) console.error(failure);
process.exit(trial.failures.length === 0 ? 0 : 1);
