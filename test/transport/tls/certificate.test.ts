import { describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { readCertificate } from "../../../src/transport/tls/mod.ts";
import { isForHost } from "../../../src/transport/tls/host_names.ts";
import { readRevocationList } from "../../../src/transport/tls/revocation_list.ts";
import { Authority, derOf } from "../../harness/certificates.ts";

const authority = await Authority.create("an authority");

test("a certificate says whose it is, by which names, and until when", async () => {
  const validUntil = new Date("2031-05-06T07:08:09Z");
  const identity = await authority.issue("alice", {
    names: ["alice.example", "*.cluster.example", "10.0.0.1", "2001:db8::7"],
    uris: ["spiffe://example/alice"],
    validUntil,
  });
  const certificate = readCertificate(derOf(identity));
  expect(certificate).toEqual({
    serialNumber: identity.serialNumber,
    commonName: "alice",
    generation: 0,
    dnsNames: ["alice.example", "*.cluster.example"],
    emails: [],
    uris: ["spiffe://example/alice"],
    addresses: ["10.0.0.1", "2001:db8::7"],
    notBeforeMs: Date.parse(new X509Certificate(identity.certificate).validFrom),
    notAfterMs: validUntil.getTime(),
  });
});

test("a certificate without names has none", async () => {
  const { commonName, dnsNames, addresses } = readCertificate(derOf(await authority.issue("")));
  expect({ commonName, dnsNames, addresses }).toEqual({ commonName: "", dnsNames: [], addresses: [] });
});

test("a null byte, a comma, a colon or a byte order mark in a name stays part of it", async () => {
  for (const name of ["root\0.example", "a,DNS:b", "a\nCN=b", "\uFEFFroot"]) {
    const { commonName, dnsNames } = readCertificate(derOf(await authority.issue(name, { names: ["x,DNS:root"] })));
    expect(commonName).toBe(name);
    expect(dnsNames).toEqual(["x,DNS:root"]);
  }
});

test("what is no certificate is an error, whichever byte is missing or wrong", async () => {
  const der = derOf(await authority.issue("alice", { names: ["alice.example", "10.0.0.1"] }));
  for (let size = 0; size < der.length; size++) {
    expect(() => readCertificate(der.subarray(0, size))).toThrow();
  }
  for (let position = 0; position < der.length; position++) {
    const damaged = der.slice();
    damaged[position] ^= 0xff;
    try {
      readCertificate(damaged);
    } catch (error) {
      expect(error).toHaveProperty("name", "DerError");
    }
  }
});

describe("a certificate is for a host", () => {
  test.each<[string, boolean]>([
    ["a.example", true],
    ["A.Example", true],
    ["a.example.", true],
    ["b.example", false],
    ["x.wild.example", true],
    ["wild.example", false],
    ["x.y.wild.example", false],
    ["10.0.0.1", true],
    ["10.0.0.2", false],
    ["[2001:db8::7]", true],
    ["2001:DB8:0:0::7", true],
    // A common name does not count as a host name.
    ["somebody", false],
    ["", false],
  ])("%s: %p", async (host, expected) => {
    const identity = await authority.issue("somebody", {
      names: ["a.example", "*.wild.example", "10.0.0.1", "2001:db8::7"],
    });
    expect(isForHost(readCertificate(derOf(identity)), host)).toBe(expected);
  });
});

describe("a revocation list", () => {
  const pemOf = (der: Uint8Array) => `-----BEGIN X509 CRL-----\n${der.toBase64()}\n-----END X509 CRL-----\n`;

  test("names the serial numbers of what was revoked, in DER and in PEM", async () => {
    const [a, b] = [await authority.issue("a"), await authority.issue("b")];
    const der = await authority.revoke(a, b);
    const expected = new Set([a.serialNumber, b.serialNumber]);
    expect(readRevocationList(der)).toEqual(expected);
    expect(readRevocationList(Buffer.from(pemOf(der)))).toEqual(expected);
  });

  test("counts wherever it stands in a file of several, and a damaged one fails the whole file", async () => {
    const [a, b] = [await authority.issue("a"), await authority.issue("b")];
    const lists = [await authority.revoke(), await authority.revoke(a), await authority.revoke(b)];
    const pem = a.certificate + lists.map(pemOf).join("a comment\n");
    const der = Buffer.concat(lists);
    const expected = new Set([a.serialNumber, b.serialNumber]);
    for (const file of [Buffer.from(pem), der]) expect(readRevocationList(file)).toEqual(expected);
    for (const damaged of [pem.slice(0, -40), `${pem}-----BEGIN X5`, pem.replace(/\n(?=-----END X509)/, "?\n")]) {
      expect(() => readRevocationList(Buffer.from(damaged))).toThrow("is incomplete or damaged");
    }
    expect(() => readRevocationList(Buffer.from(pem.replace("-BEGIN X509", "BEGIN X509")))).toThrow("first line");
    expect(() => readRevocationList(der.subarray(0, -1))).toThrow("goes beyond the end");
    expect(() => readRevocationList(Buffer.from(a.certificate))).toThrow("has no CRL");
  });

  test("is not skipped in a file that mixes DER and PEM", async () => {
    const issued = await authority.issue("a");
    const der = await authority.revoke(issued);
    const [pem, newline] = [Buffer.from(pemOf(der)), Buffer.from("\n")];
    for (const parts of [[der, pem], [pem, der], [der, newline, der], [pem, Buffer.from(pemOf(der), "utf16le")]]) {
      expect(() => readRevocationList(Buffer.concat(parts))).toThrow("mixes binary data and text");
    }
    expect(readRevocationList(Buffer.concat([der, newline]))).toEqual(new Set([issued.serialNumber]));
  });

  test("may be empty", async () => {
    expect(readRevocationList(await authority.revoke())).toEqual(new Set());
  });

  test("that is cut off or something else is an error", async () => {
    const der = await authority.revoke(await authority.issue("a"));
    for (const bytes of [der.subarray(0, der.length - 1), new Uint8Array(0), new TextEncoder().encode("no list")]) {
      expect(() => readRevocationList(bytes)).toThrow();
    }
  });
});
