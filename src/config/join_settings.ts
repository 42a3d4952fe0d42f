import type { Settings } from "./flags/mod.ts";

export interface JoinSettings {
  /** Client URLs of members. */
  readonly endpoints: readonly string[];
  /** If false, the member stays a learner. */
  readonly isVoter: boolean;
  /** File paths, which are empty if not set. The files are read when they are needed. */
  readonly certificateFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  /** The path of the cluster secret, with which this member authenticates as `root`. Empty if not set. */
  readonly secretFile: string;
  /** Whether to use TLS for endpoints whose scheme does not decide it. */
  readonly hasTls: boolean;
  /** The credentials for joining, which are empty if not set. */
  readonly user: string;
  readonly password: string;
  readonly token: string;
}

/** These flags conflict with `--join`, because each also determines the member's cluster. */
const OTHER_WAYS = ["initial-cluster", "discovery-srv", "discovery-endpoints"];

/** Returns undefined without `--join`. Throws an Error for settings that exclude each other. */
export function readJoin(settings: Settings): JoinSettings | undefined {
  const text = (name: string) => settings.string(name);
  const endpoints = settings.list("join");
  if (endpoints.length === 0) {
    const alone = settings.all().find(({ flag }) => flag.name.startsWith("join-"));
    if (alone !== undefined) throw new Error(`--${alone.flag.name} requires --join`);
    return undefined;
  }
  const other = OTHER_WAYS.find((name) => settings.isSet(name) && String(settings.value(name)) !== "");
  if (other !== undefined) {
    throw new Error(`--join and --${other} cannot be used together: --join discovers the members itself`);
  }
  const [user, ...rest] = text("join-user").split(":");
  const password = text("join-password") || rest.join(":");
  if (user !== "" && password === "") {
    throw new Error("--join-user needs a password: write it as name:password, or set KEELSON_JOIN_PASSWORD");
  }
  const hasTls = ["join-cert", "join-key", "join-cacert", "secret-file"].some((name) => text(name) !== "");
  // By default the member presents its own certificate, and verifies the cluster with its own trusted CA.
  const shown = [["join-cert", "join-key"], ["client-cert-file", "client-key-file"], ["cert-file", "key-file"]]
    .map(([certificate, key]) => ({ certificateFile: text(certificate), keyFile: text(key) }))
    .find(({ certificateFile, keyFile }) => certificateFile !== "" || keyFile !== "");
  return {
    endpoints,
    isVoter: text("join-as") === "voter",
    certificateFile: shown?.certificateFile ?? "",
    keyFile: shown?.keyFile ?? "",
    caFile: text("join-cacert") || text("trusted-ca-file"),
    secretFile: text("secret-file"),
    hasTls,
    user,
    password,
    token: text("join-token"),
  };
}
