/** The gRPC proxy as its flags ask for it, in front of a real member. */

import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FlagValues, readFlagValue } from "../../../src/terminal/command_line/mod.ts";
import type { ProcessLogger } from "../../../src/observability/log/mod.ts";
import { GRPC_PROXY_FLAGS } from "../../../src/cli/proxy/flags.ts";
import { type RunningGrpcProxy, startGrpcProxy } from "../../../src/cli/proxy/grpc_proxy.ts";
import type { Client } from "../../../src/client/mod.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { ask, RawConnection, startServer, type TestServer } from "../../http/support.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { until } from "../../harness/until.ts";

let directory: string;
let member: TestServer;
let authority: Authority;
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-proxy-"));
  member = await startServer();
  authority = await Authority.create("proxies");
  writeFileSync(file("ca.pem"), authority.certificate);
});
afterAll(async () => {
  await member.stop();
  rmSync(directory, { recursive: true });
});

const logs: RecordingLog[] = [];
const running: (RunningGrpcProxy | Client)[] = [];
afterEach(async () => {
  for (const each of running.splice(0).reverse()) "stop" in each ? await each.stop() : each.close();
});

function file(name: string): string {
  return join(directory, name);
}

async function identity(name: string, commonName: string): Promise<Identity> {
  const made = await authority.issue(commonName, { names: ["127.0.0.1"] });
  writeFileSync(file(`${name}.pem`), made.certificate);
  writeFileSync(file(`${name}.key`), made.key);
  return made;
}

async function start(...args: string[]): Promise<RunningGrpcProxy> {
  const flags = new FlagValues(GRPC_PROXY_FLAGS);
  const defaults = ["--listen-addr=127.0.0.1:0"];
  if (!args.some((arg) => arg.startsWith("--endpoints="))) defaults.push(`--endpoints=127.0.0.1:${member.port}`);
  for (const arg of [...defaults, ...args]) {
    const [, name, value = "true"] = /^--([^=]+)(?:=(.*))?$/.exec(arg)!;
    const flag = flags.find(name)!;
    flags.set(flag, readFlagValue(flag, value));
  }
  const log = new RecordingLog();
  logs.push(log);
  const proxy = await startGrpcProxy(flags, log as unknown as ProcessLogger);
  running.push(proxy);
  return proxy;
}

test("it speaks TLS to its clients and to the members, and both show who they are", async () => {
  await identity("server", "server");
  const client = await identity("client", "");
  const secure = await start(
    ...[`--cert-file=${file("server.pem")}`, `--key-file=${file("server.key")}`, `--trusted-ca-file=${file("ca.pem")}`],
  );
  const plain = await start(
    `--endpoints=${secure.addresses[0]}`,
    `--cacert=${file("ca.pem")}`,
    ...[`--cert=${file("client.pem")}`, `--key=${file("client.key")}`],
  );
  const etcd = connect(`http://${plain.addresses[0]}`);
  running.push(etcd);
  await etcd.put("tls", "both ways");
  expect((await etcd.get("tls"))?.text()).toBe("both ways");

  expect((await ask(`http://${plain.addresses[0]}`, "/metrics")).status).toBe(200);

  const shown = connect(`https://${secure.addresses[0]}`, {
    tls: { ca: authority.certificate, cert: client.certificate, key: client.key },
  });
  running.push(shown);
  expect((await shown.get("tls"))?.text()).toBe("both ways");
  const hidden = connect(`https://${secure.addresses[0]}`, {
    tls: { ca: authority.certificate },
    connectTimeoutMs: 100,
  });
  running.push(hidden);
  await expect(hidden.get("tls")).rejects.toThrow();
});

test("a certificate that members would take for a user's is refused", async () => {
  await identity("named", "root");
  await expect(start(`--cert=${file("named.pem")}`, `--key=${file("named.key")}`)).rejects.toThrow(
    `cert has non empty Common Name (root): ${file("named.pem")}`,
  );
  await expect(start(`--cert=${file("named.pem")}`)).rejects.toThrow("KeyFile and CertFile must both be present");
  await expect(start(`--trusted-ca-file=${file("ca.pem")}`)).rejects.toThrow("KeyFile and CertFile are not presented");
});

test("with --auto-tls it makes a certificate for itself", async () => {
  const proxy = await start("--auto-tls", `--data-dir=${directory}`);
  const etcd = connect(`https://${proxy.addresses[0]}`, { tls: { skipsVerification: true } });
  running.push(etcd);
  await etcd.put("auto", "tls");
  expect((await etcd.get("auto"))?.text()).toBe("tls");
});

test("health and metrics tell of the cluster, and of the proxy itself, at both addresses", async () => {
  const proxy = await start("--metrics-addr=http://127.0.0.1:0");
  expect(proxy.addresses).toHaveLength(2);
  for (const address of proxy.addresses) {
    const page = async (path: string) => (await ask(`http://${address}`, path)).body;
    expect(await page("/health")).toBe('{"health":"true","reason":""}');
    expect(await page("/proxy/health")).toBe('{"health":"true","reason":""}');
    expect(await page("/metrics")).toBe("keelson_test 1\n");
    expect(await page("/proxy/metrics")).toContain("\netcd_grpc_proxy_watchers_coalescing_total 0\n");
  }
  const away = await start("--endpoints=127.0.0.1:1");
  const answer = await ask(`http://${away.addresses[0]}`, "/health");
  expect([answer.status, JSON.parse(answer.body).health]).toEqual([503, "false"]);
  expect((await ask(`http://${away.addresses[0]}`, "/readyz")).status).toBe(503);
  expect((await ask(`http://${away.addresses[0]}`, "/metrics")).status).toBe(500);
});

test("it follows the cluster's member list", async () => {
  // Proxies look like clusters of one member: that which they advertise.
  const [port] = await freePorts(1);
  const own = `http://127.0.0.1:${port}`;
  await start(`--listen-addr=127.0.0.1:${port}`, `--advertise-client-url=${own}`);
  const first = await start(`--advertise-client-url=${own}`);
  const second = await start(`--endpoints=${first.addresses[0]}`, "--endpoints-auto-sync-interval=20ms");
  const etcd = connect(`http://${second.addresses[0]}`);
  running.push(etcd);
  await etcd.put("followed", "1");
  const changed = () => logs.some((log) => log.with("the cluster's endpoints have changed").length > 0);
  await until(changed);
  await first.stop();
  expect((await etcd.get("followed"))?.text()).toBe("1");
});

test("a proxy that would call itself does not start", async () => {
  for (const listenAt of ["127.0.0.1:23791", "0.0.0.0:23791", ":23791"]) {
    await expect(start(`--listen-addr=${listenAt}`, "--endpoints=http://localhost:23791")).rejects.toThrow(
      `should not resolve to the gateway listen addr (${listenAt})`,
    );
  }
});

test("it has the flags that its refusals name", async () => {
  const origin = "https://app.example";
  const proxy = await start(`--cors=${origin}`, "--max-connections=1", "--max-buffered-bytes=16777216");
  const url = `http://${proxy.addresses[0]}`;
  const held = new RawConnection(Number(new URL(url).port));
  held.send(
    `POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nOrigin: ${origin}\r\nContent-Length: 14\r\n\r\n{"key":"YQ=="}`,
  );
  expect(await held.until((text) => text.includes("\r\n\r\n"))).toStartWith("HTTP/1.1 200");
  expect((await ask(url, "/v3/kv/range", { method: "POST" })).body).toContain("--max-connections");
  held.socket.destroy();
});
