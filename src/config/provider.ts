/** The identity provider that the flags `--auth-oidc-*` describe. */

import { type Condition, conditionOf } from "../base/conditions/condition.ts";
import { reading } from "../base/errors/reading.ts";
import { fileText } from "../base/text/file_text.ts";
import { readFileSync } from "node:fs";
import type { Clock } from "../io/clock.ts";
import type { Logger } from "../io/log.ts";
import type { ProviderTokens } from "../io/tokens.ts";
import { type CaBundle, systemCas, watchCaBundle, type WatchedFiles } from "../transport/tls/mod.ts";
import {
  discoverKeys,
  DISCOVERY_PATH,
  getDocument,
  IssuedTokens,
  ProviderKeys,
  type ProviderRules,
  readKeySet,
} from "../transport/tokens/mod.ts";
import type { Settings } from "./flags/mod.ts";

const PREFIX = "auth-oidc-";
/** This value means "no prefix", as in kube-apiserver. An empty environment variable would count as unset. */
const NO_PREFIX = "-";

export interface ProviderSettings extends ProviderRules {
  /** The location of the signing keys: a file, an https:// URL, or "" for the issuer's OIDC discovery. */
  readonly keys: string;
  readonly caFile: string;
}

/**
 * Returns undefined if no OIDC issuer is configured. Settings under which no token can be valid are recorded as doubts.
 * They do not stop the start, because the member may still serve other users.
 */
export function readProvider(settings: Settings): ProviderSettings | undefined {
  const text = (name: string) => settings.string(PREFIX + name);
  const prefix = (name: string) => text(name) === NO_PREFIX ? "" : text(name);
  if (text("issuer") === "") return undefined;
  if (text("groups-claim") !== "" && prefix("username-prefix").startsWith(prefix("groups-prefix"))) {
    settings.verdicts.doubt("auth-oidc-groups-prefix", "--auth-oidc-groups-prefix", "prefixOfUsers");
  }
  if (text("issuer").includes(DISCOVERY_PATH)) {
    settings.verdicts.doubt("auth-oidc-issuer", "--auth-oidc-issuer", "discoveryUrl");
  }
  return {
    issuer: text("issuer"),
    audiences: settings.list("auth-oidc-audience"),
    usernameClaim: text("username-claim"),
    usernamePrefix: prefix("username-prefix"),
    groupsClaim: text("groups-claim"),
    groupsPrefix: prefix("groups-prefix"),
    keys: text("jwks"),
    caFile: text("ca-file"),
  };
}

/** Returns what is wrong with the `--auth-oidc-*` flags, or undefined if they are valid. */
export function providerProblem(settings: Settings): string | undefined {
  const provider = readProvider(settings);
  if (provider === undefined) {
    const alone = settings.all().find(({ flag, text }) => flag.name.startsWith(PREFIX) && text !== "");
    return alone && `--${alone.flag.name} needs --auth-oidc-issuer`;
  }
  const { issuer, audiences, usernameClaim, groupsClaim, groupsPrefix, keys } = provider;
  if (audiences.length === 0) {
    return "--auth-oidc-issuer needs --auth-oidc-audience: otherwise tokens for other services would be accepted";
  }
  if (keys === "" && !isSecure(issuer)) {
    return `--auth-oidc-issuer=${issuer}: give an https:// URL, or --auth-oidc-jwks`;
  }
  if (keys.startsWith("http:")) return `--auth-oidc-jwks=${keys}: give an https:// URL or a file`;
  if (usernameClaim === "") return "--auth-oidc-username-claim must not be empty";
  if (groupsClaim !== "" && groupsPrefix === "") {
    return "--auth-oidc-groups-prefix must not be empty: user names and group names would collide";
  }
  return undefined;
}

/** Returns what keeps the JWKS file from verifying any token, or undefined if it has a key or there is no such file. */
export function keyFileProblem({ keys }: ProviderSettings): string | undefined {
  if (!isKeyFile(keys)) return undefined;
  try {
    return countKeys(keys) === 0 ? `the member ${conditionOf("OIDC_KEYS_EMPTY").text}` : undefined;
  } catch (error) {
    return `the member refuses to start: ${(error as Error).message}`;
  }
}

function isKeyFile(keys: string): boolean {
  return keys !== "" && !isSecure(keys);
}

/** Returns the number of usable keys in a JWKS file. Throws an Error that names the flag. */
function countKeys(path: string): number {
  return reading(`--${PREFIX}jwks`, () => readKeySet(fileText(readFileSync(path)))).length;
}

/**
 * Creates the verifier of OIDC tokens. If the JWKS or CA file is unusable, throws an Error that names its flag. An
 * unreachable provider is not an error here: its keys are requested again later.
 */
export function openProvider(
  provider: ProviderSettings,
  clock: Clock,
  log: Logger,
): { readonly tokens: ProviderTokens; readonly conditions: () => Condition[]; readonly cas?: WatchedFiles<CaBundle> } {
  const { load, cas } = keySource(provider, log);
  const keys = new ProviderKeys({ clock, log, load });
  const tokens = new IssuedTokens(provider, keys, clock, log);
  return { tokens, conditions: () => keys.conditions, cas };
}

/** Returns the function that reads the provider's key set, and the CA file that it trusts, if there is one. */
function keySource(
  { issuer, keys, caFile }: ProviderSettings,
  log: Logger,
): { readonly load: () => Promise<string>; readonly cas?: WatchedFiles<CaBundle> } {
  if (isKeyFile(keys)) {
    countKeys(keys);
    return { load: () => Promise.resolve().then(() => fileText(readFileSync(keys))) };
  }
  return reading(`--${PREFIX}ca-file`, () => {
    const cas = watchCaBundle(caFile, ([path], error) => {
      log.warn("cannot use a changed --auth-oidc-ca-file; keeping the previous CAs", { path, error });
    });
    const ofSystem = cas ? "" : systemCas().join("\n");
    const bundle = (): string => cas?.current.bundle ?? ofSystem;
    if (bundle() === "") throw new Error("this machine has no trusted CAs: specify a CA bundle");
    return { load: () => keys === "" ? discoverKeys(issuer, bundle()) : getDocument(keys, bundle()), cas };
  });
}

function isSecure(url: string): boolean {
  return url.startsWith("https://");
}
