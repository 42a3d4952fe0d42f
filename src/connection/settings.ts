import { formatDuration } from "../base/text/duration.ts";
import type { Logger } from "../io/log.ts";
import {
  badArguments,
  type Console,
  failed,
  type FlagValue,
  type FlagValues,
  readList,
} from "../terminal/command_line/mod.ts";
import type { Secrets } from "../transport/tls/mod.ts";
import { misspelledSecretVariables, readEnvironment, SECRET_VARIABLE, variableName } from "./environment.ts";
import { CLIENT_FLAGS } from "./client_flags.ts";
import { chosenContext, environmentBeside, settingOf } from "./context.ts";
import type { Context } from "./context_file.ts";
import { speaksTls } from "./endpoint.ts";
import { secretTls, tlsOf, type TlsSettings } from "./tls_settings.ts";

/** How to reach a member, as the flags, the environment and the context say. */
export interface ClientSettings {
  /** The name of the context that has supplied the endpoints. */
  readonly contextName?: string;
  readonly endpoints: readonly string[];
  /**
   * For how long a login, or a request without a deadline, retries unreachable endpoints. With 0, it makes one attempt.
   * As in etcdctl, any other request retries them until `commandTimeoutMs` is over.
   */
  readonly dialTimeoutMs: number;
  readonly commandTimeoutMs: number;
  /** Whether `--command-timeout` was set explicitly, by the flag or its variable. */
  readonly isCommandTimeoutSet: boolean;
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  /** The size limit of a request in bytes, or 0 for the default. */
  readonly requestSizeMax: number;
  /** The size limit of a response in bytes, or 0 for the default. */
  readonly responseSizeMax: number;
  /** If undefined, TLS is used only for endpoints whose scheme asks for it. */
  readonly tls: TlsSettings | undefined;
  readonly skipsVerification: boolean;
  readonly login: Login | undefined;
  /**
   * Whether the calls diagnose the only endpoint, so that an exhausted member should admit them. No other command may
   * ask for that: behind a load balancer it would stay with that member, and fail. Default: false.
   */
  readonly isDiagnosing?: boolean;
}

export type Login =
  | { readonly kind: "token"; readonly token: string }
  | { readonly kind: "password"; readonly name: string; readonly password: string };

/** The minimum interval of keepalive pings, as in grpc-go. Servers treat more frequent pings as a flood. */
const KEEPALIVE_MS_MIN = 10_000;

/** A secret file that has been read. It may be a pipe, which cannot be read again. */
export interface HeldSecret {
  readonly file: string;
  readonly secrets: Secrets;
}

/**
 * Reads the connection settings from the flags, and then from the context or the environment. See `chosenContext` for
 * `isLocal`. With `held`, the client is root by that secret, whatever other credentials there are. Throws a
 * CommandError with etcdctl's exit code.
 */
export async function readSettings(
  flags: FlagValues,
  console: Console,
  { isLocal = false, held }: { isLocal?: boolean; held?: HeldSecret } = {},
): Promise<ClientSettings> {
  const context = chosenContext(flags, console, { isLocal });
  // Commands that are suggested with these flags then name the context, and stay right when another becomes current.
  if (context !== undefined) flags.set(flags.find("context")!, context.name);
  const environment = environmentBeside(context, flags, console);
  const secretFile = held?.file ?? await readSecretFile(flags, environment, console, context);
  const isRoot = held !== undefined || flags.isSet("secret-file");
  if (isRoot && flags.isSet("cert")) {
    throw badArguments("--secret-file and --cert cannot be used together: each says who the client is");
  }
  // From here on, a flag also counts as set if its variable is. etcdctl does not tell them apart either.
  await readEnvironment(flags, environment, console);
  if (flags.boolean("debug")) printSettings(flags, { ...context, "secret-file": secretFile }, console);
  const discovered = await discoverEndpoints(flags, console);
  const endpoints = discovered.length > 0 ? discovered : context?.endpoints ?? readList(flags.strings("endpoints"));
  // If the secret is given by the flag --secret-file, it overrides a client certificate from the environment. If it is
  // given by its variable or the context, any client certificate takes precedence.
  const given = await readTls(
    flags,
    { ignoresCertificate: isRoot, hasOtherCas: secretFile !== "", context },
    endpoints,
    console,
  );
  const tls = secretFile === "" ? given : await secretTls(secretFile, given, warningsOf(console), held?.secrets);
  const hasTls = tls !== undefined || endpoints.some((endpoint) => speaksTls(endpoint));
  if (hasTls && tls?.ca === undefined && !flags.boolean("insecure-skip-tls-verify")) await trustThisMachine();
  const user = settingOf(flags, context, "user");
  return {
    contextName: context?.name,
    endpoints,
    dialTimeoutMs: flags.duration(flags.isSet("dial-timeout") ? "dial-timeout" : "command-timeout"),
    commandTimeoutMs: flags.duration("command-timeout"),
    isCommandTimeoutSet: flags.isSet("command-timeout"),
    keepaliveMs: Math.max(KEEPALIVE_MS_MIN, flags.duration("keepalive-time")),
    keepaliveTimeoutMs: flags.duration("keepalive-timeout"),
    requestSizeMax: Number(flags.integer("max-request-bytes")),
    responseSizeMax: Number(flags.integer("max-recv-bytes")),
    tls,
    skipsVerification: flags.boolean("insecure-skip-tls-verify"),
    login: held ? undefined : await readLogin(user, flags.string("password"), flags.string("auth-jwt-token"), () => {
      return console.askSecret("Password: ");
    }),
  };
}

