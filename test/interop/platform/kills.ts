/** A member is killed while it appends, cuts its WAL and replaces its database. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gateway } from "../../processes/gateway.ts";
import type { Context } from "../context.ts";
import { memberFlags, Program } from "../forms.ts";

const SLOW_MS = 300_000;
const KILL_COUNT = 5;
const WRITER_COUNT = 3;
const WRITES_PER_LIFE = 60;
/** The large values of all lives together fill more than one WAL segment. */
const LARGE_VALUE = btoa("v".repeat(1_000_000));
const LARGE_WRITES_PER_LIFE = 14;
const DATA = "new földer/data";
const ACKNOWLEDGED = "acknowledged.json";

/** `command` starts Keelson. Leaves the data directory of a killed member in `folder`, for `expectAcknowledged`. */
export async function surviveKills(context: Context, command: readonly string[], folder: string): Promise<void> {
  const acknowledged: string[] = [];
  for (let life = 0; life < KILL_COUNT; life++) {
    writeFileSync(join(folder, ACKNOWLEDGED), JSON.stringify(acknowledged));
    const { member, call } = await startAndCheck(context, command, folder);
    for (let i = 0; i < LARGE_WRITES_PER_LIFE; i++) await call("kv/put", { key: btoa("large"), value: LARGE_VALUE });
    const { header } = await call<{ header: { revision: string } }>("kv/deleterange", { key: btoa("large") });
    await call("kv/compaction", { revision: header.revision, physical: true });
    await call("maintenance/defragment", {});
    // The file that has replaced the database is locked as well.
    if (life === 0) await expectRefusal(context, command, folder);

    let sentCount = 0;
    let killed: Promise<unknown> | undefined;
    const write = async (): Promise<void> => {
      const key = btoa(`key/${life}/${sentCount++}`);
      await call("kv/put", { key, value: key });
      if (acknowledged.push(key) >= (life + 1) * WRITES_PER_LIFE) killed ??= member.stop("SIGKILL");
    };
    const repeat = async (action: () => Promise<unknown>): Promise<void> => {
      while (killed === undefined) await action().catch((error) => killed ?? Promise.reject(error));
    };
    const writers = Array.from({ length: WRITER_COUNT }, () => repeat(write));
    // The writer that kills ends first. Under Wine, a request to the dead member may hang until its timeout.
    await Promise.race([...writers, repeat(() => call("maintenance/defragment", {}))]);
    await killed;
    strictEqual(/.*"level":"(?:error|fatal|panic)".*/.exec(member.log())?.[0], undefined);
  }
  writeFileSync(join(folder, ACKNOWLEDGED), JSON.stringify(acknowledged));
  await expectAcknowledged(context, command, folder);
  const segments = readdirSync(join(folder, DATA, "member/wal"));
  ok(segments.some((name) => name.startsWith("0000000000000001-")), "the WAL was never cut");
}

/** Starts a member on what `surviveKills` has left, finds every acknowledged write, and kills it. */
export async function expectAcknowledged(context: Context, command: readonly string[], folder: string): Promise<void> {
  await (await startAndCheck(context, command, folder)).member.stop("SIGKILL");
}

async function expectRefusal(context: Context, command: readonly string[], folder: string): Promise<void> {
  const { member } = launch(context, command, folder);
  strictEqual(await member.serves({ timeoutMs: SLOW_MS }), false, "a second member has opened the data directory");
  match(member.log(), /in use by another process/);
}

async function startAndCheck(context: Context, command: readonly string[], folder: string) {
  const { member, client } = launch(context, command, folder);
  ok(await member.serves({ timeoutMs: SLOW_MS }), "the member does not start");
  const call = <Result>(path: string, request: unknown) => gateway<Result>(client, path, request, undefined, SLOW_MS);
  const range = { key: btoa("key/"), range_end: btoa("key0") };
  const { kvs = [] } = await call<{ kvs?: { key: string; value: string }[] }>("kv/range", range);
  const values = new Map(kvs.map(({ key, value }) => [key, value]));
  const acknowledged: string[] = JSON.parse(readFileSync(join(folder, ACKNOWLEDGED), "utf8"));
  deepStrictEqual(acknowledged.filter((key) => values.get(key) !== key).map(atob), []);
  return { member, call };
}

function launch(context: Context, command: readonly string[], folder: string): { member: Program; client: string } {
  const { flags, client } = memberFlags(context);
  const durable = flags.filter((flag) => flag !== "--unsafe-no-fsync");
  return { member: new Program(context, [...command, ...durable, "--data-dir", join(folder, DATA)]), client };
}
