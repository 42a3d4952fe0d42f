/** The release's client-only package, installed outside the checkout and used from Node.js. */

import { $ } from "bun";
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeClientPackage } from "../../src/build/release/npm.ts";
import { blocksOf } from "../docs/page.ts";
import { freePorts } from "../harness/free_ports.ts";
import { startServer } from "../http/support.ts";
import { builtExecutable } from "../runner/mod.ts";

const root = join(import.meta.dirname, "../..");
const keelson = [builtExecutable()];
const directory = mkdtempSync(join(tmpdir(), "keelson-client-"));
const shell = new $.Shell().cwd(directory);

// The release passes a relative path.
mkdirSync(".cache", { recursive: true });
const output = mkdtempSync(".cache/client-package-");
await makeClientPackage(output, "0.1.0", new Date(0));
cpSync(output, directory, { recursive: true });
rmSync(output, { recursive: true });
writeFileSync(join(directory, "package.json"), '{ "type": "module" }');
await shell`npm install --silent --offline --no-audit ./keelson-client-0.1.0.tgz`;
await shell`${keelson} secret new > secret && ${keelson} cert issue root --secret-file secret --out certs`.quiet();

const open = await startServer();
const [port, peerPort, unusedPort] = await freePorts(3);
const secureUrl = `https://localhost:${port}`;
const flags = [`--listen-client-urls=${secureUrl}`, `--advertise-client-urls=${secureUrl}`, "--secret-file=secret"];
const secure = Bun.spawn([...keelson, ...flags, `--listen-peer-urls=https://localhost:${peerPort}`], {
  cwd: directory,
  stderr: "ignore",
});
afterAll(async () => {
  secure.kill();
  await Promise.all([secure.exited, open.stop()]);
  rmSync(directory, { recursive: true });
});
await shell`${keelson} get a --secret-file secret --endpoints ${secureUrl} --dial-timeout 2m --command-timeout 2m`;

async function runNode(program: string): Promise<string> {
  writeFileSync(join(directory, "program.js"), program);
  return await shell`node program.js`.text();
}

test("it installs nothing else", () => {
  expect(readdirSync(join(directory, "node_modules")).filter((name) => !name.startsWith("."))).toEqual(["keelson"]);
});

test("a program in strict TypeScript compiles and runs", async () => {
  writeFileSync(
    join(directory, "typed.ts"),
    `import { connect, type Entry, version } from "keelson";
    const etcd = connect("${open.url}", { token: undefined });
    await etcd.put("n", "1", { ttl: 600 });
    await etcd.txn().when(version("o").is(0)).do(async (t) => t.put("o", await Promise.resolve("me"))).commit();
    const entry: Entry = await etcd.update("n", (current) => String(current!.json<number>() + 1));
    let entries = await etcd.list("");
    const revision: number = entries.revision;
    entries = entries.filter(({ lease }) => lease === 0n);
    console.log(entry.text(), revision === entry.modRevision, entries.map(({ key }) => key).join());
    etcd.close();`,
  );
  await shell`${root}/node_modules/.bin/tsc --strict --module nodenext --target es2022 typed.ts`;
  expect(await shell`node typed.js`.text()).toBe("2 true o\n");
});

test("classes print under their own names", async () => {
  const output = await runNode(`import { connect, EtcdError } from "keelson";
    console.log(connect("${open.url}"), new EtcdError("ABORTED", "text"));`);
  expect(output).toStartWith("Client {} EtcdError: text\n");
});

test("the documented program reaches a cluster with a secret", async () => {
  const [example] = blocksOf(readFileSync(join(root, "docs/client.md"), "utf8"), "js");
  expect(await runNode(example.replace("2379", String(port)))).toBe("undefined\n");
});

test.each(["keelson", "keelson/grpc"])(
  "errors of %s name the endpoint and the cause, and no password",
  async (name) => {
    const cases: [endpoints: string[], cause: RegExp][] = [
      [[`http://root:hunter2@127.0.0.1:${unusedPort}`], /ECONNREFUSED/],
      [[`https://root:hun/ter2@127.0.0.1:${open.port}`], /use http:\/\//],
      [[`http://localhost:${port}`], /use https:\/\//],
      [[secureUrl], /certificate/],
      [[`http://127.0.0.1:${unusedPort}`, secureUrl], /ECONNREFUSED.*certificate/],
    ];
    const output = await runNode(`import { inspect } from "node:util";
    import { connect } from "${name}";
    const errors = ${JSON.stringify(cases.map(([endpoints]) => endpoints))}
      .map((endpoints) => connect(endpoints, { connectTimeoutMs: 0 }).get("a").catch((error) => error));
    console.log(JSON.stringify((await Promise.all(errors)).map((error) => [error.message, inspect(error, { depth: 9 })])));`);
    expect(output).not.toContain("ter2");
    const messages = (JSON.parse(output) as string[][]).map(([message]) => message);
    for (const [index, [endpoints, cause]] of cases.entries()) {
      expect(messages[index]).toMatch(cause);
      for (const endpoint of endpoints) expect(messages[index]).toContain(endpoint.replace(/^.*[@/]/, ""));
    }
  },
);
