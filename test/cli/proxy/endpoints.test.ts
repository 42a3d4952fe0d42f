/** Members that DNS names, as the proxies take them. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { getServers, setServers } from "node:dns/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { discoverMembers } from "../../../src/cli/proxy/endpoints.ts";
import { GATEWAY_FLAGS } from "../../../src/cli/proxy/flags.ts";
import type { StreamServer } from "../../../src/io/net.ts";
import { systemNetwork } from "../../../src/io/system/mod.ts";
import { FlagValues, parseFlags } from "../../../src/terminal/command_line/mod.ts";
import { Authority } from "../../harness/certificates.ts";
import { startDnsServer } from "../../harness/dns_server.ts";
import { RecordingLog } from "../../harness/recording_log.ts";

const DOMAIN = "cluster.test";

let directory: string;
let caFile: string;
const members: StreamServer[] = [];
const nameServers = getServers();
let dns: Awaited<ReturnType<typeof startDnsServer>>;

/** Serves TLS with a certificate for `name`; returns its port. */
async function startMember(authority: Authority, name: string): Promise<number> {
  const { certificate, key } = await authority.issue("", { names: [name] });
  const settings = { certificate, key, versionMin: "1.2", versionMax: "1.3" } as const;
  const server = await systemNetwork.listen(
    { host: "127.0.0.1", port: 0 },
    {
      onStream: (stream) => stream.listen({ onData() {}, onEnd() {}, onDrain() {}, onClose() {} }),
      onStreamClosed() {},
    },
    {
      allowsCleartext: false,
      requiresCertificate: false,
      protocols: [],
      settings: () => settings,
      admit() {},
      refused() {},
    },
  );
  members.push(server);
  return Number(server.address.split(":")[1]);
}

let ports: number[];
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-endpoints-"));
  caFile = join(directory, "ca.pem");
  const authority = await Authority.create("members");
  writeFileSync(caFile, authority.certificate);
  ports = await Promise.all([DOMAIN, "elsewhere.test"].map((name) => startMember(authority, name)));
  dns = await startDnsServer({
    [`_etcd-client-ssl._tcp.${DOMAIN}`]: [...ports, 1].map((port) => ({ host: "localhost", port })),
    [`_etcd-client._tcp.${DOMAIN}`]: [{ host: "localhost", port: 2379 }],
  });
  setServers([dns.address]);
});
afterAll(() => {
  setServers(nameServers);
  dns.stop();
  for (const member of members) member.close();
  rmSync(directory, { recursive: true });
});

function discoverWith(args: string[], log = new RecordingLog()) {
  const flags = new FlagValues(GATEWAY_FLAGS);
  parseFlags([`--discovery-srv=${DOMAIN}`, `--trusted-ca-file=${caFile}`, ...args], flags);
  return discoverMembers(flags, "trusted-ca-file", log);
}

test("of the members that DNS names, those are called whose certificate is for the domain", async () => {
  const log = new RecordingLog();
  expect((await discoverWith([], log)).map(({ scheme, port }) => [scheme, port])).toEqual([["https", ports[0]]]);
  const [{ fields }] = log.with("failed to validate discovered endpoints");
  expect(fields.error).toContain('"http://localhost:2379" is insecure');
  expect(fields.error).toContain(`"https://localhost:${ports[1]}" failed to dial`);
  expect(fields.error).toContain('"https://localhost:1" failed to dial');
});

test("all of them are called where the operator accepts that", async () => {
  expect(await discoverWith(["--insecure-discovery"])).toHaveLength(4);
  expect(await discoverWith(["--insecure-discovery", "--discovery-srv="])).toEqual([]);
  await expect(discoverWith(["--insecure-discovery", "--discovery-srv-name=blue"])).rejects.toThrow(
    "dns lookup errors",
  );
});
