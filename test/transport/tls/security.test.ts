import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, unlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { getCACertificates } from "node:tls";
import { type StreamSecurity, TlsError } from "../../../src/io/net.ts";
import { refusalText } from "../../../src/io/net_error_text.ts";
import {
  openSslCiphers,
  type RefusedHandshake,
  Security,
  type SecurityOptions,
  warnOfUnsupportedSuites,
  watchClientFiles,
} from "../../../src/transport/tls/mod.ts";
import { Authority, derOf, type Identity } from "../../harness/certificates.ts";
import { RecordingLog } from "../../harness/recording_log.ts";

const authority = await Authority.create("an authority");
const server = await authority.issue("server", { names: ["localhost"] });
const alice = await authority.issue("alice", { names: ["alice.example"] });

let directory: string;
let log: RecordingLog;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "keelson-tls-"));
  log = new RecordingLog();
  write("server", server);
  writeFileSync(path("ca.crt"), authority.certificate);
});
afterEach(() => rmSync(directory, { recursive: true }));

function path(name: string): string {
  return join(directory, name);
}

function write(name: string, { certificate, key }: Identity): void {
  writeFileSync(path(`${name}.crt`), certificate);
  writeFileSync(path(`${name}.key`), key);
}

function open(options: Partial<SecurityOptions> = {}, onRefused?: (refused: RefusedHandshake) => void): Security {
  return new Security(
    {
      certificateFile: path("server.crt"),
      keyFile: path("server.key"),
      clientCertificateFile: "",
      clientKeyFile: "",
      caFile: "",
      requiresCertificate: false,
      revocationFile: "",
      commonNames: [],
      hostNames: [],
      checksAddresses: false,
      isSelfSigned: false,
      versionMin: "1.2",
      versionMax: "1.3",
      ciphers: undefined,
      ...options,
    },
    log,
    "client",
    onRefused,
  );
}

const PORT = { protocols: ["h2"], allowsCleartext: false };

/** What a handshake with this certificate establishes. */
function shown(...identities: Identity[]): StreamSecurity {
  return { protocol: "h2", serverName: "", certificates: identities.map(derOf) };
}

async function verdictOn(security: Security, identity: Identity, address = "127.0.0.1:1"): Promise<string> {
  try {
    await security.server(PORT).admit(shown(identity), address);
    return "admitted";
  } catch (error) {
    return (error as Error).message;
  }
}

describe("who must show a certificate", () => {
  test("nobody, unless it is asked for or an authority is named", () => {
    const requires = (options: Partial<SecurityOptions>) => open(options).server(PORT).requiresCertificate;
    expect(requires({})).toBe(false);
    expect(requires({ requiresCertificate: true })).toBe(true);
    expect(requires({ caFile: path("ca.crt") })).toBe(true);
  });
});

test("without an authority in a file, those of this machine vouch for the others, in both directions", () => {
  const ofSystem = getCACertificates("system").join("\n");
  const listening = () => open({ requiresCertificate: true }).server(PORT).settings().caBundle;
  const calling = () => open().client().settings().caBundle;
  for (const authorities of [listening, calling]) {
    if (ofSystem === "") expect(authorities).toThrow("this machine has no trusted CAs");
    else expect(authorities()).toBe(ofSystem);
  }
  expect(open().server(PORT).settings().caBundle).toBeUndefined();
});

describe("who is let in with a good certificate", () => {
  test("everybody, unless names are given", async () => {
    expect(await verdictOn(open(), alice)).toBe("admitted");
    const refused = "client certificate authentication failed";
    expect(await verdictOn(open({ commonNames: ["bob", "alice"] }), alice)).toBe("admitted");
    expect(await verdictOn(open({ commonNames: ["bob"] }), alice)).toBe(refused);
    expect(await verdictOn(open({ hostNames: ["alice.example"] }), alice)).toBe("admitted");
    expect(await verdictOn(open({ hostNames: ["alice"] }), alice)).toBe(refused);
    expect(() => open({ commonNames: ["a", "b"], hostNames: ["c"] })).toThrow(
      'AllowedCNs and AllowedHostnames are mutually exclusive (cns=["a" "b"], hostnames=["c"])',
    );
  });

  test("nobody whose certificate, or whose authority's, was revoked since", async () => {
    writeFileSync(path("crl"), await authority.revoke());
    const security = open({ revocationFile: path("crl") });
    expect(await verdictOn(security, alice)).toBe("admitted");
    writeFileSync(path("crl"), await authority.revoke(alice));
    expect(await verdictOn(security, alice)).toBe(`transport: certificate serial ${alice.serialNumber} revoked`);
    expect(() => security.server(PORT).admit(shown(server, alice), "@")).toThrow("revoked");
    expect(await verdictOn(security, server)).toBe("admitted");
  });

  test("a member calls from an address that its certificate names, if it names any", async () => {
    const security = open({ checksAddresses: true });
    const member = await authority.issue("", { names: ["127.0.0.1"] });
    expect(await verdictOn(security, member)).toBe("admitted");
    expect(await verdictOn(security, member, "[::1]:2380")).toMatch(
      /^x509: certificate is valid for 127.0.0.1, not ::1/,
    );
    expect(await verdictOn(security, await authority.issue("nameless"), "10.0.0.9:1")).toBe("admitted");
    expect(await verdictOn(security, await authority.issue("", { names: ["localhost"] }))).toBe("admitted");
    expect(await verdictOn(security, await authority.issue("", { names: ["other.invalid"] })))
      .toMatch(/^tls: "127.0.0.1" does not match any of DNSNames \["other.invalid"\]/);
    expect(await verdictOn(security, member, "@")).toBe("admitted");
  });
});

