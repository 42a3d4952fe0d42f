/** When `cert revoke` must say that a peer port still accepts the certificate. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openPeerPorts, type Revoked } from "../../src/cli/trust/revoke_peers.ts";
import type { MemberClients } from "../../src/client/messages/mod.ts";
import { silentLogger } from "../../src/io/log.ts";
import { peerAdmission } from "../../src/server/clients/peer_admission.ts";
import { type Certificate, makeCertificate, Security, type SecurityOptions } from "../../src/transport/tls/mod.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-peer-ports-"));
afterAll(() => rmSync(directory, { recursive: true }));

test("the ports share a CA only if it has the same key", async () => {
  const [one, other] = ["one", "other"].map((name) => join(directory, name));
  for (const path of [one, other]) writeFileSync(path, (await makeCertificate(["a"], 1, 0)).certificate);
  const portOf = (caFile: string): Security => {
    const files = {
      certificateFile: "",
      keyFile: "",
      clientCertificateFile: "",
      clientKeyFile: "",
      revocationFile: "",
    };
    return new Security(
      { ...files, caFile, commonNames: [], hostNames: [] } as unknown as SecurityOptions,
      silentLogger,
      "peer",
    );
  };
  const sharing = [one, other, ""].map((path) => peerAdmission("api", portOf(path), portOf(one))?.sharesCa);
  expect(sharing).toEqual([true, false, undefined]);
});

const API = { name: "api", ca: "ca" };
const withSan = (name: string): Revoked => ({
  certificate: API,
  parsed: { dnsNames: [name], addresses: [] } as unknown as Certificate,
});

test.each<[object, Revoked, boolean]>([
  [{}, { user: "api" }, true],
  [{}, {}, true],
  [{ shares_ca: false }, { user: "api" }, false],
  [{ shares_ca: false }, { certificate: API }, false],
  [{ shares_ca: false, peer_only_cas: ["ca"] }, { certificate: API }, true],
  [{ common_names: ["peer"] }, { user: "api" }, false],
  [{ common_names: ["peer"] }, { user: "peer" }, true],
  [{ common_names: ["peer"] }, { certificate: API }, false],
  [{ common_names: ["peer"] }, {}, true],
  [{ common_names: ["peer"], is_user_common_name: false }, { user: "api" }, true],
  [{ host_names: ["m.test"] }, { user: "api" }, true],
  [{ host_names: ["m.test"] }, withSan("m.test"), true],
  [{ host_names: ["m.test"] }, withSan("api.test"), false],
])("a peer port with %j and the revocation of %j: fails is %p", (port, revoked, fails) => {
  const usual = { shares_ca: true, peer_only_cas: [], common_names: [], host_names: [], is_user_common_name: true };
  const members = [{ member: "m1", peer_admission: { ...usual, ...port } }, { member: "m2", peer_admission: null }];
  expect(openPeerPorts(members as unknown as MemberClients[], revoked)).toEqual(
    fails
      ? { names: ["m1"], failure: expect.stringMatching(/--peer-crl-file.*--peer-cert-allowed-cn/) }
      : { names: [], failure: undefined },
  );
});
