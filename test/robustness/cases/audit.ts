/**
 * The audit log's disk is full for a while. Clients are served meanwhile, and no line is missing afterwards. With
 * --audit-strict they are refused instead.
 */
import { join } from "node:path";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { until } from "../../harness/until.ts";
import { bytes, CallError, Client } from "../../processes/client.ts";
import { type Case, check, type Context } from "../context.ts";
import { requireNamespaces, SmallDisk } from "../small_disk.ts";

const DISK_SIZE = 4 << 20;
const PUTS = 200;
const WAIT_MS_MAX = 8000;
const UNAVAILABLE = 14;

export const audit: Case = {
  name: "audit",
  about: "no space left for the audit log: clients are served, or refused with --audit-strict, and no line is missing",
  async run(context) {
    requireNamespaces();
    const served = await withFullDisk(context, "lenient", []);
    check(served.refused === 0, `${served.refused} puts were refused`);
    const strict = await withFullDisk(context, "strict", ["--audit-strict"]);
    check(strict.refused > 0, "puts were served although their lines could not be written");
    return `all of ${served.served} puts are in the audit log, also those on a full disk; with --audit-strict ` +
      `${strict.refused} of them were refused instead`;
  },
};

interface Outcome {
  readonly served: number;
  readonly refused: number;
}

async function withFullDisk(context: Context, name: string, flags: readonly string[]): Promise<Outcome> {
  const disk = await SmallDisk.mount(context, `${name}-log`, DISK_SIZE);
  const path = join(disk.path, "audit.log");
  const server = context.server({ name, wrapper: disk.wrapper, flags: [`--audit-log=${path}`, ...flags] });
  await server.start();
  const client = await Client.open(server.port);
  let served = 0;
  let refused = 0;
  const putAll = async () => {
    for (let i = 0; i < PUTS; i++) await put(client).then((isServed) => isServed ? served++ : refused++);
  };
  const isFailing = async (expected: number) => {
    const isSet = async () => (await server.metrics())["keelson_audit_failing"] === expected;
    await until(isSet, `keelson_audit_failing is ${expected}`, { timeoutMs: WAIT_MS_MAX });
  };
  await putAll();
  check(refused === 0, `${refused} puts were refused before the disk was full`);
  await disk.fillUp(0);
  // The first records fit in the last page of the file, and the later ones find no space.
  await putAll();
  await isFailing(1);
  await putAll();
  await disk.makeRoom();
  await isFailing(0);
  await putAll();
  client.close();
  const { signal } = await server.stop("SIGTERM");
  check(signal === "SIGTERM", "the member did not stop as it should");

  const lines = (await disk.run(["cat", path])).split("\n").map((line) => JSON.parse(line) as { code: string });
  const written = lines.filter(({ code }) => code === "OK").length;
  check(written === served, `${written} of ${served} puts are in the audit log`);
  return { served, refused };
}

/** Returns false if the put was refused because of the audit log. */
async function put(client: Client): Promise<boolean> {
  try {
    await client.call(KV.method.put, { key: bytes("key") });
    return true;
  } catch (error) {
    if (error instanceof CallError && error.code === UNAVAILABLE) return false;
    throw error;
  }
}
