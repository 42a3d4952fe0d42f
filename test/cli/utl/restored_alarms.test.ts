import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8 } from "../../../src/base/bytes.ts";
import { AlarmMember } from "../../../src/client/messages/mod.ts";
import { AlarmType, Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { systemDisk } from "../../../src/io/system/mod.ts";
import { BoltDatabase } from "../../../src/storage/bolt/mod.ts";
import { TestMember } from "../../harness/member.ts";
import { runTool } from "../tool.ts";

const root = mkdtempSync(join(tmpdir(), "utl-"));
const source = join(root, "db");
afterAll(() => rmSync(root, { recursive: true }));

beforeAll(async () => {
  const server = await TestMember.start();
  for (const alarm of [AlarmType.NOSPACE, AlarmType.CORRUPT]) {
    await server.call(Maintenance.method.alarm, { action: 1, memberID: 7n, alarm });
  }
  await server.clock.run(server.member.defragment());
  writeFileSync(source, server.disk.kill({ seed: 1 }).contents().get("data/member/snap/db")!);
});

async function restore(cluster: string): Promise<{ alarms: number[]; log: string }> {
  const target = mkdtempSync(join(root, "restored-"));
  const flags = ["--data-dir", target, "--skip-hash-check", "--skip-wal", "--initial-cluster", cluster];
  const run = await runTool(["snapshot", "restore", source, ...flags]);
  expect(run.code).toBe(0);
  const file = await systemDisk.open(join(target, "member/snap/db"));
  const alarms: number[] = [];
  const scan = (await (await BoltDatabase.open(file)).bucket(utf8("alarm")))!.scan();
  while (await scan.step((bytes, at, size) => void alarms.push(AlarmMember.decode(bytes.slice(at, at + size)).alarm)));
  await file.close();
  return { alarms, log: Bun.inspect(run) };
}

test("a member that is restored alone loses the NOSPACE alarm of its former cluster, and no other", async () => {
  expect((await restore("default=http://localhost:2380")).alarms).toEqual([AlarmType.CORRUPT]);
});

test("one of several keeps it, as etcdutl does, and says how to clear it", async () => {
  expect(await restore("default=http://localhost:2380,b=http://10.0.0.2:2380"))
    .toEqual({ alarms: [AlarmType.NOSPACE, AlarmType.CORRUPT], log: expect.stringContaining("alarm disarm") });
});
