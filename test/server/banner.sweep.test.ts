/** A user's first commands: those that the banner and the console print, and the usual mistakes. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Inspect } from "../../src/client/messages/mod.ts";
import { connect } from "../../src/client/mod.ts";
import { Authority } from "../harness/certificates.ts";
import { freePorts } from "../harness/free_ports.ts";
import { builtExecutable } from "../runner/executable.ts";

const KEELSON = builtExecutable();
const TIMEOUT_MS = 120_000;
const PASSWORD = "open-sesame";
const directory = mkdtempSync(join(tmpdir(), "keelson banner-"));
afterAll(() => rmSync(directory, { recursive: true }));

const authority = await Authority.create("CA");
const server = await authority.issue("server", { names: ["127.0.0.1"] });
const client = await authority.issue("client", {});
const files = {
  secret: shell(`${KEELSON} secret new`),
  ca: authority.certificate,
  cert: server.certificate,
  key: server.key,
  CERT_FILE: client.certificate,
  KEY_FILE: client.key,
};
for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text, { mode: 0o600 });

function shell(line: string): string {
  const { stdout, stderr } = Bun.spawnSync(["sh", "-c", line], { cwd: directory, stdin: Buffer.from(`${PASSWORD}\n`) });
  return `${stderr}${stdout}`;
}

/** Resolves when the terminal shows `expected`. */
async function onTerminal(line: string, expected: RegExp, endSignal: NodeJS.Signals = "SIGKILL") {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  let text = "";
  const child = Bun.spawn(["sh", "-c", `exec env ${line}`], {
    cwd: directory,
    terminal: {
      data(_, data) {
        text += Buffer.from(data).toString();
        if (expected.test(text)) resolve(text);
      },
    },
    onExit: () => reject(new Error(text)),
  });
  return {
    text: await promise,
    async [Symbol.asyncDispose]() {
      child.kill(endSignal);
      await child.exited;
    },
  };
}

async function startMember(scheme: string, flags: string, variables: string = "") {
  const [port, peerPort] = await freePorts(2);
  const url = `${scheme}://127.0.0.1:${port}`;
  const peerUrl = `${flags.includes("secret") ? "https" : "http"}://127.0.0.1:${peerPort}`;
  const urls = `--listen-client-urls ${url} --advertise-client-urls ${url} --listen-peer-urls ${peerUrl}`;
  const member = await onTerminal(`${variables} ${KEELSON} --data-dir ${port} ${urls} ${flags}`, / greeting\r/);
  return {
    ...member,
    url,
    peerUrl,
    line: (label: string) => new RegExp(`^  ${label} +(.*)`, "m").exec(member.text)![1],
  };
}

/** What the page of this `keelson console` puts before its commands. */
async function commandPrefixOf(line: string): Promise<string> {
  await using served = await onTerminal(line, /link=\S+\s/);
  const [, origin, password] = /(http:\S+)\/console\/#link=(\S+)/.exec(served.text)!;
  const post = (path: string, body: object, cookie: string = "") =>
    fetch(`${origin}/console/api${path}`, {
      method: "POST",
      headers: { origin, cookie, "content-type": "application/json" },
      body: JSON.stringify(body),
    });
  const [cookie] = (await post("/session", { name: "", password })).headers.get("set-cookie")!.split(";");
  return (await (await post(Inspect.whoAmI.path, {}, cookie)).json() as { commandPrefix: string }).commandPrefix;
}

test.each(["--auto-tls", "--cert-file cert --key-file key"])("the banner's command works with %s", async (flags) => {
  await using member = await startMember("https", flags);
  expect(shell(member.line("try"))).toBe("OK\n");
}, TIMEOUT_MS);

test.each([
  "--secret-file secret",
  "--cert-file cert --key-file key --trusted-ca-file ca --client-cert-auth",
])("the banner's commands and the console's work with %s", async (flags) => {
  await using member = await startMember("https", flags);
  expect(shell(member.line("try"))).toBe("OK\n");
  expect(shell(`${await commandPrefixOf(member.line("console"))} get greeting`)).toBe("greeting\nhello\n");
}, TIMEOUT_MS);

