import "reflect-metadata";
import { expect, test } from "bun:test";
import { createPrivateKey, X509Certificate } from "node:crypto";
import * as x509 from "@peculiar/x509";
import { DerivedCa } from "../../../src/transport/tls/derived_ca.ts";
import { makeCertificate } from "../../../src/transport/tls/self_signed.ts";

const NOW_MS = Date.UTC(2030, 0, 2, 3, 4, 5);
const ADDRESSES = ["10.0.0.255", "::", "::1", "fe80::", "2001:db8::a:1", "1:2:3:4:5:6:7:8"];
const { KeyUsageFlags: Usage } = x509;

const bytesOf = (extensions: readonly x509.Extension[]) => extensions.map((each) => each.toString("hex"));

test("a derived CA and its certificates have the bytes that an ASN.1 library writes", async () => {
  const ca = await DerivedCa.of(new Uint8Array(32), "peer");
  const root = new x509.X509Certificate(ca.certificate());
  expect(bytesOf(root.extensions)).toEqual(bytesOf([
    new x509.BasicConstraintsExtension(true, 0, true),
    new x509.KeyUsagesExtension(Usage.keyCertSign | Usage.cRLSign, true),
    await x509.SubjectKeyIdentifierExtension.create(root.publicKey),
  ]));
  const issuer = new Uint8Array(new x509.Name([{ CN: [ca.name] }]).toArrayBuffer()).toHex();
  expect(root.toString("hex").split(issuer)).toHaveLength(3);

  for (const commonName of ['#"ü\\', "u".repeat(127), "u".repeat(128), "u".repeat(256)]) {
    const hosts = ["db.example", ...ADDRESSES];
    const made = await ca.issue({ commonName, hosts, usages: ["server", "client"], lifetimeMs: 1000 }, NOW_MS);
    const leaf = new x509.X509Certificate(made.certificate);
    expect(leaf.subjectName.getField("CN")).toEqual([commonName]);
    expect(leaf.toString("hex")).toContain(issuer);
    expect(bytesOf(leaf.extensions)).toEqual(bytesOf([
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(Usage.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
      await x509.AuthorityKeyIdentifierExtension.create(root.publicKey),
      new x509.SubjectAlternativeNameExtension(
        hosts.map((value, i) => ({ type: i === 0 ? "dns" : "ip", value } as const)),
      ),
    ]));
    const native = new X509Certificate(made.certificate);
    expect(native.verify(new X509Certificate(ca.certificate()).publicKey)).toBe(true);
    expect(native.checkPrivateKey(createPrivateKey(made.key))).toBe(true);
  }
});

test("a self-signed certificate has its addresses and its end, before and after 2050", async () => {
  for (const years of [19, 20, 21, 7000]) {
    const read = new X509Certificate(
      (await makeCertificate(["::ffff:1.2.3.4", "fe80::1%eth0"], years, NOW_MS)).certificate,
    );
    expect(read.verify(read.publicKey)).toBe(true);
    expect(Date.parse(read.validTo)).toBe(NOW_MS + years * 365 * 86_400_000);
    for (const address of ["::ffff:102:304", "fe80::1"]) expect(read.checkIP(address)).toBe(address);
  }
  await expect(makeCertificate([], 8000, NOW_MS)).rejects.toThrow("beyond the year 9999");
});
