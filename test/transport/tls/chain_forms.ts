/**
 * Forms of CA bundles and certificate chains, each with the verdict of Go's crypto/x509. The unit tests hold our verifier to
 * this table; the interop case `certificate_forms` holds etcd to it.
 */

import "reflect-metadata";
import { KeyObject } from "node:crypto";
import * as x509 from "@peculiar/x509";

x509.cryptoProvider.set(crypto);

/** "accepted", or the TLS alert with which a Go server refuses the client. */
export type Verdict = "accepted" | "unknown ca" | "bad certificate" | "certificate expired";

export interface ChainForm {
  readonly name: string;
  readonly verdict: Verdict;
  /** The verdict on a server with this certificate at 127.0.0.1. */
  readonly isAcceptedAsServer: boolean;
  /** PEM. CA names are unique to the form, so the bundles of all forms can share one file. */
  readonly bundle: string;
  readonly certificate: string;
  readonly key: string;
}

interface Made {
  readonly own: x509.X509Certificate;
  readonly keys: CryptoKeyPair;
}

interface Spec {
  /** Default: it is self-signed. */
  readonly by?: Made;
  readonly extensions?: readonly x509.Extension[];
  /** Takes the subject and the key of this certificate. */
  readonly renews?: Made;
  readonly subject?: string;
  readonly algorithm?: EcKeyGenParams | RsaHashedKeyGenParams | Algorithm;
  readonly hash?: string;
  /** The validity period in days from now. */
  readonly days?: readonly [from: number, until: number];
}

type Built = [bundle: readonly Made[], chain: readonly Made[]];

const DAY_MS = 86_400_000;
const EXPIRED = [-10, -1] as const;
const P256 = { name: "ECDSA", namedCurve: "P-256" };
const RSA = { name: "RSASSA-PKCS1-v1_5", modulusLength: 2048, publicExponent: Uint8Array.of(1, 0, 1), hash: "SHA-256" };
const [SERVER, CLIENT, ANY] = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2", "2.5.29.37.0"];
const { keyCertSign, digitalSignature } = x509.KeyUsageFlags;

let serialNumber = 0x1000;

async function make(spec: Spec): Promise<Made> {
  const { by, renews, days: [from, until] = [-1, 30] } = spec;
  const keys = renews?.keys ??
    await crypto.subtle.generateKey(spec.algorithm ?? P256, true, ["sign", "verify"]) as CryptoKeyPair;
  const subject = spec.subject ?? renews?.own.subject ?? `CN=certificate ${serialNumber}`;
  const signingKey = (by?.keys ?? keys).privateKey;
  const own = await x509.X509CertificateGenerator.create({
    serialNumber: (serialNumber++).toString(16),
    subject,
    issuer: by?.own.subject ?? subject,
    notBefore: new Date(Date.now() + from * DAY_MS),
    notAfter: new Date(Date.now() + until * DAY_MS),
    publicKey: keys.publicKey,
    signingKey,
    signingAlgorithm: { hash: spec.hash ?? "SHA-256", ...signingKey.algorithm },
    extensions: [...spec.extensions ?? []],
  });
  return { own, keys };
}

const usages = (...ids: string[]): x509.Extension => new x509.ExtendedKeyUsageExtension(ids);
const names = (...more: x509.JsonGeneralName[]): x509.Extension =>
  new x509.SubjectAlternativeNameExtension([{ type: "ip", value: "127.0.0.1" }, ...more]);
const dns = (value: string): x509.JsonGeneralName => ({ type: "dns", value });

function ca(spec: Spec = {}, pathLength?: number): Promise<Made> {
  const basic = new x509.BasicConstraintsExtension(true, pathLength, true);
  return make({ ...spec, extensions: [basic, ...spec.extensions ?? []] });
}

function leaf(by: Made | undefined, spec: Spec = {}): Promise<Made> {
  return make({ by, extensions: [names(), usages(SERVER, CLIENT)], ...spec });
}

/** A short DER value. */
function der(tag: number, ...parts: (string | readonly number[])[]): number[] {
  const content = parts.flatMap((part) => typeof part === "string" ? [...Buffer.from(part)] : part);
  return [tag, content.length, ...content];
}

