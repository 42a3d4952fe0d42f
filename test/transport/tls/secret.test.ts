import { afterAll, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  DerivedCa,
  exposureOf,
  newSecret,
  SecretCredentials,
  type Secrets,
  TrustAnchors,
  watchSecrets,
} from "../../../src/transport/tls/mod.ts";
import { certificatesIn } from "../../../src/transport/tls/pem_files.ts";
import { readSecrets } from "../../../src/transport/tls/secret.ts";
import type { Credentials, SecretRole } from "../../../src/transport/tls/secret_credentials.ts";
import { RecordingLog } from "../../harness/recording_log.ts";

const HOUR_MS = 3_600_000;
const [A, B] = [newSecret(), newSecret()];
const directory = mkdtempSync(join(tmpdir(), "keelson-secret-"));
afterAll(() => rmSync(directory, { recursive: true }));

const read = (text: string) => readSecrets(Buffer.from(text));
let fileCount = 0;

async function open(role: SecretRole, text: string, hosts: string[] = []) {
  const file = join(directory, `secret-${fileCount++}`);
  writeFileSync(file, text);
  const log = new RecordingLog();
  const credentials = await SecretCredentials.open({ file, commonName: "m1", hosts }, role, log);
  credentials.close();
  return { credentials, file, log };
}

function verify(trusting: Credentials, shown: Credentials, usage: "server" | "client", nowMs = Date.now()): void {
  const certificates = certificatesIn(shown.pair.certificate);
  new TrustAnchors(trusting.bundle).verify({ certificates, usage, isTrustedByRuntime: false }, nowMs);
}

test("the derivation is frozen: issued certificates depend on it", async () => {
  // The names were computed with Python's hmac and openssl, by the derivation in derived_ca.ts.
  const [secret] = read("keelson1-000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f-6c86c6aa");
  expect((await DerivedCa.of(secret, "client")).name).toBe("Keelson client CA 5b748b71bfab");
  expect((await DerivedCa.of(secret, "peer")).name).toBe("Keelson peer CA fc57d1a9aad0");
});

test("line ends, byte order marks, spaces, comments and repeats do not change the secrets", () => {
  const expected = read(`${A}\n${B}\n`);
  expect(expected.length).toBe(2);
  for (const text of [`\ufeff${A}\r\n${B}\r\n`, ` \t${A}  \n\n${B}`, `# new\n${A} # signs\n${B}\n${A}`, A + B]) {
    expect(read(text)).toEqual(expected);
  }
  expect(readSecrets(Buffer.from(`\ufeff${A}\r\n${B}\r\n`, "utf16le"))).toEqual(expected);
});

test.each([
  ["nothing", " \n", "holds no secret"],
  ["a password", "correct-horse-battery-staple", "line 1 is not a generated secret"],
  ["bare hex digits", "ab".repeat(32), "line 1 is not a generated secret"],
  ["a truncated secret", `${A}\n${B.slice(0, -1)}`, "line 2 is incomplete or mistyped"],
  ["a typed secret", `keelson1-${"0".repeat(64)}-00000000`, "line 1 is incomplete or mistyped"],
  ["too many secrets", Array.from({ length: 9 }, newSecret).join("\n"), "more than 8"],
])("a file with %s is refused", (_, text, message) => {
  expect(() => read(text)).toThrow(message);
});

test("a secret in the place of the path is refused without being repeated", () => {
  expect(() => watchSecrets(A, () => {})).toThrow(/^--secret-file takes the path of a file, not the secret itself$/);
});

test("only a file that every user can read draws a warning", async () => {
  const { file } = await open("caller", A);
  chmodSync(file, 0o640);
  expect(exposureOf(file)).toBeUndefined();
  chmodSync(file, 0o644);
  expect(exposureOf(file)).toContain("chmod 600");
});

test("a certificate is good for its own port and role only", async () => {
  const [peer, server, caller, foreign] = (await Promise.all([
    open("peer", A),
    open("client", A),
    open("caller", A),
    open("peer", B),
  ])).map(({ credentials }) => credentials.current);
  verify(peer, peer, "client");
  verify(peer, peer, "server");
  verify(server, caller, "client");
  verify(caller, server, "server");
  expect(() => verify(peer, caller, "client")).toThrow("unknown authority");
  expect(() => verify(peer, server, "server")).toThrow("unknown authority");
  expect(() => verify(server, peer, "client")).toThrow("unknown authority");
  expect(() => verify(peer, foreign, "client")).toThrow("unknown authority");
  expect(() => verify(caller, caller, "server")).toThrow("incompatible key usage");
  expect(() => verify(server, server, "client")).toThrow("incompatible key usage");
});

test("names are written as certificates take them, and a wildcard address stands for the machine's", async () => {
  const { credentials } = await open("client", A, [
    "DB1.example.",
    "*.etcd.svc",
    "bücher.example",
    "fe80::1%eth0",
    "0.0.0.0",
  ]);
  const { dnsNames, addresses } = credentials.current.pair.own;
  expect(dnsNames.slice(0, 3)).toEqual(["db1.example", "*.etcd.svc", "xn--bcher-kva.example"]);
  expect(addresses).toContain("fe80::1");
  expect(addresses).toContain("127.0.0.1");
  expect(addresses).not.toContain("0.0.0.0");
});

