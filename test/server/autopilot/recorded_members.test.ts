import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8 } from "../../../src/base/bytes.ts";
import { systemDisk } from "../../../src/io/system/mod.ts";
import { recordedMembers } from "../../../src/server/autopilot/recorded_members.ts";
import { create } from "../../storage/bolt/support.ts";

test("a data directory shows that its only member once had a peer", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "keelson-recorded-"));
  mkdirSync(`${dataDir}/member/snap`, { recursive: true });
  const member = JSON.stringify({ id: 1, peerURLs: ["http://db1:2380"], name: "db1" });
  const file = await systemDisk.open(`${dataDir}/member/snap/db`, { write: true, create: true });
  const rows = (key: string, value: string) => [{ key: utf8(key), value: utf8(value) }];
  await create(file, new Map([["members", rows("1", member)], ["members_removed", rows("2", "removed")]]));
  await file.close();
  const members = await recordedMembers(dataDir);
  rmSync(dataDir, { recursive: true });
  expect(members).toMatchObject([{ name: "db1", peerUrls: ["http://db1:2380"] }, { name: "", peerUrls: [] }]);
});