function extension(id: string, isCritical: boolean, value: readonly number[]): x509.Extension {
  return new x509.Extension(id, isCritical, Uint8Array.from(value));
}

const [PERMITTED, EXCLUDED] = [0xa0, 0xa1];
const [EMAIL, DNS, URI, IP] = [0x81, 0x82, 0x86, 0x87];

/** A root CA with one name constraint, and a leaf with `extra` names. */
async function constrained(list: number, base: number[], ...extra: x509.JsonGeneralName[]): Promise<Built> {
  const root = await ca({ extensions: [extension("2.5.29.30", true, der(0x30, der(list, der(0x30, base))))] });
  return [[root], [
    await leaf(root, { subject: `CN=host${serialNumber}.elsewhere.org`, extensions: [names(...extra)] }),
  ]];
}

/** A root CA and a leaf. */
async function direct(spec: Spec, rootSpec: Spec = {}): Promise<Built> {
  const root = await ca(rootSpec);
  return [[root], [await leaf(root, spec)]];
}

/** `pick` chooses bundle and chain from a root, an intermediate CA and a leaf. */
async function threeLevels(
  pick: (root: Made, middle: Made, own: Made) => Built,
  middleSpec: Spec = {},
): Promise<Built> {
  const root = await ca();
  const middle = await ca({ by: root, ...middleSpec });
  return pick(root, middle, await leaf(middle));
}

const keyId = (id: number): x509.Extension => extension("2.5.29.14", false, der(0x04, [id]));
const issuerKeyId = (id: number): x509.Extension => extension("2.5.29.35", false, der(0x30, der(0x80, [id])));

/** Root CAs that share a subject, as kubeadm's do, and a leaf of the last. */
async function namesakes(count: number, kind: "identified" | "anonymous"): Promise<Built> {
  const subject = `CN=etcd-ca ${serialNumber}`;
  const roots: Made[] = [];
  for (let id = 1; id <= count; id++) {
    roots.push(await ca({ subject, extensions: kind === "identified" ? [keyId(id)] : [] }));
  }
  return [roots, [
    await leaf(roots.at(-1), { extensions: [names(), ...kind === "identified" ? [issuerKeyId(count)] : []] }),
  ]];
}

const fullChain = (root: Made, middle: Made, own: Made): Built => [[root], [own, middle]];

