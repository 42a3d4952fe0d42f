import { afterEach, beforeEach, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeConfig } from "../../src/config/config.ts";
import { parseArguments, Settings } from "../../src/config/flags/mod.ts";
import type { ClusterMember } from "../../src/cluster/membership/mod.ts";
import { expiriesOf, openSecurity, securityProblem } from "../../src/server/security.ts";
import type { ProcessLogger } from "../../src/observability/log/mod.ts";
import { RecordingLog } from "../harness/recording_log.ts";

let directory: string;
let log: RecordingLog;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "keelson-security-"));
  log = new RecordingLog();
});
afterEach(() => rmSync(directory, { recursive: true }));

function configOf(...args: string[]) {
  const settings = new Settings();
  parseArguments([`--data-dir=${directory}`, ...args], settings);
  return makeConfig(settings);
}

function open(...args: string[]) {
  return openSecurity(configOf(...args), log as unknown as ProcessLogger);
}

const SECURE = ["--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://x:1"];

test("TLS without a certificate is refused, by URL", async () => {
  await expect(open(...SECURE)).rejects.toThrow(
    "TLS key/cert (--cert-file, --key-file) must be provided for client url https://127.0.0.1:1 with HTTPS scheme",
  );
  await expect(open("--listen-peer-urls=https://127.0.0.1:1")).rejects.toThrow(
    "cannot listen on TLS for https://127.0.0.1:1: KeyFile and CertFile are not presented",
  );
  await expect(open("--peer-cert-file=c.pem")).rejects.toThrow("KeyFile and CertFile must both be present");
});

test("a member makes its own certificate once, for the addresses that it listens on, and shows its fingerprint", async () => {
  const { client } = await open(...SECURE, "--auto-tls", "--self-signed-cert-validity=2");
  const path = join(directory, "fixtures", "client", "cert.pem");
  const text = readFileSync(path, "utf8");
  const made = new X509Certificate(text);
  expect(made.subjectAltName).toBe("IP Address:127.0.0.1");
  const years = (Date.parse(made.validTo) - Date.parse(made.validFrom)) / (365 * 86_400_000);
  expect(years).toBe(2);
  expect(statSync(join(directory, "fixtures", "client", "key.pem")).mode & 0o777).toBe(0o600);
  expect(client!.server({ protocols: [], allowsCleartext: false }).requiresCertificate).toBe(false);
  expect(log.with("self-signed certificate")[0].fields["sha256-fingerprint"]).toBe(made.fingerprint256);
  await open(...SECURE, "--auto-tls");
  expect(readFileSync(path, "utf8")).toBe(text);
  await expect(open(...SECURE, "--auto-tls", "--self-signed-cert-validity=0")).rejects.toThrow("greater than 0");
});

test("members that make their own certificates take each other's without asking whose they are", async () => {
  const { peer } = await open("--listen-peer-urls=https://127.0.0.1:1", "--peer-auto-tls");
  expect(peer.client().skipsVerification).toBe(true);
  expect((await open()).peer.client().skipsVerification).toBe(false);
});

test("members that make their own certificates cannot demand others', and say so", async () => {
  const { peer } = await open("--listen-peer-urls=https://127.0.0.1:1", "--peer-auto-tls", "--peer-client-cert-auth");
  expect(peer.server({ protocols: [], allowsCleartext: false }).requiresCertificate).toBe(false);
  expect(log.with("ignoring --peer-client-cert-auth").length).toBe(1);
});

test("what has no effect on a URL in cleartext is said", async () => {
  await open("--client-cert-auth");
  expect(log.with("--client-cert-auth is enabled; ignoring client cert auth for this URL")[0].fields)
    .toEqual({ "client-url": "http://localhost:2379" });
});

test("a peer certificate has an expiry only if a peer may verify it", async () => {
  const countOf = async (args: string[], ...peerUrls: string[]) =>
    new Set(
      expiriesOf(await open(...args), configOf(...args), [{ peerUrls } as unknown as ClusterMember]).map(({ file }) =>
        file
      ),
    ).size;
  const securePeers = "--listen-peer-urls=https://127.0.0.1:1";
  const made = join(directory, "fixtures", "peer");
  expect(await countOf([securePeers, "--peer-auto-tls"], "https://b:2380")).toBe(0);
  const files = [`--peer-cert-file=${made}/cert.pem`, `--peer-key-file=${made}/key.pem`];
  expect(await countOf([securePeers, ...files])).toBe(1);
  expect(await countOf(files, "http://b:2380")).toBe(0);
  expect(await countOf(files, "https://b:2380")).toBe(1);
  expect(await countOf([...SECURE, "--auto-tls"])).toBe(1);
});

test.each([
  ["--peer-auto-tls", "must be provided for client url"],
  ["--peer-auto-tls --cert-file=none", "must both be present"],
  ["--auto-tls --peer-cert-file=none", "must both be present"],
  ["--auto-tls --peer-cert-file=a --peer-key-file=b --peer-client-cert-file=c", "ClientKeyFile"],
  ["--auto-tls --peer-auto-tls --self-signed-cert-validity=0", "selfSignedCertValidity"],
])("a check without files refuses %s", async (flags, text) => {
  expect(await securityProblem(configOf(...SECURE, ...flags.split(" ")), { readsFiles: false })).toContain(text);
});

test("a check finds the problem of each file for which a start is refused, and writes nothing", async () => {
  expect(await securityProblem(configOf(...SECURE, "--auto-tls", "--peer-auto-tls", "--peer-crl-file=ignored")))
    .toBeUndefined();
  expect(readdirSync(directory)).toEqual([]);
  const damaged = join(directory, "damaged.pem");
  writeFileSync(damaged, "-----BEGIN X509 CRL-----\n");
  expect(await securityProblem(configOf(`--peer-crl-file=${damaged}`))).toStartWith(`${damaged}: `);
  for (const flags of [["client-crl-file"], ["peer-crl-file"], ["trusted-ca-file"], ["cert-file", "key-file"]]) {
    const args = [...SECURE, "--auto-tls", ...flags.map((flag) => `--${flag}=${damaged}`)];
    const problem = await securityProblem(configOf(...args));
    expect(problem).toBeString();
    await expect(open(...args)).rejects.toThrow(problem);
  }
});
