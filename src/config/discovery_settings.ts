import type { Settings } from "./flags/mod.ts";

/** How a member finds the others of a new cluster, if not by `--initial-cluster`. */
export type DiscoverySettings =
  | { readonly kind: "records"; readonly domain: string; readonly suffix: string }
  | { readonly kind: "registry"; readonly registry: RegistrySettings };

/** Another etcd, in which the members of a new cluster find each other under a token. */
export interface RegistrySettings {
  readonly token: string;
  readonly endpoints: readonly string[];
  readonly dialTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly hasTls: boolean;
  readonly skipsVerification: boolean;
  /** File paths, which are empty if not set. */
  readonly certificateFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  readonly user: string;
  readonly password: string;
}

const CONFLICT = "multiple discovery or bootstrap flags are set. " +
  'Choose one of "initial-cluster", "discovery-endpoints" or "discovery-srv"';

/** Returns undefined if discovery is not used. Throws an Error with etcd's text for conflicting or incomplete flags. */
export function readDiscovery(settings: Settings): DiscoverySettings | undefined {
  const domain = settings.string("discovery-srv");
  const suffix = settings.string("discovery-srv-name");
  const endpoints = settings.list("discovery-endpoints");
  const token = settings.string("discovery-token");
  const ways = [settings.isSet("initial-cluster") && settings.string("initial-cluster") !== "", domain !== ""];
  if ([...ways, endpoints.length > 0].filter((isUsed) => isUsed).length > 1) throw new Error(CONFLICT);
  if ((token !== "") !== endpoints.length > 0) {
    throw new Error("both --discovery-token and --discovery-endpoints must be set");
  }
  if (endpoints.some((endpoint) => endpoint.trim() === "")) {
    throw new Error("--discovery-endpoints must not contain empty endpoints");
  }
  if (domain !== "") return { kind: "records", domain, suffix };
  return endpoints.length === 0 ? undefined : { kind: "registry", registry: readRegistry(settings, token, endpoints) };
}

function readRegistry(settings: Settings, token: string, endpoints: readonly string[]): RegistrySettings {
  const [certificateFile, keyFile, caFile] = ["cert", "key", "cacert"].map((name) =>
    settings.string(`discovery-${name}`)
  );
  const skipsVerification = settings.boolean("discovery-insecure-skip-tls-verify");
  const hasFiles = certificateFile !== "" || keyFile !== "" || caFile !== "";
  const [user, ...rest] = settings.string("discovery-user").split(":");
  return {
    token,
    endpoints,
    dialTimeoutMs: settings.number("discovery-dial-timeout"),
    requestTimeoutMs: settings.number("discovery-request-timeout"),
    keepaliveMs: settings.number("discovery-keepalive-time"),
    keepaliveTimeoutMs: settings.number("discovery-keepalive-timeout"),
    hasTls: hasFiles || skipsVerification || !settings.boolean("discovery-insecure-transport"),
    skipsVerification,
    certificateFile,
    keyFile,
    caFile,
    user,
    password: settings.string("discovery-password") || rest.join(":"),
  };
}
