import { expect, test } from "bun:test";
import { makeConfig } from "../../src/config/config.ts";
import { configText } from "../../src/config/config_text.ts";
import { parseArguments, Settings } from "../../src/config/flags/mod.ts";
import { readFileSettings } from "../../src/config/flags/file.ts";
import { type Configured, LiveConfig } from "../../src/config/live_config.ts";
import type { ProcessLogger } from "../../src/observability/log/mod.ts";
import { notesOf } from "./flags/notes.ts";

function configuredBy(yaml: string): Configured {
  const settings = new Settings();
  readFileSettings(yaml, settings);
  return { settings, config: makeConfig(settings) };
}

/** A logger that records its messages. */
function recorder(): { log: ProcessLogger; told: unknown[] } {
  const told: unknown[] = [];
  const keep = (what: string) => (...values: unknown[]) => void told.push([what, ...values]);
  const log: ProcessLogger = {
    droppedCount: 0,
    isDropping: false,
    isEnabled: () => true,
    debug: keep("debug"),
    info: keep("info"),
    warn: keep("warn"),
    error: keep("error"),
    fatal: keep("fatal"),
    named: () => log,
    endQuietStart() {},
    setLevel: keep("level"),
    reopen: keep("reopen"),
    flush: () => Promise.resolve(),
    close: () => Promise.resolve(),
  };
  return { log, told };
}

test("what can change in a running server changes, and the log names what waits for a restart", async () => {
  const { log, told } = recorder();
  let file = "name: a\nwarning-apply-duration: 200000000\n";
  const live = new LiveConfig({ start: configuredBy("name: a\n"), log, readAgain: async () => configuredBy(file) });
  expect([live.warningApplyMs, live.warningUnaryMs]).toEqual([100, 300]);
  await live.reload();
  expect([live.warningApplyMs, live.warningUnaryMs]).toEqual([200, 300]);
  expect(told).toEqual([
    ["reopen"],
    ["level", "info"],
    ["info", "reloaded the configuration", { changed: ["warning-apply-duration"] }],
  ]);

  told.length = 0;
  file = "name: b\nlog-level: debug\n";
  await live.reload();
  expect(told).toEqual([
    ["reopen"],
    ["level", "debug"],
    ["info", "reloaded the configuration", { changed: ["log-level", "warning-apply-duration"] }],
    ["warn", "changed settings take effect only after a restart", { settings: ["name"] }],
  ]);
});

test("a sensitive setting that waits for a restart is a condition until its change is undone", async () => {
  let file = "";
  const readAgain = async () => configuredBy(file);
  const live = new LiveConfig({ start: configuredBy(""), log: recorder().log, readAgain });
  const after = async (text: string) => {
    file = text;
    await live.reload();
    return live.conditions;
  };
  const pending = [{ code: "PROTECTION_PENDING", effect: "lapse", facts: { settings: ["client-crl-file"] } }];
  expect(await after("name: b\nclient-crl-file: crl.pem")).toMatchObject(pending);
  expect(await after("log-level: loud")).toMatchObject(pending);
  expect(await after("auth-token-ttl: 60")).toMatchObject([{ code: "SETTING_PENDING", severity: "warning" }]);
  expect(await after("name: b")).toEqual([]);
});

test("a file with a mistake in it changes nothing", async () => {
  const { log, told } = recorder();
  let file = "log-level: loud\n";
  const live = new LiveConfig({
    start: configuredBy("warning-apply-duration: 5000000\n"),
    log,
    readAgain: async () => configuredBy(file),
  });
  await live.reload();
  expect(live.warningApplyMs).toBe(5);
  expect(told).toEqual([["reopen"], [
    "error",
    expect.stringContaining("the current one stays in use"),
    expect.anything(),
  ]]);
  expect(live.isFailing).toBe(true);
  file = "log-level: info\n";
  await live.reload();
  expect(live.isFailing).toBe(false);
});

test("a typing error in the changed file is named, once", async () => {
  const { log, told } = recorder();
  const readAgain = async () => configuredBy("log-levle: debug\n");
  const live = new LiveConfig({ start: configuredBy(""), log, readAgain });
  await live.reload();
  expect(told).toContainEqual(["warn", "unrecognized keys in the configuration file", {
    keys: ["log-levle (log-level?)"],
  }]);
  told.length = 0;
  await live.reload();
  expect(told.filter((line) => (line as unknown[])[0] === "warn")).toEqual([]);
});

test("the text of a configuration says where values come from, and is a file that means the same", () => {
  const settings = new Settings();
  parseArguments([
    "--name=a",
    "--watch-progress-notify-interval=5s",
    "--peer-cert-allowed-cn=x,y",
    "--feature-gates=LeaseCheckpoint=true",
    "--listen-client-urls=http://127.0.0.1:1,http://127.0.0.1:2",
    "--advertise-client-urls=http://127.0.0.1:1",
  ], settings);
  const text = configText(settings);
  expect(text).toMatch(/^name: "a" +# --name$/m);
  expect(text).toMatch(/^# snapshot-count: 10000$/m);
  const read = new Settings();
  expect(notesOf(readFileSettings, text, read)).toEqual([]);
  expect(makeConfig(read)).toEqual(makeConfig(settings));
  expect(read.all().map(({ flag }) => flag.name).sort()).toEqual(settings.all().map(({ flag }) => flag.name).sort());

  parseArguments(["--discovery-password=secret"], settings);
  expect(configText(settings)).toContain("# discovery-password: hidden; --discovery-password\n");
});
