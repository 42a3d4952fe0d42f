/**
 * What `--audit-read-prefixes` costs a get, in CPU time of the whole member. Both rows have an audit log in a file. Each
 * is measured with 10,000 keys, and with ten times the keys and gets. No line may be lost, or the member
 * has saved the time of writing them.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import { join } from "node:path";
import { utf8 } from "../../src/base/bytes.ts";
import { RangeRequestSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import type { Server } from "../interop/process.ts";
import { bound, cpu, type Group, type Row, type Scale } from "./definitions.ts";
import { callLightly, putRequest } from "./light_client.ts";
import { type Figures, threadMicroseconds } from "./measure.ts";

const KEY_COUNT = 10_000;
const ROUND_COUNT = 5;

const perGet = (title: string) => ({ ...cpu(), title });
const OTHER = {
  other: perGet("CPU per get that is not recorded"),
  otherLarge: perGet("the same at ten times the size"),
};

export const AUDIT_ROWS: Row[] = [
  { name: "audit-no-reads", title: "gets with an audit log, but no chosen prefix", figures: OTHER },
  {
    name: "audit-reads",
    title: "gets with --audit-read-prefixes",
    figures: {
      ...OTHER,
      chosen: perGet("CPU per recorded get"),
      chosenLarge: perGet("the same at ten times the size"),
      lost: { title: "lost lines", unit: "", digits: 0, bar: bound(0), isWorst: true },
    },
  },
];

export const AUDIT_GROUPS: Group[] = [
  groupOf("audit-no-reads", ["other"], []),
  groupOf("audit-reads", ["other", "chosen"], ["--audit-read-prefixes=chosen/"]),
];

function groupOf(row: string, folders: readonly string[], flags: readonly string[]): Group {
  return {
    rows: [row],
    once: true,
    isOursAlone: true,
    flags: (directory) => Promise.resolve([`--audit-log=${join(directory, "audit.log")}`, ...flags]),
    run: async (server, scale) => ({ [row]: await measure(server, scale, folders) }),
  };
}

async function measure(server: Server, { rangeTotal }: Scale, folders: readonly string[]): Promise<Figures> {
  const figures: Figures = {};
  for (const [suffix, times] of [["", 1], ["Large", 10]] as const) {
    for (const folder of folders) {
      figures[folder + suffix] = await microsecondsPerGet(
        server,
        folder,
        times * KEY_COUNT,
        times * rangeTotal / ROUND_COUNT,
      );
    }
  }
  const metrics = await (await fetch(`${server.url}/metrics`)).text();
  return { ...figures, lost: Number(/^keelson_audit_lost_lines_total (\S+)/m.exec(metrics)![1]) };
}

/** Returns the median of several rounds. All keys have the same size, whatever their folder. */
async function microsecondsPerGet(server: Server, folder: string, keyCount: number, total: number): Promise<number> {
  const target = { port: Number(server.endpoint.split(":")[1]), isTls: false };
  const keys = Array.from({ length: keyCount }, (_, i) => utf8(`${folder}/`.padEnd(16 - `${i}`.length, "0") + i));
  await callLightly(target, "Put", keyCount, { requests: keys.map(putRequest) });
  const requests = keys.map((key) => toBinary(RangeRequestSchema, create(RangeRequestSchema, { key })));
  const costs: number[] = [];
  for (let round = 0; round < ROUND_COUNT; round++) {
    const before = threadMicroseconds(server.pid);
    await callLightly(target, "Range", total, { requests });
    costs.push((threadMicroseconds(server.pid) - before) / total);
  }
  return costs.sort((a, b) => a - b)[ROUND_COUNT >> 1];
}