test("a certificate is renewed long before it ends, and when the clock is set back; clocks may be minutes apart", async () => {
  const { credentials } = await open("peer", A);
  const [first, nowMs] = [credentials.current, Date.now()];
  for (const minutes of [-50, 50]) verify(first, first, "client", nowMs + minutes * 60_000);
  await credentials.refresh(nowMs + 7 * HOUR_MS);
  expect(credentials.current).toBe(first);
  await credentials.refresh(nowMs + 9 * HOUR_MS);
  expect(() => verify(first, first, "client", nowMs + 25 * HOUR_MS)).toThrow("has expired");
  verify(first, credentials.current, "client", nowMs + 25 * HOUR_MS);
  await credentials.refresh(nowMs);
  verify(first, credentials.current, "client", nowMs);
});

test("the first secret signs, all are trusted, and a broken file changes nothing", async () => {
  const { credentials, file, log } = await open("peer", A);
  const old = credentials.current;
  const change = async (text: string): Promise<Credentials> => {
    writeFileSync(file, text);
    await credentials.refresh(Date.now());
    return credentials.current;
  };
  const both = await change(`${B}\n${A}\n`);
  verify(both, old, "client");
  expect(new X509Certificate(both.pair.certificate).issuer).toBe(`CN=${both.caNames[0]}`);
  expect(() => verify(old, both, "client")).toThrow("unknown authority");
  expect(await change(B.slice(0, 50))).toBe(both);
  const last = await change(B);
  expect(() => verify(last, old, "client")).toThrow("unknown authority");
  expect(log.lines.map(({ level }) => level)).toEqual(["info", "warn", "info"]);
  expect(Bun.inspect(log.lines.map(({ fields }) => String(fields.error)))).not.toContain(B.slice(9, 40));
});

test("a file without a secret in use is ignored and reported until it is put right, but a restart accepts it", async () => {
  const { credentials, file, log } = await open("peer", A);
  const { caNames } = credentials.current;
  const change = async (text: string | undefined, nowMs = Date.now()) => {
    if (text === undefined) rmSync(file);
    else writeFileSync(file, text);
    for (let i = 0; i < 2; i++) await credentials.refresh(nowMs);
    expect(credentials.current.caNames).toEqual(caNames);
    return credentials.condition?.code;
  };
  for (const text of ["", B.slice(0, 40), undefined]) expect(await change(text)).toBe("SECRET_FILE_FAILING");
  expect(await change(B)).toBe("SECRET_FILE_UNRELATED");
  expect(log.with("none of the secrets in use")).toHaveLength(1);
  // The ignored secret is no link to a further one, and a renewal does not adopt it.
  const before = credentials.current;
  expect(await change(`${B}\n${newSecret()}`, Date.now() + 9 * HOUR_MS)).toBe("SECRET_FILE_UNRELATED");
  expect(credentials.current).not.toBe(before);
  const restarted = await SecretCredentials.open({ file, commonName: "m1", hosts: [] }, "peer", log);
  restarted.close();
  expect([restarted.condition, restarted.current.caNames.length]).toEqual([undefined, 2]);
  expect(await change(A)).toBeUndefined();
});

test("a member that opens its ports again keeps the secrets in use, and so do its front threads", async () => {
  const identity = { file: join(directory, "reopened"), commonName: "m1", hosts: [] };
  const openWith = async (text: string, own: typeof identity & { inUse?: Secrets } = identity) => {
    writeFileSync(identity.file, text);
    const credentials = await SecretCredentials.open(own, "peer", new RecordingLog());
    credentials.close();
    await credentials.refresh(Date.now());
    return [credentials.current.secrets, credentials.condition?.code];
  };
  await openWith(A);
  expect(await openWith(B)).toEqual([read(A), "SECRET_FILE_UNRELATED"]);
  expect(await openWith("")).toEqual([read(A), "SECRET_FILE_FAILING"]);
  expect(await openWith(B, { ...identity, inUse: read(A) })).toEqual([read(A), "SECRET_FILE_UNRELATED"]);
  expect(await openWith(`${B}\n${A}`)).toEqual([read(`${B}\n${A}`), undefined]);
});

test("a running client takes an unrelated secret only once a server has it", async () => {
  const { credentials, file } = await open("caller", A);
  writeFileSync(file, B);
  await credentials.refresh(Date.now());
  for (const secret of [A, B]) {
    const server = (await open("client", secret)).credentials.current;
    await credentials.followServer((bundle) => verify({ ...server, bundle }, server, "server"));
    await credentials.refresh(Date.now());
    verify(server, credentials.current, "client");
  }
});

test("a member refuses a secret that it could read only once", async () => {
  const identity = { file: "/dev/null", commonName: "m1", hosts: [] };
  await expect(SecretCredentials.open(identity, "peer", new RecordingLog())).rejects.toThrow("must be a regular file");
});