describe("files that change", () => {
  test("count from the next connection on; the same settings mean that nothing has changed", async () => {
    const tls = open({ caFile: path("ca.crt") }).server(PORT);
    const before = tls.settings();
    expect(tls.settings()).toBe(before);
    const renewed = await authority.issue("server", { names: ["localhost"] });
    write("server", renewed);
    expect(tls.settings()).toMatchObject({ certificate: renewed.certificate, key: renewed.key });
    const other = await Authority.create("another authority");
    writeFileSync(path("ca.crt"), authority.certificate + other.certificate);
    expect(tls.settings().caBundle).toBe(authority.certificate + other.certificate);
  });

  test("a certificate without its key, garbage and missing files leave the old ones in force, and are told of once", async () => {
    writeFileSync(path("crl"), await authority.revoke(alice));
    const security = open({ caFile: path("ca.crt"), revocationFile: path("crl") });
    const tls = security.server(PORT);
    const before = tls.settings();
    const renewed = await authority.issue("server");
    writeFileSync(path("server.crt"), renewed.certificate);
    writeFileSync(path("ca.crt"), "garbage");
    unlinkSync(path("crl"));
    for (let i = 0; i < 3; i++) {
      expect(tls.settings()).toBe(before);
      expect(await verdictOn(security, alice)).toContain("revoked");
    }
    expect(log.lines.length).toBe(3);
    writeFileSync(path("server.key"), renewed.key);
    expect(tls.settings().certificate).toBe(renewed.certificate);
  });

  test("what stands behind a certificate is looked at, too: the runtime would refuse it with every client", () => {
    const tls = open().server(PORT);
    const before = tls.settings();
    const garbage = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    writeFileSync(path("server.crt"), server.certificate + garbage);
    expect(tls.settings()).toBe(before);
    expect(log.lines.length).toBe(1);
    expect(() => open()).toThrow(`a certificate in ${path("server.crt")} cannot be used`);
  });

  test("at the start a file that cannot be used is an error that names it, and no key is ever shown", () => {
    writeFileSync(path("server.key"), alice.key);
    expect(() => open()).toThrow(`tls: private key does not match public key (${path("server.key")}`);
    writeFileSync(path("server.key"), alice.key.replace("M", "!"));
    expect(() => open()).toThrow(`tls: failed to parse private key (${path("server.key")})`);
    expect(() => open({ certificateFile: path("missing") })).toThrow(path("missing"));
    expect(() => open({ keyFile: "" })).toThrow("KeyFile and CertFile must both be present");
    write("server", server);
    expect(() => open({ caFile: path("server.key") })).toThrow("no CA certificate");
    writeFileSync(path("cut.crt"), server.certificate.split("\n").toSpliced(2, 2).join("\n"));
    expect(() => open({ caFile: path("cut.crt") })).toThrow(`a certificate in ${path("cut.crt")} is damaged`);
    expect(() => open({ clientKeyFile: "x" })).toThrow("ClientKeyFile and ClientCertFile must both be present");
  });

  test("a client trusts the intact CAs of a bundle, and refuses a bundle without any", () => {
    const filesOf = (bundle: string) => {
      writeFileSync(path("bundle"), bundle);
      return watchClientFiles({ certificateFile: "", keyFile: "", caFile: path("bundle") }, log);
    };
    // These lengths give every remainder of base64's groups of four.
    const cuts = [200, 201, 202, 203].map((length) => `${alice.certificate.slice(0, length)}\n`);
    for (const damaged of [cuts[0], ...cuts.map((cut) => `${cut}-----END CERTIFICATE-----\n`)]) {
      for (const bundle of [`${damaged}${authority.certificate}`, `${authority.certificate}\n${damaged}`]) {
        const files = filesOf(bundle);
        expect(files.ca?.trim()).toBe(authority.certificate.trim());
        files.verify([derOf(server)], "localhost");
      }
      expect(() => filesOf(damaged)).toThrow(`no CA certificate in ${path("bundle")}`);
    }
    const { certificate } = authority;
    for (
      const layout of [certificate.replace(/^/gm, "  "), certificate.replaceAll("\n", " "), `\ufeff${certificate}`]
    ) {
      expect(filesOf(layout).ca?.trim()).toBe(certificate.trim());
    }
  });

  /** etcdctl accepts each of these layouts, for a CA, a certificate and a key. */
  const cut = `${server.certificate.slice(0, 200)}\n`;
  const LAYOUTS: [string, (text: string) => string][] = [
    ["a PEM header", (text) => text.replace("-----\n", "-----\nComment: by hand\n\n")],
    ["CRLF", (text) => text.replaceAll("\n", "\r\n")],
    ["a NUL before it", (text) => `\0\n${text}`],
    ["a cut block before it", (text) => `${cut}${text}`],
    ["a cut block after it", (text) => `${text}\n${cut}`],
    ["a damaged block after it", (text) => `${text}\n${cut}!\n-----END CERTIFICATE-----\n`],
  ];

  function expectToRead(ca: string, certificate: string, key: string): void {
    for (const [name, text] of Object.entries({ ca, certificate, key })) writeFileSync(path(name), text);
    const paths = { caFile: path("ca"), certificateFile: path("certificate"), keyFile: path("key") };
    const files = watchClientFiles(paths, log);
    expect([files.ca?.trim(), files.cert?.trim()]).toEqual([authority.certificate.trim(), alice.certificate.trim()]);
    expect(new X509Certificate(alice.certificate).checkPrivateKey(createPrivateKey(files.key!))).toBe(true);
    expect(open({ ...paths, isLenient: true }).commonName).toBe("alice");
  }

  test.each(LAYOUTS)("a client reads files with %s", (_, layout) => {
    expectToRead(layout(authority.certificate), layout(alice.certificate), layout(alice.key));
  });

  test("a client relies neither on the label of a CA nor on that of a key", () => {
    const sec1 = createPrivateKey(alice.key).export({ format: "pem", type: "sec1" }).toString();
    const ca = authority.certificate.replaceAll("CERTIFICATE", "X509 CERTIFICATE");
    expectToRead(ca, alice.certificate, sec1.replaceAll("EC PRIVATE", "PRIVATE"));
    expectToRead(ca, alice.certificate, alice.key.replaceAll("PRIVATE KEY", "RSA PRIVATE KEY"));
  });

  test("a client does not trust a CA to which OpenSSL has appended settings of trust", () => {
    const body = Uint8Array.of(...derOf(server), 0x30, 0).toBase64();
    writeFileSync(path("ca"), `-----BEGIN TRUSTED CERTIFICATE-----\n${body}\n-----END TRUSTED CERTIFICATE-----\n`);
    expect(() => watchClientFiles({ certificateFile: "", keyFile: "", caFile: path("ca") }, log)).toThrow("no CA");
  });
});

