import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { type Case, expectEqual } from "../context.ts";
import type { Server } from "../process.ts";

/** Together, these values exceed the size from which a database has an index file. */
const VALUE_COUNT = 70;
const VALUE_SIZE = 1 << 20;
const USED = "restored rows from the index file";
const IGNORED = "the index file does not match the database";

export const indexFile: Case = {
  name: "index_file",
  isGate: true,
  about: "etcd works on a directory with an index file; the index is used only while the database is unchanged",
  async run(context) {
    const dataDirectory = join(context.directory, "data");
    const path = join(dataDirectory, "member", "index");
    const ports = { clientPort: context.takePort(), peerPort: context.takePort() };
    const common = { dataDirectory, ...ports, flags: ["--log-level", "info"] };
    const subject = context.server("subject", common);
    const etcd = context.server("etcd", common);
    let hash = "";
    /** Starts it, requires the state that was left, and returns what the start has logged. */
    const take = async (server: Server): Promise<string> => {
      await server.start();
      expectEqual(`${server.kind} does not find the state that was left`, hash, await hashOf(server));
      return server.lastLog();
    };
    const change = async (server: Server, count: number): Promise<void> => {
      for (let i = 0; i < count; i++) await put(server, `key${i % 50}`, randomBytes(VALUE_SIZE));
      await put(server, "small", randomBytes(10));
      hash = await hashOf(server);
    };

    await subject.start();
    await change(subject, VALUE_COUNT);
    await until(() => existsSync(path) && readFileSync(path).includes("keelindx"), "the index file");
    check((statSync(path).mode & 0o777) === 0o600, "other users can read the index file");
    await subject.stop("SIGKILL");
    check((await take(subject)).includes(USED), "the index is not used after a kill");
    await subject.stop();

    const index = readFileSync(path);
    check(!(await take(etcd)).includes(path), "etcd mentions the index file");
    await change(etcd, 3);
    await etcd.stop();
    check(index.equals(readFileSync(path)), "etcd has changed the index file");
    check((await take(subject)).includes(IGNORED), "the index is used although etcd has written");
    await change(subject, 1);
    await subject.stop();
    check((await take(subject)).includes(USED), "no new index is written");
    await subject.stop();

    await take(etcd);
    await etcd.stop("SIGKILL");
    await take(subject);
    await subject.stop();

    check(existsSync(path), "no index file is written at shutdown");
    await context.keelson(["defrag", "--data-dir", dataDirectory]);
    check(!existsSync(path), "an offline defragmentation leaves the old keys in the index file");
    await take(subject);
  },
};

async function post(server: Server, path: string, request: object): Promise<Record<string, unknown>> {
  const response = await fetch(`${server.url}/v3/${path}`, {
    method: "POST",
    body: JSON.stringify(request),
    keepalive: false,
  });
  const body = await response.text();
  check(response.ok, `${path}: ${body}`);
  return JSON.parse(body);
}

async function put(server: Server, key: string, value: Buffer): Promise<void> {
  await post(server, "kv/put", { key: btoa(key), value: value.toString("base64") });
}

async function hashOf(server: Server): Promise<string> {
  const { hash, hash_revision } = await post(server, "maintenance/hashkv", {});
  return `${hash} at ${hash_revision}`;
}

function check(condition: boolean, failure: string): void {
  if (!condition) throw new Error(failure);
}
