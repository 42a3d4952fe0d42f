import { join } from "node:path";
import type { Page } from "playwright-core";
import { utf8 } from "../../../src/base/bytes.ts";
import { Auth } from "../../../src/client/messages/mod.ts";
import { prefixRange } from "../../../src/client/mod.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { writeCertificates } from "../../interop/cluster/certificates.ts";
import { THREE } from "../../interop/cluster/cluster.ts";
import type { Member } from "../../interop/cluster/member.ts";
import { NGINX, nginxArguments, type PlainProxy } from "../../interop/reverse_proxies.ts";
import { runInShell } from "./commands.ts";
import { append } from "./everyday.ts";
import { guard, signIn } from "./hostile.ts";
import { typeInto } from "./person.ts";
import { check, sees, type Trial } from "./trial.ts";

const HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];

/** People sign in to three members with a secret: directly over TLS, and behind a reverse proxy. */
export async function signingIn(trial: Trial): Promise<void> {
  const [clientPort, peerPort] = await freePorts(2);
  const plans = HOSTS.map((host, index) => ({
    name: `db${index}`,
    endpoint: `${host}:${clientPort}`,
    peerAddress: `${host}:${peerPort}`,
    flags: ["--listen-client-urls", "--advertise-client-urls"].map((flag) => `${flag}=https://${host}:${clientPort}`),
  }));
  const users = { "alice:alice": ["readwrite --prefix app/"] };
  const cluster = await trial.startCluster(plans, { bootstrap: "self-managed", tls: "secret", users });
  const [first] = cluster.members;
  // No browser knows the cluster's CA.
  const newPage = async () => await trial.newPage(await trial.newContext({ ignoreHTTPSErrors: true }));

  await trial.run("root signs in over TLS once it has a password, and cannot set one of over 72 bytes", async () => {
    const passwd = `user passwd root --interactive=false --endpoints ${first.url} --secret-file ${cluster.secretFile}`;
    await runInShell(`echo root | keelson ${passwd}`);
    const page = await newPage();
    await signIn(page, first.url, "root");
    await sees(page, /^Healthy: 3 of 3/);
    await page.goto(`${first.url}/console/#/access?user=alice`);
    await typeInto(page.getByLabel("New password"), "é".repeat(37));
    await page.keyboard.press("Enter");
    await sees(page, "A password may have at most 72 bytes.");
    await page.context().close();
  });

  await trial.run("a session that the cluster ends says so, and one that its user ends does not", async () => {
    const page = await newPage();
    await cluster.asRoot("user", "add", "bob:bob");
    await signIn(page, first.url, "bob");
    await Promise.all([page.waitForResponse(/WhoAmI/), page.getByRole("button", { name: "Sign out" }).click()]);
    check(!await page.getByText("Your session has").isVisible(), "signing out is called an expiry");
    await signIn(page, first.url, "bob");
    await cluster.asRoot("user", "delete", "bob");
    await sees(page, "Your session has expired, or was revoked.");
    await page.context().close();
  });

  const asRoot = cluster.asRoot.bind(cluster);
  await trial.run("a user edits and follows a key over TLS", async () => work(await newPage(), first.url, asRoot));

  await trial.run("a user works behind nginx over HTTPS, while the members restart", async () => {
    await writeCertificates(cluster.directory);
    const { endpoint } = await cluster.startBalancer(reverseProxy("https", cluster.directory));
    await work(await newPage(), `https://${endpoint}`, asRoot, cluster.members);
  });
  await cluster.stop();

  await trial.run("a user works behind nginx over plain HTTP, while the members restart", async () => {
    const plain = await trial.startCluster(THREE, {});
    using root = await guard(plain.members[0].url);
    await root.call(Auth.roleGrantPermission, { name: "alice", perm: { permType: 2, ...prefixRange(utf8("app/")) } });
    plain.login = "root:root";
    const { endpoint } = await plain.startBalancer(reverseProxy("http", plain.directory));
    await work(await newPage(), `http://${endpoint}`, plain.etcdctl.bind(plain), plain.members);
  });
}

/** Alice signs in and edits a key, sees root's change after the restarts, and signs out. */
async function work(
  page: Page,
  url: string,
  asRoot: (...args: string[]) => Promise<string>,
  restarted: readonly Member[] = [],
): Promise<void> {
  await asRoot("put", "app/ini", "one");
  await signIn(page, url, "alice");
  const [cookie] = await page.context().cookies();
  check(cookie.httpOnly && cookie.secure === url.startsWith("https"), `the cookie is ${JSON.stringify(cookie)}`);
  await append(page, `${url}/console/#/keys?key=app/ini`, "x");
  check(await asRoot("get", "app/ini", "--print-value-only") === "onex\n", "the edit has not arrived");
  for (const member of restarted) await member.restart("SIGTERM");
  await asRoot("put", "app/ini", "from another client");
  await sees(page, "from another client");
  await page.getByRole("button", { name: "Sign out" }).click();
  await page.getByLabel("Password").waitFor();
  await page.context().close();
}

/** It takes the members in turn, and has what docs/console.md asks of a proxy. `certificates` is a directory. */
function reverseProxy(scheme: "http" | "https", certificates: string): PlainProxy {
  const tls = `ssl http2; ssl_certificate ${join(certificates, "server.crt")};
    ssl_certificate_key ${join(certificates, "server.key")}`;
  return {
    program: NGINX.program,
    configure: (directory, port, members) =>
      nginxArguments(
        directory,
        `upstream members { ${members.map((member) => `server ${member};`).join(" ")} }
        server {
          listen 127.0.0.1:${port} ${scheme === "https" ? tls : ""};
          location / {
            proxy_pass ${scheme}://members; proxy_http_version 1.1; proxy_set_header Host $http_host;
            proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection;
          }
        }`,
      ),
  };
}