describe("the expiries", () => {
  const soon = new Date(Math.floor(Date.now() / 1000) * 1000 + 5 * 86_400_000);
  const endsOf = (security: Security) => new Map(security.expiries().map((one) => [one.file, one.notAfterMs]));

  test("cover all three files", async () => {
    write("client", await authority.issue("client", { validUntil: soon }));
    const files = { clientCertificateFile: path("client.crt"), clientKeyFile: path("client.key") };
    const ends = endsOf(open({ ...files, caFile: path("ca.crt") }));
    expect([...ends.keys()]).toEqual([path("server.crt"), path("client.crt"), path("ca.crt")]);
    expect(ends.get(path("client.crt"))).toBe(soon.getTime());
  });

  test("count an intermediate CA that ends before its leaf", async () => {
    write("server", await (await authority.subordinate("lower", { validUntil: soon })).issue("server"));
    expect(endsOf(open()).get(path("server.crt"))).toBe(soon.getTime());
  });

  test("ignore a replaced intermediate, and a cross-signed copy of the root", async () => {
    const other = await Authority.create("another root");
    const stale = await Promise.all(
      ["lower", "an authority"].map((one) => other.subordinate(one, { validUntil: soon })),
    );
    const leaf = await (await authority.subordinate("lower")).issue("server");
    write("server", { ...leaf, certificate: leaf.certificate + stale.map((one) => one.certificate).join("") });
    expect(endsOf(open()).get(path("server.crt"))).toBeGreaterThan(soon.getTime());
  });
});

test("the server log names a client whose certificate expires soon, once", async () => {
  const dates = { validFrom: new Date(Date.now() - 300 * 86_400_000), validUntil: new Date(Date.now() + 86_400_000) };
  const job = await authority.issue("job", dates);
  const tls = open().server(PORT);
  for (let run = 0; run < 2; run++) {
    await tls.admit(shown(job), "127.0.0.1:1");
    tls.closed!("127.0.0.1:1");
  }
  expect(log.with("a client's certificate expires soon").map(({ fields }) => fields.name)).toEqual(["job"]);
});

