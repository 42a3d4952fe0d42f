/** Applies `--secret-file` to the other settings: it changes the default URLs, and excludes some TLS flags. */

import { isIP } from "node:net";
import { isLoopbackEndpoint } from "../base/addresses.ts";
import { isSecureScheme } from "../io/net.ts";
import { type MemberUrl, parseUrls } from "../cluster/membership/mod.ts";
import { secretPathProblem } from "../transport/tls/mod.ts";
import type { Settings } from "./flags/mod.ts";

/**
 * These flags conflict with `--secret-file`. Each supplies another certificate, or changes what a certificate means.
 */
const CONTRADICTIONS: readonly string[] = [
  ...["client-cert-file", "client-key-file", "auto-tls"].flatMap((name) => [name, `peer-${name}`]),
  "peer-cert-file",
  "peer-key-file",
  "join-cert",
  "join-key",
];

const LISTENERS = { peer: ["listen-peer-urls"], client: ["listen-client-urls", "listen-client-http-urls"] } as const;

/** Matches a host name, which may begin with a wildcard label. */
const HOST_NAME = /^(?:\*\.)?[\w-]+(?:\.[\w-]+)*\.?$/;

/** Parses the URLs of the flag `name`. With `--secret-file`, its default URLs use https instead of http. */
export function urlsOf(settings: Settings, name: string): MemberUrl[] {
  const isSecure = settings.string("secret-file") !== "" && !settings.isSet(name);
  return parseUrls(settings.list(name).map((url) => isSecure ? url.replace(/^http:/, "https:") : url));
}

/** The names of `--public-cert-names`, without a final dot. */
export function publicNames(settings: Settings): string[] {
  return settings.list("public-cert-names").map((name) => name.replace(/\b\.$/, ""));
}

/**
 * Whether the member has a cluster secret, but still serves clients that do not use it: over an http:// URL, or with
 * certificates that `--trusted-ca-file` verifies. A loopback listener that is not advertised does not count, because
 * it is commonly kept for probes and local tools.
 */
export function isAdoptingSecret(settings: Settings): boolean {
  if (settings.string("secret-file") === "") return false;
  const listeners = LISTENERS.client.flatMap((name) => urlsOf(settings, name));
  const urls = [
    ...listeners.filter(({ text }) => !isLoopbackEndpoint(text)),
    ...urlsOf(settings, "advertise-client-urls"),
  ];
  return settings.string("trusted-ca-file") !== "" || urls.some(({ scheme }) => scheme === "http");
}

/** Why the settings do not go together; undefined if they do. */
export function secretProblem(settings: Settings): string | undefined {
  if (settings.string("secret-file") === "") {
    return settings.list("tls-san").length > 0 ? "--tls-san requires --secret-file" : publicNamesProblem(settings);
  }
  const misplaced = secretPathProblem(settings.string("secret-file"));
  if (misplaced !== undefined) return misplaced;
  const other = CONTRADICTIONS.find((name) => settings.value(name));
  if (other !== undefined) {
    return `--secret-file and --${other} cannot be used together: the member's certificates come from the secret`;
  }
  if (settings.string("auth-cert-username") !== "cn") {
    return "--secret-file and --auth-cert-username cannot be used together: " +
      "certificates from the secret name their user in the common name";
  }
  const invalid = settings.list("tls-san").find((host) => !HOST_NAME.test(host) && isIP(host) === 0);
  if (invalid !== undefined) return `--tls-san: ${JSON.stringify(invalid)} is not a host name or an IP address`;
  for (const [port, names] of Object.entries(LISTENERS)) {
    const urls = names.flatMap((name) => urlsOf(settings, name));
    if (urls.some(({ scheme }) => isSecureScheme(scheme)) || !urls.some(({ scheme }) => scheme === "http")) continue;
    return `--secret-file and --${names[0]}=${urls.map(({ text }) => text).join(",")} cannot be used together: ` +
      `the ${port} port would have no TLS; use https://, beside http:// while a running cluster adopts the secret`;
  }
  return publicNamesProblem(settings);
}

function publicNamesProblem(settings: Settings): string | undefined {
  const names = publicNames(settings);
  const invalid = names.find((name) => !HOST_NAME.test(name) || isIP(name) !== 0);
  if (invalid !== undefined) return `--public-cert-names: ${JSON.stringify(invalid)} is not a DNS name`;
  const hasBoth = settings.string("secret-file") !== "" && settings.string("cert-file") !== "";
  return names.length > 0 && !hasBoth ? "--public-cert-names requires --secret-file and --cert-file" : undefined;
}
