import { afterAll, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArguments, Settings } from "../../src/config/flags/mod.ts";
import { keyFileProblem, readProvider } from "../../src/config/provider.ts";

const folder = mkdtempSync(join(tmpdir(), "keelson-jwks-"));
afterAll(() => rmSync(folder, { recursive: true }));

function problemAt(location: string): string | undefined {
  const settings = new Settings();
  parseArguments(["--auth-oidc-issuer=https://issuer.invalid", `--auth-oidc-jwks=${location}`], settings);
  return keyFileProblem(readProvider(settings)!);
}

function problemOf(document: object): string | undefined {
  writeFileSync(join(folder, "keys.json"), JSON.stringify(document));
  return problemAt(join(folder, "keys.json"));
}

test("a JWKS file is a problem unless it has a signing key", () => {
  const key = generateKeyPairSync("ec", { namedCurve: "P-256" }).publicKey.export({ format: "jwk" });
  expect(problemOf({ keys: [key] })).toBeUndefined();
  expect(problemOf({ keys: [] })).toContain("refuses every OIDC token");
  expect(problemOf({ keys: [{ ...key, use: "enc" }] })).toContain("refuses every OIDC token");
  expect(problemOf(key)).toMatch(/refuses to start: .*--auth-oidc-jwks/);
  expect(problemAt(join(folder, "missing"))).toContain("refuses to start");
});

test("keys that a provider serves are not judged", () => {
  expect([problemAt(""), problemAt("https://issuer.invalid/keys")]).toEqual([undefined, undefined]);
});
