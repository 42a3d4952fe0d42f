import { expect, test } from "bun:test";
import { parseArguments, readEnvironment, Settings } from "../../../src/config/flags/mod.ts";
import { readFileSettings } from "../../../src/config/flags/file.ts";
import { makeConfig } from "../../../src/config/mod.ts";
import { notesOf } from "./notes.ts";

function start(args: string[], environment: Record<string, string> = {}) {
  const settings = new Settings();
  expect(parseArguments(args, settings)).toEqual({ kind: "parsed", rest: [] });
  const warnings = notesOf(readEnvironment, environment, settings).filter(({ level }) => level === "warn");
  return { config: makeConfig(settings), warnings: warnings.map(({ message }) => message) };
}

test("the flags that kubeadm writes for etcd 3.5 work, and the warnings name their successors", () => {
  const { config, warnings } = start([
    "--experimental-initial-corrupt-check=true",
    "--experimental-watch-progress-notify-interval=5s",
    "--feature-gates=LeaseCheckpoint=true",
  ]);
  expect(config).toMatchObject({
    hasInitialCorruptCheck: true,
    hasLeaseCheckpoint: true,
    watchProgressNotifyIntervalMs: 5000,
  });
  expect(warnings).toEqual([
    "--experimental-watch-progress-notify-interval is deprecated: use --watch-progress-notify-interval",
    "--experimental-initial-corrupt-check is deprecated: use --feature-gates=InitialCorruptCheck=true",
  ]);
});

test("a successor wins over its retired flag, in whichever order they come", () => {
  const { config, warnings } = start(
    ["--corrupt-check-time=1s", "--experimental-corrupt-check-time=2s", "--experimental-initial-corrupt-check"],
    { ETCD_FEATURE_GATES: "InitialCorruptCheck=false" },
  );
  expect(config).toMatchObject({ corruptCheckTimeMs: 1000, hasInitialCorruptCheck: false });
  expect(warnings).toEqual([expect.stringContaining("and ignored"), expect.stringContaining("and ignored")]);
});

test("retired flags work as variables and in a file", () => {
  expect(start([], { ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK: "True" }).config.hasInitialCorruptCheck).toBe(true);
  const settings = new Settings();
  readFileSettings("experimental-snapshot-catch-up-entries: 7\nexperimental-compact-hash-check-enabled: yes", settings);
  expect(makeConfig(settings)).toMatchObject({ snapshotCatchupEntries: 7, hasCompactHashCheck: true });
});

test("a removed flag is ignored, unless the member would then start as something else", () => {
  expect(start(["--enable-v2=false", "--proxy", "off", "--proxy-dial-timeout", "1000"]).warnings).toHaveLength(3);
  for (const flag of ["--proxy=on", "--discovery=https://discovery.example/token"]) {
    expect(parseArguments([flag], new Settings())).toEqual({
      kind: "error",
      message: expect.stringMatching(/was removed: .* replace it/),
    });
  }
});

test.each([
  ["ETCD_VERSION", "v3.7.1"],
  ["ETCD_VERSION", "true"],
  ["ETCD_ENABLE_V2", "maybe"],
  ["ETCD_PROXY", "on"],
  ["ETCD_EXPERIMENTAL_COMPACT_HASH_CHECK_TIME", "0"],
  ["ETCD_EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT_PERSIST", "true"],
  ["ETCD_BACKUP_RETENTION", "7"],
  ["ETCD_BACKUP_INTERVAL", "1h"],
  ["ETCD_MAX_CONNECTIONS", "unlimited"],
  ["ETCD_CONSOLE", "on"],
])("%s=%s, which etcd 3.7 ignores, draws a warning and does not prevent the start", (name, value) => {
  expect(start(["--console=off"], { [name]: value }).warnings).toHaveLength(1);
});
