import { afterAll, expect, test } from "bun:test";
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { LogFile } from "../../../src/observability/log/log_file.ts";
import { openLog, parseRotation, type Rotation } from "../../../src/observability/log/mod.ts";
import { until } from "../../harness/until.ts";

const root = mkdtempSync(join(tmpdir(), "keelson-rotation-"));
afterAll(() => rmSync(root, { recursive: true }));

let count = 0;
function newFile(): { directory: string; path: string } {
  const directory = mkdtempSync(join(root, `${count++}-`));
  return { directory, path: join(directory, "server.log") };
}

const KEEP_ALL: Rotation = {
  sizeMax: 100,
  ageMaxMs: Infinity,
  backupsMax: Infinity,
  hasLocalTime: false,
  isCompressed: false,
};

/** Writes lines of 40 bytes, two to a file. */
async function writeLines(path: string, rotation: Partial<Rotation>, lines: number): Promise<void> {
  const file = new LogFile(path, { ...KEEP_ALL, ...rotation });
  for (let i = 0; i < lines; i++) await file.writeLater(Buffer.from(`${String(i).padStart(39)}\n`));
  await file.tidied();
}

function linesBelow(directory: string): number[] {
  const text = readdirSync(directory).map((name) => {
    const bytes = readFileSync(join(directory, name));
    return String(name.endsWith(".gz") ? gunzipSync(bytes) : bytes);
  }).join("");
  return text.trimEnd().split("\n").map(Number).sort((a, b) => a - b);
}

test("a file that would grow beyond its bound goes on under a name with the time, and no line is lost", async () => {
  const { directory, path } = newFile();
  await writeLines(path, {}, 9);
  const names = readdirSync(directory);
  expect(names.length).toBe(5);
  for (const name of names) expect(name).toMatch(/^server(-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3})?\.log$/);
  expect(linesBelow(directory)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8]);
});

test("as many old files are kept as was asked for, compressed if so", async () => {
  const { directory, path } = newFile();
  writeFileSync(join(directory, "server-notes.log"), "");
  await writeLines(path, { backupsMax: 2, isCompressed: true }, 9);
  const names = readdirSync(directory);
  expect(names.filter((name) => name.endsWith(".log.gz")).length).toBe(2);
  expect(names).toContain("server-notes.log");
  rmSync(join(directory, "server-notes.log"));
  expect(linesBelow(directory)).toEqual([4, 5, 6, 7, 8]);
});

test("files that are too old are removed", async () => {
  const { directory, path } = newFile();
  const old = join(directory, "server-2020-01-01T00-00-00.000.log");
  writeFileSync(old, "");
  utimesSync(old, new Date(), new Date());
  await writeLines(path, { ageMaxMs: 86_400_000 }, 3);
  expect(existsSync(old)).toBe(false);
  expect(linesBelow(directory)).toEqual([0, 1, 2]);
});

test("a file that another program has moved away is opened again", async () => {
  const { path } = newFile();
  const log = openLog({ level: "info", format: "json", outputs: [path] });
  log.info("before");
  renameSync(path, `${path}.1`);
  log.info("still there");
  await until(() => readFileSync(`${path}.1`, "utf8").includes("still there"));
  log.reopen();
  log.info("after");
  await log.close();
  expect(readFileSync(`${path}.1`, "utf8").trimEnd().split("\n").length).toBe(2);
  expect(readFileSync(path, "utf8")).toContain('"after"');
});

test("the settings are read as etcd reads them", () => {
  expect(parseRotation('{"MaxSize": 1, "maxage": 2, "maxbackups": 3, "localtime": true, "compress": true, "x": {}}'))
    .toEqual({ sizeMax: 1 << 20, ageMaxMs: 2 * 86_400_000, backupsMax: 3, hasLocalTime: true, isCompressed: true });
  expect(parseRotation("{}")).toEqual({ ...KEEP_ALL, sizeMax: 100 << 20 });
  expect(() => parseRotation("{")).toThrow("improperly formatted log rotation config: ");
  expect(() => parseRotation('{"maxsize": "1"}')).toThrow("invalid log rotation config: maxsize must be an integer");
  expect(() => parseRotation("[]")).toThrow("invalid log rotation config: ");
});
