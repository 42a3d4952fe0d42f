import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, statSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { utf8 } from "../../../src/base/bytes.ts";
import { AuditFile } from "../../../src/observability/audit/file.ts";
import type { Rotation } from "../../../src/observability/log/mod.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

const root = mkdtempSync(join(tmpdir(), "keelson-audit-file-"));
afterAll(() => rmSync(root, { recursive: true }));

const SMALL: Rotation = {
  sizeMax: 100,
  backupsMax: Infinity,
  ageMaxMs: Infinity,
  hasLocalTime: false,
  isCompressed: false,
};

let count = 0;

async function open(rotation: Partial<Rotation> = {}, name = "audit") {
  const directory = join(root, String(count++), "made");
  const path = join(directory, `${name}.log`);
  const clock = new SimulatedClock();
  const options = { path, clock, rotation: { ...SMALL, ...rotation } };
  return { directory, path, clock, file: await AuditFile.open(options), reopen: () => AuditFile.open(options) };
}

const line = (text: string) => utf8(`${text.padEnd(39, ".")}\n`);
const textOf = (path: string) => readFileSync(path, "utf8");

test("a line that would make the file too large begins the next one, and the newest old ones are kept", async () => {
  const { directory, path, clock, file } = await open({ backupsMax: 2 });
  for (let i = 0; i < 10; i++) {
    await clock.advance(10);
    await file.append(line(`${i}`));
  }
  await file.close();
  expect(textOf(path)).toMatch(/^8\.+\n9\.+\n$/);
  const [ages, ...names] = readdirSync(directory).sort();
  expect([ages, names.length]).toEqual([".audit.log.ages", 3]);
  expect(names[0]).toMatch(/^audit-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}\.log$/);
  expect(names.slice(0, 2).map((name) => textOf(join(directory, name))[0])).toEqual(["4", "6"]);
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

test("old files are compressed, and removed when they are too old", async () => {
  const { directory, clock, file, reopen } = await open({ isCompressed: true, ageMaxMs: 3600 * 1000 });
  for (let i = 0; i < 3; i++) await file.append(line(`${i}`));
  await file.close();
  const [packed] = readdirSync(directory).filter((name) => name.endsWith(".gz"));
  expect(gunzipSync(readFileSync(join(directory, packed))).toString()).toMatch(/^0\.+\n1\.+\n$/);
  // Neither downtime nor a clock that is ahead counts, but the running time of all starts does.
  await clock.advance(24 * 3600 * 1000);
  for (let start = 0; start < 7; start++) {
    expect(readdirSync(directory)).toContain(packed);
    clock.wallOffsetMs += 365 * 86_400_000;
    const again = await reopen();
    await clock.advance(9 * 60_000);
    await again.close();
  }
  expect(readdirSync(directory)).not.toContain(packed);
});

test("the newest old files are kept, also if the clock was set back", async () => {
  const { directory, clock, file, reopen } = await open({ backupsMax: 1 });
  for (let i = 0; i < 3; i++) await file.append(line(`${i}`));
  await file.close();
  clock.wallOffsetMs = -86_400_000;
  const again = await reopen();
  await clock.advance(1000);
  for (let i = 3; i < 5; i++) await again.append(line(`${i}`));
  await again.close();
  const kept = readdirSync(directory).filter((name) => name.startsWith("audit-"));
  expect(kept.map((name) => textOf(join(directory, name))[0])).toEqual(["2"]);
});

describe("an operator", () => {
  test("may move or remove the file, or its directory: a new one is made within a second", async () => {
    const { directory, path, clock, file } = await open();
    await file.append(line("a"));
    renameSync(path, `${path}.moved`);
    await file.append(line("b"));
    await clock.advance(2000);
    await file.append(line("c"));
    expect(textOf(`${path}.moved`)).toMatch(/^a\.+\nb\.+\n$/);
    expect(textOf(path)).toMatch(/^c\.+\n$/);
    rmSync(path);
    await clock.advance(2000);
    await file.append(line("d"));
    expect(textOf(path)).toMatch(/^d\.+\n$/);
    rmSync(directory, { recursive: true });
    await clock.advance(2000);
    await file.append(line("e"));
    expect(textOf(path)).toMatch(/^e\.+\n$/);
    await file.close();
  });

  test("may empty it", async () => {
    const { path, clock, file } = await open();
    await file.append(line("a"));
    await file.append(line("b"));
    truncateSync(path, 0);
    await clock.advance(2000);
    await file.append(line("c"));
    expect(textOf(path)).toMatch(/^c\.+\n$/);
    await file.close();
  });
});

test("a file that cannot be put aside grows on", async () => {
  // With a timestamp added, the file name is too long.
  const { path, file } = await open({}, "a".repeat(250));
  for (let i = 0; i < 4; i++) await file.append(line(`${i}`));
  expect(textOf(path)).toMatch(/^0\.+\n1\.+\n2\.+\n3\.+\n$/);
  await file.close();
});