/** The third column is the verdict on a server, where it differs from that on a client. */
const FORMS: readonly (readonly [string, Verdict, () => Promise<Built>, boolean?])[] = [
  // Trust anchors and chains.
  ["a root CA", "accepted", () => direct({})],
  ["a root CA, the intermediate in the chain", "accepted", () => threeLevels(fullChain)],
  ["an intermediate CA alone", "accepted", () => threeLevels((_, middle, own) => [[middle], [own]])],
  ["an intermediate CA alone, the root in the chain", "accepted", () => threeLevels((r, m, own) => [[m], [own, m, r]])],
  ["root and intermediate in the bundle", "accepted", () => threeLevels((r, m, own) => [[r, m], [own]])],
  ["a chain in the wrong order", "accepted", () => threeLevels((r, m, own) => [[r], [own, r, m]])],
  ["a chain without its intermediate", "unknown ca", () => threeLevels((root, _, own) => [[root], [own]])],
  ["the leaf itself in the bundle", "accepted", () => threeLevels((_root, _middle, own) => [[own], [own]])],
  ["a self-signed leaf in the bundle", "accepted", () => leaf(undefined).then((own) => [[own], [own]])],
  ["a self-signed leaf", "unknown ca", async () => [[await ca()], [await leaf(undefined)]]],
  ["a sibling of the trusted intermediate", "unknown ca", async () => {
    const root = await ca();
    const sibling = await ca({ by: root });
    return [[await ca({ by: root })], [await leaf(sibling), sibling, root]];
  }],
  ["a leaf with the subject of its CA", "accepted", async () => {
    const root = await ca();
    return [[root], [await leaf(root, { subject: root.own.subject })]];
  }],
  ["a leaf signed by a trusted leaf", "unknown ca", async () => {
    const pinned = await leaf(await ca());
    return [[pinned], [await leaf(pinned)]];
  }],
  ["a leaf signed by a leaf of the CA", "unknown ca", async () => {
    const [bundle, [signer]] = await direct({});
    return [bundle, [await leaf(signer), signer]];
  }],
  ["a chain longer than pathLen allows", "bad certificate", async () => {
    const root = await ca({}, 0);
    const middle = await ca({ by: root });
    return [[root], [await leaf(middle), middle]];
  }],

  // Renewed and rotated CAs.
  ["an expired CA before its renewal", "accepted", async () => {
    const old = await ca({ days: EXPIRED });
    return [[old, await ca({ renews: old })], [await leaf(old)]];
  }],
  ["a renewed CA, the leaf naming the old serial number", "accepted", async () => {
    const old = await ca();
    const serial = [...Buffer.from(old.own.serialNumber, "hex")];
    const issuer = der(0xa1, der(0xa4, [...new Uint8Array(old.own.subjectName.toArrayBuffer())]));
    const identifier = extension("2.5.29.35", false, der(0x30, issuer, der(0x82, serial)));
    return [[await ca({ renews: old })], [await leaf(old, { extensions: [names(), identifier] })]];
  }],
  ["the second of two CAs with one subject", "accepted", async () => {
    const first = await ca();
    const second = await ca({ subject: first.own.subject });
    return [[first, second], [await leaf(second)]];
  }],
  ["the last of 120 CAs with one subject, by its key identifier", "accepted", () => namesakes(120, "identified")],
  ["the last of 40 CAs with one subject and no key identifiers", "accepted", () => namesakes(40, "anonymous")],
  [
    "a CA whose key identifier is not the one in the leaf",
    "accepted",
    () => direct({ extensions: [names(), issuerKeyId(1)] }, { extensions: [keyId(2)] }),
  ],
  ["an untrusted CA with the subject of the trusted one", "unknown ca", async () => {
    const root = await ca();
    const namesake = await ca({ subject: root.own.subject });
    return [[root], [await leaf(namesake), namesake]];
  }],
  ["a new root cross-signed by the old one", "accepted", async () => {
    const [old, next] = [await ca(), await ca()];
    return [[old], [await leaf(next), next, await ca({ renews: next, by: old })]];
  }],
  ["an expired intermediate before its renewal", "accepted", async () => {
    const root = await ca();
    const old = await ca({ by: root, days: EXPIRED });
    return [[root], [await leaf(old), old, await ca({ by: root, renews: old })]];
  }],

  // Validity periods.
  ["an expired leaf", "certificate expired", () => direct({ days: EXPIRED })],
  ["a leaf that is not valid yet", "certificate expired", () => direct({ days: [1, 2] })],
  ["an expired root", "certificate expired", () => direct({}, { days: EXPIRED })],
  ["an expired intermediate", "certificate expired", () => threeLevels(fullChain, { days: EXPIRED })],

  // Key usages and extensions.
  ["no extended key usage", "accepted", () => direct({ extensions: [names()] })],
  ["anyExtendedKeyUsage", "accepted", () => direct({ extensions: [names(), usages(ANY)] })],
  ["serverAuth only", "bad certificate", () => direct({ extensions: [names(), usages(SERVER)] }), true],
  ["clientAuth only", "accepted", () => direct({ extensions: [names(), usages(CLIENT)] }), false],
  ["a root for serverAuth only", "bad certificate", () => direct({}, { extensions: [usages(SERVER)] }), true],
  [
    "an intermediate for clientAuth only",
    "accepted",
    () => threeLevels(fullChain, { extensions: [usages(CLIENT)] }),
    false,
  ],
  ["a CA with keyCertSign", "accepted", () => direct({}, { extensions: [new x509.KeyUsagesExtension(keyCertSign)] })],
  [
    "a CA without keyCertSign",
    "unknown ca",
    () => direct({}, { extensions: [new x509.KeyUsagesExtension(digitalSignature)] }),
  ],
  [
    "nsCertType for servers only",
    "accepted",
    () => direct({ extensions: [names(), extension("2.16.840.1.113730.1.1", false, der(3, [6, 0x40]))] }),
  ],
  [
    "an unknown critical extension",
    "bad certificate",
    () => direct({ extensions: [names(), extension("1.2.3.4", true, der(5))] }),
  ],
  ["the address in the common name only", "accepted", () => direct({ subject: "CN=127.0.0.1", extensions: [] }), false],

  // Algorithms.
  ["RSA", "accepted", () => direct({ algorithm: RSA }, { algorithm: RSA })],
  ["P-384", "accepted", () => direct({ algorithm: { ...P256, namedCurve: "P-384" }, hash: "SHA-384" })],
  ["P-521", "accepted", () => direct({ algorithm: { ...P256, namedCurve: "P-521" }, hash: "SHA-512" })],
  ["Ed25519", "accepted", () => direct({ algorithm: { name: "Ed25519" } }, { algorithm: { name: "Ed25519" } })],
  ["a leaf signed with SHA-1", "unknown ca", () => direct({ hash: "SHA-1" })],
  ["a root self-signed with SHA-1", "accepted", () => direct({}, { hash: "SHA-1" })],

  // Name constraints.
  ["a permitted DNS name", "accepted", () => constrained(PERMITTED, der(DNS, "example.com"), dns("a.Example.com"))],
  ["DNS constraints and a foreign common name", "accepted", () => constrained(PERMITTED, der(DNS, "example.com"))],
  [
    "a DNS name that only ends like the permitted one",
    "bad certificate",
    () => constrained(PERMITTED, der(DNS, "example.com"), dns("badexample.com")),
  ],
  [
    "the domain itself where only subdomains are permitted",
    "bad certificate",
    () => constrained(PERMITTED, der(DNS, ".example.com"), dns("example.com")),
  ],
  [
    "a wildcard over an excluded name",
    "bad certificate",
    () => constrained(EXCLUDED, der(DNS, "a.example.com"), dns("*.example.com")),
  ],
  ["a permitted IP address", "accepted", () => constrained(PERMITTED, der(IP, [127, 0, 0, 0, 255, 0, 0, 0]))],
  ["an IP address outside", "bad certificate", () => constrained(PERMITTED, der(IP, [10, 0, 0, 0, 255, 0, 0, 0]))],
  ["an excluded IP address", "bad certificate", () => constrained(EXCLUDED, der(IP, [127, 0, 0, 0, 255, 255, 0, 0]))],
  ["IPv4 where all of IPv6 is excluded", "accepted", () => constrained(EXCLUDED, der(IP, new Array(32).fill(0)))],
  [
    "a permitted URI",
    "accepted",
    () => constrained(PERMITTED, der(URI, "example.com"), { type: "url", value: "spiffe://example.com/etcd" }),
  ],
  [
    "a URI outside",
    "bad certificate",
    () => constrained(PERMITTED, der(URI, "example.com"), { type: "url", value: "spiffe://example.org/etcd" }),
  ],
  [
    "an email address outside",
    "bad certificate",
    () => constrained(PERMITTED, der(EMAIL, "example.com"), { type: "email", value: "etcd@example.org" }),
  ],
  ["a critical directory name constraint", "bad certificate", () => constrained(PERMITTED, der(0xa4, der(0x30)))],
];

let madeForms: Promise<readonly ChainForm[]> | undefined;

/** Made once in a process, since that takes seconds. */
export function chainForms(): Promise<readonly ChainForm[]> {
  return madeForms ??= makeForms();
}

async function makeForms(): Promise<ChainForm[]> {
  const pem = (certificates: readonly Made[]): string =>
    certificates.map(({ own }) => `${own.toString("pem")}\n`).join("");
  const forms: ChainForm[] = [];
  for (const [name, verdict, build, isAcceptedAsServer = verdict === "accepted"] of FORMS) {
    const [bundle, chain] = await build();
    const key = KeyObject.from(chain[0].keys.privateKey).export({ type: "pkcs8", format: "pem" }) as string;
    forms.push({ name, verdict, isAcceptedAsServer, bundle: pem(bundle), certificate: pem(chain), key });
  }
  return forms;
}
