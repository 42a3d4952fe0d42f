/** A process reads the system's CAs only once, so each of these tests needs its own process. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Authority } from "../../harness/certificates.ts";

const MODULE = Bun.fileURLToPath(new URL("../../../src/transport/tls/system_cas.ts", import.meta.url));

let directory: string;
beforeAll(() => void (directory = mkdtempSync(join(tmpdir(), "keelson-authorities-"))));
afterAll(() => rmSync(directory, { recursive: true }));

/** What a process finds whose machine trusts only what this file holds. */
function authoritiesWith(file: string): string {
  const { stdout, stderr } = Bun.spawnSync(
    [
      process.execPath,
      "-e",
      `process.stdout.write((await import(${JSON.stringify(MODULE)})).systemCas().join())`,
    ],
    { env: { ...process.env, SSL_CERT_FILE: file, SSL_CERT_DIR: directory, NODE_EXTRA_CA_CERTS: "" } },
  );
  return stdout.toString() || stderr.toString();
}

test("they are the machine's, and not those that the runtime was built with", async () => {
  const { certificate } = await Authority.create("of this machine");
  const path = join(directory, "ca.crt");
  writeFileSync(path, certificate);
  const found = authoritiesWith(path);
  expect(found.trim()).toBe(certificate.trim());
  rmSync(path);
  expect(authoritiesWith(path)).toBe("");
});
