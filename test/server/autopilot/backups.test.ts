import { expect, test } from "bun:test";
import type { BackupState } from "../../../src/cluster/autopilot/mod.ts";
import type { AutopilotSettings, Config } from "../../../src/config/mod.ts";
import { Backups } from "../../../src/server/autopilot/backups.ts";

function pretend(lookout: Backups["own"], value: BackupState): void {
  Object.defineProperty(lookout, "state", { value, configurable: true });
}

test.each<[BackupState, BackupState, string, BackupState, string | undefined]>([
  ["empty", "present", "s3://foreign", "present", undefined],
  ["empty", "empty", "s3://foreign", "unknown", "--restore-from: s3://foreign holds no backup"],
  ["present", "present", "s3://own", "present", undefined],
  ["unknown", "present", "s3://own", "unknown", undefined],
])("if --backup-to is %s and --restore-from is %s, the source is %s", (own, foreign, source, reported, problem) => {
  const config = { backup: { address: "s3://own" }, backupKeyFile: "" } as Config;
  const backups = new Backups(config, { restoreFrom: "s3://foreign", restoresIfEmpty: false } as AutopilotSettings);
  pretend(backups.own, "empty");
  pretend(backups.source, foreign);
  pretend(backups.own, own);
  expect([backups.source.address, backups.report.backup, backups.problem?.reason]).toEqual([source, reported, problem]);
});
