/** The banner for a user who starts a member in a terminal. Its example commands have the flags needed to connect. */

import { resolve } from "node:path";
import { styleText } from "node:util";
import { ETCD_VERSION, KEELSON_VERSION } from "../base/version.ts";
import type { MemberUrl } from "../cluster/membership/mod.ts";
import type { Config } from "../config/mod.ts";
import { isSecureScheme } from "../io/net.ts";
import { typedClientCommand, type TypedFlags } from "../io/system/mod.ts";

export function bannerText(config: Config, hasAuthentication: boolean): string {
  const urls = [...config.listenClientUrls, ...config.listenClientHttpUrls].map((url) => url.text);
  const { flags, certificate } = connectionOf(config, hasAuthentication);
  const command = (name: string): string => typedClientCommand(name, flags);
  // Suggest the `console` command if a client certificate is needed: a browser has none, and root may have no password.
  const page = certificate === undefined ? consoleUrl(config) : command("console");
  const lines = [
    "",
    `  ${
      styleText("bold", "Keelson", { stream: process.stderr })
    } ${KEELSON_VERSION}, compatible with etcd ${ETCD_VERSION}`,
    `  data     ${resolve(config.dataDir)}`,
    `  clients  ${urls.join(", ")}`,
    ...page === undefined || config.console === "off" ? [] : [`  console  ${page}`],
    `  try      ${command("put")} greeting hello`,
    `           ${command("watch")} greeting`,
    ...certificate === "own" ? ["  Replace CERT_FILE and KEY_FILE with your client certificate and its key."] : [],
    "",
  ];
  return lines.map((line) => `${line}\n`).join("");
}

interface Connection {
  readonly flags: TypedFlags;
  /** Where the client's certificate comes from, if it needs one. */
  readonly certificate?: "secret" | "own";
}

function connectionOf(config: Config, hasAuthentication: boolean): Connection {
  const urls = config.listenClientUrls;
  const secure = urls.find(({ scheme }) => isSecureScheme(scheme));
  const endpoint = (url: MemberUrl): TypedFlags => ({ endpoints: reachableUrl(url, config) });
  if (secure !== undefined && config.secretFile !== "") {
    return { flags: { ...endpoint(secure), "secret-file": resolve(config.secretFile) }, certificate: "secret" };
  }
  const url = urls.find(({ scheme }) => !isSecureScheme(scheme)) ?? urls[0];
  const login: TypedFlags = hasAuthentication ? { user: "root" } : {};
  if (url !== secure) return { flags: { ...endpoint(url), ...login } };
  const { certificateFile, caFile, requiresCertificate } = config.clientSecurity;
  // --trusted-ca-file is the CA of clients, which need not have signed the member's certificate. So the example trusts
  // the member's certificate directly.
  const trust: TypedFlags = certificateFile === ""
    ? { "insecure-skip-tls-verify": true }
    : { cacert: resolve(certificateFile) };
  const flags = { ...endpoint(url), ...trust, ...requiresCertificate ? {} : login };
  if (!requiresCertificate && caFile === "") return { flags };
  return { flags: { ...flags, cert: "CERT_FILE", key: "KEY_FILE" }, certificate: "own" };
}

function consoleUrl(config: Config): string | undefined {
  // If --listen-client-http-urls is set, the other client URLs do not serve HTTP.
  const urls = config.listenClientHttpUrls.length > 0 ? config.listenClientHttpUrls : config.listenClientUrls;
  const url = urls.find(({ scheme }) => scheme === "http") ?? urls.find(({ scheme }) => scheme === "https");
  return url && `${reachableUrl(url, config)}/console/`;
}

/**
 * Returns the URL to show to clients for a listen URL, with localhost for a wildcard address. With a certificate from a
 * file it prefers the advertised URL, because the certificate may not name the listen address.
 */
function reachableUrl(url: MemberUrl, config: Config): string {
  const hasFile = url.scheme === "https" && config.secretFile === "" && config.clientSecurity.certificateFile !== "";
  const advertised = config.advertiseClientUrls.find(({ scheme, port }) => scheme === "https" && port === url.port);
  return (hasFile && advertised ? advertised : url).text.replace(/\/\/(?:0\.0\.0\.0|\[::\]):/, "//localhost:");
}