/** Names the cluster for a question before a change. */
export function clusterName({ contextName, endpoints }: ClientSettings): string {
  return contextName === undefined ? endpoints.join(",") : `${contextName} (${endpoints.join(",")})`;
}

/**
 * Returns the path in --secret-file, its variable or the context, or "". Warns of a misspelled variable, and if other
 * users can read the file. `environment` is the result of `environmentBeside`.
 */
export async function readSecretFile(
  flags: FlagValues,
  environment: Console["environment"],
  console: Console,
  context: Context | undefined,
): Promise<string> {
  const file = flags.isSet("secret-file")
    ? flags.string("secret-file")
    : environment[SECRET_VARIABLE] || (context?.["secret-file"] ?? "");
  for (const name of file === "" ? misspelledSecretVariables(environment) : []) {
    console.error(`Warning: ${name} has no effect, but looks like ${SECRET_VARIABLE}: rename or remove it\n`);
  }
  const exposure = file === "" ? undefined : (await import("../transport/tls/mod.ts")).exposureOf(file);
  if (exposure !== undefined) console.error(`Warning: ${exposure}\n`);
  return file;
}

/** Looks up endpoints in the SRV records of `--discovery-srv`. Empty without that flag, or if none is usable. */
async function discoverEndpoints(flags: FlagValues, console: Console): Promise<string[]> {
  const domain = flags.string("discovery-srv");
  if (domain === "") return [];
  const { discover, locationUrl } = await import("../config/discovery/mod.ts");
  let urls: string[];
  try {
    const found = await discover({ service: "etcd-client", domain, suffix: flags.string("discovery-srv-name") });
    urls = found.map(locationUrl);
  } catch (error) {
    throw failed((error as Error).message);
  }
  if (flags.boolean("insecure-discovery")) return urls;
  return urls.filter((url) => {
    if (url.startsWith("https:")) return true;
    console.error(`ignoring discovered insecure endpoint ${JSON.stringify(url)}\n`);
    return false;
  });
}

/** Makes the runtime trust the system's CAs. By default it trusts only the CAs that it was built with. */
async function trustThisMachine(): Promise<void> {
  const { setDefaultCACertificates } = await import("node:tls");
  const { systemCas } = await import("../transport/tls/mod.ts");
  setDefaultCACertificates(systemCas());
}

/** `others` has the values that come from elsewhere than flags and ETCDCTL_ variables. */
function printSettings(
  flags: FlagValues,
  others: Readonly<Record<string, FlagValue | undefined>>,
  console: Console,
): void {
  const secrets = new Set(["password", "auth-jwt-token", "user"]);
  for (const flag of CLIENT_FLAGS) {
    const value = (flags.isSet(flag.name) ? undefined : others[flag.name]) ?? flags.value(flag.name);
    if (flag.name === "context" && value === "") continue;
    const text = flag.kind === "duration"
      ? formatDuration(value as number)
      : flag.kind === "strings"
      ? `[${(value as string[]).join(",")}]`
      : secrets.has(flag.name) && value !== ""
      ? "(hidden)"
      : String(value);
    console.error(`${variableName(flag)}=${text}\n`);
  }
}

/** Returns a logger for warnings, which loads the logging code only when it is needed. */
export function warningsOf(console: Console): Pick<Logger, "warn"> {
  return { warn: (text, fields) => void console.log().then((log) => log.warn(text, fields)) };
}

/** Returns undefined if no flag asks for TLS. */
async function readTls(
  flags: FlagValues,
  { ignoresCertificate, hasOtherCas, context }: {
    ignoresCertificate: boolean;
    hasOtherCas: boolean;
    context?: Context;
  },
  endpoints: readonly string[],
  console: Console,
): Promise<TlsSettings | undefined> {
  const [certificateFile, keyFile, caFile] = (["cert", "key", "cacert"] as const).map((name) => {
    const value = settingOf(flags, context, name);
    if (value === "" && flags.isSet(name)) throw badArguments(`empty string is passed to --${name} option`);
    return ignoresCertificate && name !== "cacert" ? "" : value;
  });
  // SRV records could name any host, so the server's certificate must be valid for the discovery domain itself.
  const serverName = flags.boolean("insecure-discovery") ? "" : flags.string("discovery-srv");
  if (certificateFile + keyFile + caFile + serverName === "" && flags.boolean("insecure-transport")) return undefined;
  const paths = {
    certificateFile,
    keyFile,
    caFile: flags.boolean("insecure-skip-tls-verify") ? "" : caFile,
    hasOtherCas,
  };
  return Object.assign(await tlsOf(paths, endpoints, warningsOf(console)), { serverName: serverName || undefined });
}

/** `ask` prompts for the password if the user's password is not given. */
export async function readLogin(
  user: string,
  password: string,
  token: string,
  ask: () => Promise<string>,
): Promise<Login | undefined> {
  if (token !== "") return { kind: "token", token };
  if (user === "") return undefined;
  if (password !== "") return { kind: "password", name: user, password };
  const colon = user.indexOf(":");
  if (colon >= 0) return { kind: "password", name: user.slice(0, colon), password: user.slice(colon + 1) };
  return { kind: "password", name: user, password: (await ask()).trim() };
}