test("a changed file that cannot be loaded is a condition until it is restored", () => {
  const file = path("changing.crt");
  writeFileSync(file, authority.certificate);
  const security = open({ caFile: file });
  writeFileSync(file, "half saved");
  expect(security.fileConditions).toMatchObject([{ code: "KEY_FILE_FAILING", facts: { files: [file] } }]);
  writeFileSync(file, authority.certificate);
  expect(security.fileConditions).toEqual([]);
});

test("a CA bundle that ends within a later certificate does not replace the whole one", async () => {
  const file = path("cut.crt");
  const whole = authority.certificate + (await Authority.create("another root")).certificate;
  writeFileSync(file, whole);
  const security = open({ caFile: file });
  for (const missingSize of [3, 30, 300]) {
    writeFileSync(file, whole.slice(0, -missingSize));
    expect(security.server(PORT).settings().caBundle).toBe(whole);
    expect(security.fileConditions).toMatchObject([{ code: "KEY_FILE_FAILING", facts: { files: [file] } }]);
  }
  expect(() => open({ caFile: file })).toThrow(`${file} ends within a certificate`);
});

test("a certificate may be followed by a block of another kind, such as its signing request", () => {
  const request = "-----BEGIN CERTIFICATE REQUEST-----\nAAAA\n-----END CERTIFICATE REQUEST-----\n";
  write("server", { ...server, certificate: server.certificate + request + server.key });
  expect(open().commonName).toBe("server");
});

test("cipher suites go by Go's names", () => {
  expect(openSslCiphers(["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305"]))
    .toBe("ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-CHACHA20-POLY1305");
  expect(openSslCiphers(["TLS_AES_128_GCM_SHA256"])).toBe("");
  expect(() => openSslCiphers(["AES"])).toThrow('unexpected TLS cipher suite "AES"');
  expect(() => openSslCiphers(["TLS_RSA_WITH_RC4_128_SHA"])).toThrow("is insecure and not offered");
});

test("an unsupported cipher suite beside a good one draws a warning", () => {
  const names = ["TLS_RSA_WITH_RC4_128_SHA", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"];
  expect(openSslCiphers(names)).toBe("ECDHE-RSA-AES128-GCM-SHA256");
  warnOfUnsupportedSuites(names, log);
  expect(log.lines).toMatchObject([{ level: "warn", fields: { "cipher-suites": [names[0]] } }]);
});

describe("at the start, a member checks its own certificate", () => {
  const errors = (security: Security, hosts: string[] = []): unknown[] => {
    security.checkOwnCertificates(hosts);
    return log.lines.filter(({ level }) => level === "warn").map(({ fields }) => fields?.error);
  };

  test("a good one draws no warning", () => {
    expect(errors(open({ caFile: path("ca.crt") }), ["localhost"])).toEqual([]);
  });

  test("against its advertised hosts and its CAs", async () => {
    writeFileSync(path("ca.crt"), (await Authority.create("another")).certificate);
    expect(errors(open({ caFile: path("ca.crt") }), ["etcd.example", "10.0.0.1"])).toEqual([
      "x509: certificate is valid for localhost, not etcd.example",
      "x509: cannot validate certificate for 10.0.0.1 because it doesn't contain any IP SANs",
      "tls: failed to verify certificate: x509: certificate signed by unknown authority",
    ]);
  });

  test("a peer certificate needs clientAuth too", async () => {
    write("server", await authority.issue("server", { usages: ["server"] }));
    const client = open({ caFile: path("ca.crt") });
    expect(errors(client)).toEqual([]);
    expect(errors(new Security(client.options, log, "peer"))).toEqual([
      expect.stringContaining('incompatible key usage ("server" lacks clientAuth)'),
    ]);
  });
});

test("whose handshake was refused is told, but not of connections that only close", () => {
  const told: RefusedHandshake[] = [];
  const { refused } = open({}, (refusal) => void told.push(refusal)).server(PORT);
  refused!("10.0.0.9:1", "", new TlsError("ECONNRESET", "closed"));
  refused!("10.0.0.9:2", "", new TlsError("CERT_HAS_EXPIRED", "expired", { certificate: derOf(alice) }));
  refused!("10.0.0.9:3", "", new TlsError("HTTP_REQUEST", "http request"));
  expect(told.map(({ remoteAddress, commonName, error }) => [remoteAddress, commonName, error])).toEqual([
    ["10.0.0.9:2", "alice", refusalText(new TlsError("CERT_HAS_EXPIRED", ""))],
    ["10.0.0.9:3", "", "tls: first record does not look like a TLS handshake"],
  ]);
});
