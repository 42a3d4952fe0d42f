import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { damageConditions } from "../../../src/cli/health/machine.ts";

test("recorded damage is a problem, and a record that cannot be read does not pass for none", async () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-"));
  const record = join(directory, "member/snap/db.quarantine");
  const findings = async () => (await damageConditions(directory)).map(({ severity, text }) => `${severity}: ${text}`);
  try {
    expect(await findings()).toEqual([]);
    mkdirSync(record, { recursive: true });
    expect(await findings()).toEqual([expect.stringContaining("warning: was not checked for recorded damage")]);
    rmSync(record, { recursive: true });
    writeFileSync(record, '{"foundMs":1,"previousMs":0,"isOver":false,"lost":[{"main":7,"sub":0,"checksum":1}]}');
    expect(await findings()).toEqual(["problem: has damaged values, at revisions 7"]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
