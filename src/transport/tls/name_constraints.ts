/** Name constraints of a CA (RFC 5280, section 4.2.1.10). As in Go they apply to SANs, never to the common name. */

import { BlockList, isIP } from "node:net";
import { addressText, asciiOf, type Certificate, NameTag } from "./certificate.ts";
import { DerError, type DerReader, Tag } from "../../base/tls/der.ts";

export interface NameConstraints {
  readonly permitted: readonly Subtree[];
  readonly excluded: readonly Subtree[];
  /** The CA also constrains a form of name that Go does not evaluate, such as directory names. */
  readonly hasOtherForms: boolean;
}

interface Subtree {
  readonly tag: number;
  readonly base: Uint8Array;
}

/**
 * One form of name: what errors call it, the certificate's names of that form, and whether a name lies in a subtree.
 */
interface Form {
  readonly label: string;
  names(certificate: Certificate): readonly string[];
  isWithin(name: string, base: Uint8Array): boolean;
}

const PERMITTED = 0xa0;
const EXCLUDED = 0xa1;

const FORMS: ReadonlyMap<number, Form> = new Map<number, Form>([
  [NameTag.IP_ADDRESS, { label: "IP address", names: ({ addresses }) => addresses, isWithin: isInNetwork }],
  [NameTag.DNS_NAME, { label: "DNS name", names: ({ dnsNames }) => dnsNames, isWithin: isInDomain }],
  [NameTag.URI, { label: "URI", names: ({ uris }) => uris, isWithin: (uri, base) => isInDomain(hostOf(uri), base) }],
  [NameTag.EMAIL, { label: "email address", names: ({ emails }) => emails, isWithin: isInMailDomain }],
]);

/** Parses a nameConstraints extension from the content of its DER sequence. Throws a DerError if it is malformed. */
export function readNameConstraints(fields: DerReader): NameConstraints {
  const permitted = readSubtrees(fields, PERMITTED);
  const excluded = readSubtrees(fields, EXCLUDED);
  if (!fields.isAtEnd) throw new DerError("invalid name constraints");
  return { permitted, excluded, hasOtherForms: [...permitted, ...excluded].some(({ tag }) => !FORMS.has(tag)) };
}

function readSubtrees(fields: DerReader, listTag: number): Subtree[] {
  if (fields.nextTag !== listTag) return [];
  const list = fields.enter(listTag);
  const subtrees: Subtree[] = [];
  while (!list.isAtEnd) {
    const { tag, content } = list.enter(Tag.SEQUENCE).next();
    if (tag === NameTag.IP_ADDRESS && content.length !== 8 && content.length !== 32) {
      throw new DerError(`an IP constraint of ${content.length} bytes`);
    }
    subtrees.push({ tag, base: content });
  }
  return subtrees;
}

/** The first name of `certificate` that the constraints forbid, in Go's words; undefined if all are allowed. */
export function forbiddenName({ permitted, excluded }: NameConstraints, certificate: Certificate): string | undefined {
  const hostless = certificate.uris.find((uri) => hostOf(uri) === "");
  if (hostless !== undefined) return `URI ${JSON.stringify(hostless)} cannot be matched against constraints`;
  for (const [tag, { label, names, isWithin }] of FORMS) {
    const allowed = permitted.filter((subtree) => subtree.tag === tag);
    const denied = excluded.filter((subtree) => subtree.tag === tag);
    for (const name of names(certificate)) {
      const what = `${label} ${JSON.stringify(name)}`;
      // Refuse empty labels. With a trailing dot, a name would not match the constraint that excludes it.
      if (tag === NameTag.DNS_NAME && name.split(".").includes("")) return `cannot parse ${what}`;
      if (allowed.length > 0 && !allowed.some(({ base }) => isWithin(name, base))) {
        return `${what} is not permitted by any constraint`;
      }
      if (denied.some(({ base }) => isWithin(name, base) || (tag === NameTag.DNS_NAME && covers(name, base)))) {
        return `${what} is excluded by a constraint`;
      }
    }
  }
  return undefined;
}

/**
 * The constraint "example.com" matches itself and its subdomains, ".example.com" only subdomains, and "" every name.
 */
function isInDomain(name: string, base: Uint8Array): boolean {
  const domain = asciiOf(base).toLowerCase();
  const lower = name.toLowerCase();
  return domain === "" || lower === domain || lower.endsWith(domain.startsWith(".") ? domain : `.${domain}`);
}

/** Whether a wildcard name such as "*.example.com" stands for the domain of a constraint, "a.example.com". */
function covers(name: string, base: Uint8Array): boolean {
  const parentOf = (text: string): string => text.slice(text.indexOf(".") + 1).toLowerCase();
  return name.startsWith("*") && parentOf(name) === parentOf(asciiOf(base));
}

function isInMailDomain(address: string, base: Uint8Array): boolean {
  const normal = (text: string): string => text.replace(/@[^@]*$/, (domain) => domain.toLowerCase());
  const mailbox = asciiOf(base);
  if (mailbox.includes("@")) return normal(mailbox) === normal(address);
  return isInDomain(address.slice(address.lastIndexOf("@") + 1), base);
}

/** Whether the IP address lies in the subnet `base`, which is encoded as a network address followed by its mask. */
function isInNetwork(address: string, base: Uint8Array): boolean {
  const size = base.length / 2;
  const network = addressText(base.subarray(0, size));
  if (isIP(address) !== isIP(network)) return false;
  const family = isIP(address) === 4 ? "ipv4" : "ipv6";
  const maskBits = base.subarray(size).reduce((sum, byte) => sum + byte.toString(2).replaceAll("0", "").length, 0);
  const networks = new BlockList();
  // An IPv4-mapped network is written as IPv4, so the first 96 bits of its mask do not count.
  networks.addSubnet(network, family === "ipv4" && size === 16 ? Math.max(maskBits - 96, 0) : maskBits, family);
  return networks.check(address, family);
}

/** The domain name in a URI; empty if it has none, has an IP address, or has an empty label. */
function hostOf(uri: string): string {
  const host = URL.parse(uri)?.hostname ?? "";
  return host.startsWith("[") || isIP(host) !== 0 || host.split(".").includes("") ? "" : host;
}
