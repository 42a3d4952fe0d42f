import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { KEPT_ID_WARNING } from "../../../src/cli/utl/kept_id.ts";
import { runTool } from "../tool.ts";
import recorded from "./recorded.json";

const root = mkdtempSync(join(tmpdir(), "utl-"));
const ONE = "default=http://localhost:2380";
const TWO = `${ONE},b=http://10.0.0.2:2380`;
const saved = join(root, "saved.db");

beforeAll(() => writeFileSync(saved, gunzipSync(Buffer.from(recorded.snapshot, "base64"))));
afterAll(() => rmSync(root, { recursive: true }));

async function restore(source: string, cluster: string, token: string) {
  const target = mkdtempSync(join(root, "restored-"));
  const flags = ["--data-dir", target, "--initial-cluster", cluster, "--initial-cluster-token", token];
  const { code, logged } = await runTool(["snapshot", "restore", source, "--skip-hash-check", "--skip-wal", ...flags]);
  expect(code).toBe(0);
  const hasWarned = logged.some(({ level, message }) => level === "warn" && message === KEPT_ID_WARNING);
  return { database: join(target, "member/snap/db"), hasWarned };
}

test.each([
  ["the same member and token", ONE, ONE, "old", true],
  ["the same members and token", TWO, TWO, "old", true],
  ["a new token", TWO, TWO, "new", false],
  ["fewer members", TWO, ONE, "old", false],
  ["more members", ONE, TWO, "old", false],
])("a restore warns only if it keeps the cluster ID: %s", async (_, before, after, token, isKept) => {
  const { database } = await restore(saved, before, "old");
  expect((await restore(database, after, token)).hasWarned).toBe(isKept);
});