test("with a root password, commands ask for it and never show it", async () => {
  await using member = await startMember("http", "", `ETCD_ROOT_PASSWORD=${PASSWORD}`);
  expect(shell(member.line("try"))).toEndWith("OK\n");
  const prefix = await commandPrefixOf(`${KEELSON} console --endpoints ${member.url} --user root:${PASSWORD}`);
  expect(member.text + prefix).not.toContain(PASSWORD);
  expect(shell(`${prefix} get greeting`)).toEndWith("hello\n");
}, TIMEOUT_MS);

test("settings from variables are printed as variables, without the password", async () => {
  const variables = `ETCDCTL_ENDPOINTS=unix://none ETCDCTL_USER=root:${PASSWORD}`;
  await using member = await startMember("http", "", `ETCD_ROOT_PASSWORD=${PASSWORD} ${variables}`);
  expect(shell(`export ${variables}; ${member.line("try")}`)).toEndWith("OK\n");
  const prefix = await commandPrefixOf(`${variables} ETCDCTL_ENDPOINTS=${member.url} ${KEELSON} console`);
  expect(prefix).toContain(member.url);
  expect(member.text + prefix).not.toContain(PASSWORD);
  for (const start of ["", `export ${variables};`]) {
    expect(shell(`${start} ${prefix} get greeting`)).toEndWith("hello\n");
  }
}, TIMEOUT_MS);

test("the command that `dev` prints overrides an exported endpoint", async () => {
  const [port] = await freePorts(1);
  const variable = "ETCDCTL_ENDPOINTS=unix://none";
  await using dev = await onTerminal(`${variable} ${KEELSON} dev --empty --port ${port}`, /curl/, "SIGINT");
  expect(shell(`export ${variable}; ${/.*greeting hello/.exec(dev.text)![0]}`)).toBe("OK\n");
}, TIMEOUT_MS);

test("a quiet start reports cleartext on every address but loopback", async () => {
  const [port] = await freePorts(1);
  await using member = await startMember("http", `--listen-client-http-urls http://0.0.0.0:${port}`);
  expect(member.text.match(/traffic insecurely.*/g)).toEqual([expect.stringContaining(`:${port}`)]);
}, TIMEOUT_MS);

test("a console on a port without gRPC is told the endpoint for its commands", async () => {
  const [port] = await freePorts(1);
  await using member = await startMember("http", `--listen-client-http-urls http://127.0.0.1:${port}`);
  using page = connect(new URL(member.line("console")).origin);
  expect((await page.call(Inspect.whoAmI, {})).grpc_url).toBe(member.url);
}, TIMEOUT_MS);

test.each([["http", ""], ["https", "--secret-file secret"]])(
  "a call to an %s peer port is told so",
  async (scheme, flags) => {
    await using member = await startMember(scheme, flags);
    const output = shell(`${KEELSON} get a --endpoints ${member.peerUrl} --command-timeout 1s ${flags}`);
    expect(output).toContain("a member's peer port.\nPass the member's client port");
  },
  TIMEOUT_MS,
);

test.each([
  ["get a --cert cert --key KEY_FILE", "tls: private key does not match public key"],
  ["get a --cert key --key cert", "tls: failed to find any PEM data in certificate input (key)"],
  ["get a --cert cert --key cert", "tls: failed to parse private key (cert)"],
  ["make-mirror unixs://none --dest-cert cert --dest-key KEY_FILE", "tls: private key does not match public key"],
])("%s is refused before it connects", (line, reason) => {
  const output = shell(`${KEELSON} ${line} --endpoints unixs://none; echo $?`);
  expect(output).toStartWith(`Error: ${reason}`);
  expect(output).toEndWith("\n128\n");
}, TIMEOUT_MS);
