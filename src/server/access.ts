/** Builds a member's authentication options from the flags `--auth-*`, `--bcrypt-cost` and `--client-cert-auth`. */

import type { Condition } from "../base/conditions/condition.ts";
import { reading } from "../base/errors/reading.ts";
import { durationProblem, parseDuration } from "../base/text/duration.ts";
import type { Clock } from "../io/clock.ts";
import type { Logger } from "../io/log.ts";
import { cpuLimit, memoryLimit, passwordThreadsMax, systemClock, SystemPasswords } from "../io/system/mod.ts";
import type { AccessOptions } from "../member/mod.ts";
import {
  brokenFileConditions,
  bundleExpiry,
  byLastCa,
  type Expiry,
  readCertificate,
  userIn,
  WatchedFiles,
} from "../transport/tls/mod.ts";
import { type JwtKeys, JwtTokens, readKeys, SIGN_METHODS } from "../transport/tokens/mod.ts";
import { type Config, openProvider } from "../config/mod.ts";

/** The range of costs that bcrypt accepts. Any other cost is replaced by etcd's default, with a warning. */
const COST_MIN = 4;
const COST_MAX = 31;
const COST_DEFAULT = 10;

const JWT_TTL_MS = 300_000;
const JWT_OPTIONS: readonly string[] = ["sign-method", "priv-key", "pub-key", "ttl"];

/**
 * Builds the member's authentication options from the configuration. Throws an Error that says what is wrong with a
 * flag, or with a file that it names.
 */
export function accessOptions(
  config: Config,
  clock: Clock,
  log: Logger,
): AccessOptions & { readonly keyConditions: () => Condition[]; readonly keyExpiries: () => Expiry[] } {
  const signed = signedTokens(config.authToken, log);
  const provider = config.provider && openProvider(config.provider, clock, log);
  return {
    keyConditions: () => [...brokenFileConditions([signed?.keys, provider?.cas]), ...provider?.conditions() ?? []],
    keyExpiries: () => bundleExpiry(provider?.cas).map(byLastCa),
    passwords: new SystemPasswords(passwordThreadsMax(cpuLimit(), memoryLimit())),
    bcryptCost: costOf(config.bcryptCost, log),
    tokenTtlMs: config.authTokenTtl * 1000 || undefined,
    signedTokens: signed?.tokens,
    providerTokens: provider?.tokens,
    keepsWatches: config.authKeepWatches,
    guestRole: config.authGuestRole || undefined,
    certificateUser: config.clientSecurity.requiresCertificate || config.secretFile !== ""
      ? certificateUser(config.authCertUsername)
      : undefined,
  };
}

function costOf(cost: number, log: Logger): number {
  if (cost >= COST_MIN && cost <= COST_MAX) return cost;
  log.warn("use default bcrypt cost instead of the invalid given cost", {
    "min-cost": COST_MIN,
    "max-cost": COST_MAX,
    "default-cost": COST_DEFAULT,
    "given-cost": cost,
  });
  return COST_DEFAULT;
}

/** Parses `--auth-token`, which is "simple" or like "jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m". */
function signedTokens(text: string, log: Logger): { tokens: JwtTokens; keys: WatchedFiles<JwtKeys> } | undefined {
  const [kind, ...parts] = text.split(",");
  const options = optionsOf(parts);
  if (kind === "simple") {
    log.warn("simple token is not cryptographically signed", undefined, "routine");
    return undefined;
  }
  if (kind !== "jwt") throw new Error(`--auth-token: "${kind}" is no kind of token: it is simple or jwt`);
  const unknown = [...options.keys()].filter((name) => !JWT_OPTIONS.includes(name));
  if (unknown.length > 0) log.warn("unknown JWT options", { keys: unknown });
  const method = options.get("sign-method") ?? "";
  if (!SIGN_METHODS.includes(method)) {
    throw new Error(`--auth-token: sign-method=${method} is not one of ${SIGN_METHODS.join(", ")}`);
  }
  const ttl = options.get("ttl") ?? "";
  const ttlMs = ttl === "" ? JWT_TTL_MS : parseDuration(ttl);
  if (ttlMs === undefined) throw new Error(`--auth-token: ttl: ${durationProblem(ttl)}`);
  const keys = reading("--auth-token", () => watchKeys(method, options, log));
  return { tokens: new JwtTokens(() => keys.current, ttlMs, systemClock), keys };
}

function watchKeys(method: string, options: ReadonlyMap<string, string>, log: Logger): WatchedFiles<JwtKeys> {
  const given = ["priv-key", "pub-key"].filter((name) => (options.get(name) ?? "") !== "");
  const paths = given.map((name) => options.get(name)!);
  return new WatchedFiles(paths, (files) => {
    const fileOf = (name: string): Uint8Array | undefined => files[given.indexOf(name)];
    return readKeys(method, fileOf("priv-key"), fileOf("pub-key"));
  }, (_, error) => {
    log.warn("cannot use changed keys of --auth-token; those that the files held before stay in force", {
      paths,
      error,
    });
  });
}

function optionsOf(parts: readonly string[]): ReadonlyMap<string, string> {
  const options = new Map<string, string>();
  for (const part of parts) {
    const [name, value, ...rest] = part.split("=");
    if (value === undefined || rest.length > 0) throw new Error(`--auth-token: "${part}" is not NAME=VALUE`);
    if (options.has(name)) throw new Error(`--auth-token: ${name} is given twice`);
    options.set(name, value);
  }
  return options;
}

/** Maps a client certificate to its user name. The result is cached, since all calls of a connection share it. */
function certificateUser(field: Config["authCertUsername"]): (certificate: Uint8Array) => string | undefined {
  const known = new WeakMap<Uint8Array, string | undefined>();
  return (certificate) => {
    const name = known.get(certificate);
    if (name !== undefined) return name;
    if (!known.has(certificate)) known.set(certificate, userIn(readCertificate(certificate), field));
    return known.get(certificate);
  };
}
