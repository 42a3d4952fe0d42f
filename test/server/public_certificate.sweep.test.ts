/** A member with `--cert-file` beside `--secret-file`. OpenSSL judges its handshakes. */

import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readPage } from "../../src/connection/member_page.ts";
import type { ClientSettings } from "../../src/connection/mod.ts";
import { secretTls } from "../../src/connection/tls_settings.ts";
import { newSecret } from "../../src/transport/tls/mod.ts";
import { Authority, type IdentityOptions } from "../harness/certificates.ts";
import { freePorts } from "../harness/free_ports.ts";
import { until } from "../harness/until.ts";
import { execute } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import { builtExecutable } from "../runner/mod.ts";

const SERVING = "now serving peer/client/metrics";
const BROWSER = ["-alpn", "h2,http/1.1"];
const GRPC = ["-alpn", "h2"];
const authority = await Authority.create("public CA");
let directory: string;
let member: Process;
let port: number;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-public-"));
  member = new Process(join(directory, "member.log"));
  writeFileSync(join(directory, "secret"), newSecret(), { mode: 0o600 });
  await issue("public");
});

afterEach(async () => {
  await member.stop("SIGTERM", 10_000);
  rmSync(directory, { recursive: true });
});

/** The derived certificate has "localhost" too. */
async function issue(name: string, options: IdentityOptions = {}): Promise<void> {
  const { certificate, key } = await authority.issue(name, { names: ["*.example.com", "localhost"], ...options });
  writeFileSync(join(directory, "public.crt"), certificate);
  writeFileSync(join(directory, "public.key"), key);
}

async function launch(...flags: string[]): Promise<void> {
  const ports = await freePorts(2);
  const [client, peer] = ports.map((port) => `https://localhost:${port}`);
  [port] = ports;
  member.launch([
    ...[builtExecutable(), "--name=derived", "--secret-file=secret", "--cert-file=public.crt", "--key-file=public.key"],
    ...["--listen-client-urls", client, "--advertise-client-urls", client],
    ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, ...flags],
  ], { directory });
}

/** The common name of the server's certificate, and whether the server requested one. */
async function handshake(...flags: string[]): Promise<[string | undefined, boolean]> {
  const { stdout } = await execute("openssl", ["s_client", "-connect", `127.0.0.1:${port}`, "-msg", ...flags]);
  return [/^subject=.*CN ?= ?(\w+)/m.exec(stdout)?.[1], stdout.includes("CertificateRequest")];
}

async function asRoot(...args: string[]): Promise<string> {
  const flags = ["--secret-file=secret", `--endpoints=https://localhost:${port}`];
  return (await execute(builtExecutable(), [...args, ...flags], { directory })).stdout;
}

test.each([0, 2])("with %d front threads, each client gets its certificate, also after a renewal", async (count) => {
  await launch(`--front-threads=${count}`);
  await member.logs(SERVING);
  for (const version of ["-tls1_2", "-tls1_3"]) {
    expect(await handshake(version, "-servername", "App.example.com", ...BROWSER)).toEqual(["public", false]);
    expect(await handshake(version, "-servername", "app.example.com", ...GRPC)).toEqual(["public", false]);
    expect(await handshake(version, "-servername", "localhost", ...BROWSER)).toEqual(["public", false]);
    expect(await handshake(version, "-servername", "localhost", ...GRPC)).toEqual(["derived", true]);
    expect(await handshake(version, "-servername", "example.org", ...BROWSER)).toEqual(["derived", true]);
    expect(await handshake(version, "-noservername", ...BROWSER)).toEqual(["derived", true]);
  }
  writeFileSync(join(directory, "public.key"), "half written");
  expect(await handshake("-servername", "app.example.com")).toEqual(["public", false]);
  await issue("renewed", { names: ["example.org"] });
  expect(await handshake("-servername", "example.org")).toEqual(["renewed", false]);
  expect(member.log()).not.toContain("may refuse");
});

test("commands and the archiver work at a name that both certificates have, and report the expiry", async () => {
  await issue("public", { validUntil: new Date(Date.now() + 5 * 86_400_000) });
  const backup = `file://${directory}/backup`;
  mkdirSync(join(directory, "backup"));
  await launch("--backup-to", backup);
  await member.logs(SERVING);
  expect(await asRoot("put", "a", "1")).toBe("OK\n");
  for (const command of ["status", "doctor"]) expect(await asRoot(command)).toContain("public.crt");
  const settings = { tls: await secretTls(join(directory, "secret")) } as ClientSettings;
  expect(await readPage(settings, `https://localhost:${port}`, "/version")).toHaveProperty("text");
  const hasBackup = async () => (await execute(builtExecutable(), ["backup", "verify", "--from", backup])).code === 0;
  await until(hasBackup, () => `a backup\n${member.logTail()}`, { timeoutMs: 30_000, pollMs: 500 });
});

test.each([0, 2])("with %d front threads, only the listed names get the public certificate", async (count) => {
  const names = "--public-cert-names=App.example.com., both.example.com";
  await launch(`--front-threads=${count}`, names, "--tls-san=both.example.com");
  await member.logs(SERVING);
  expect(await handshake("-servername", "app.example.com", ...BROWSER)).toEqual(["public", false]);
  expect(await handshake("-servername", "both.example.com", ...BROWSER)).toEqual(["public", false]);
  expect(await handshake("-servername", "both.example.com", ...GRPC)).toEqual(["derived", true]);
  expect(await handshake("-servername", "db1.example.com", ...BROWSER)).toEqual(["derived", true]);
  expect(await handshake("-servername", "localhost", ...BROWSER)).toEqual(["derived", true]);
  expect(await asRoot("status")).toMatch(/^Healthy(?!.*public certificate)/s);
  await issue("renewed", { names: ["app.example.com"] });
  expect(await asRoot("status")).toContain("does not cover both.example.com");
});

test("status and doctor name the flag while the public certificate covers a name of the member", async () => {
  await launch("--tls-san=lb.example.com");
  await member.logs(SERVING);
  for (const command of ["status", "doctor"]) {
    expect(await asRoot(command)).toMatch(
      /public certificate at(?=.*localhost).*lb\.example\.com.*--public-cert-names/s,
    );
  }
  await issue("renewed", { names: ["app.example.com"] });
  expect(await asRoot("status")).toMatch(/^Healthy(?!.*public certificate)/s);
});

test("the public name is no way around --client-cert-auth", async () => {
  await launch("--client-cert-auth");
  await member.logs(SERVING);
  expect(await handshake("-servername", "app.example.com", "-ign_eof", ...BROWSER)).toEqual(["public", true]);
  await member.logs("client didn't provide a certificate");
});

test("a certificate that no client could get does not replace one that works", async () => {
  await launch();
  await member.logs(SERVING);
  await issue("renewed", { names: ["127.0.0.1"] });
  expect(await handshake("-servername", "app.example.com")).toEqual(["public", false]);
  expect(await asRoot("status")).toContain("cannot load a changed key or certificate file");
});

test("a certificate that no client could get stops the start", async () => {
  await issue("public", { names: ["127.0.0.1"] });
  await launch();
  expect((await member.end).code).toBe(1);
  expect(member.log()).toContain("--cert-file public.crt has no DNS name");
});
