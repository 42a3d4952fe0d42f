import { readOrigins } from "../../config/mod.ts";
import { BUFFERED_BYTES_MIN } from "../../transport/admission/mod.ts";
import type { FlagValues } from "../../terminal/command_line/mod.ts";

const TLS_VERSIONS = ["", "TLS1.2", "TLS1.3"];

/** Returns the first error in the flags, with etcd's message if etcd has the same check. */
export function flagProblem(flags: FlagValues): string | undefined {
  const prefix = flags.string("resolver-prefix");
  const ttl = flags.integer("resolver-ttl");
  if (prefix !== "" && ttl < 1n) return `invalid resolver-ttl ${ttl}`;
  if (prefix === "" && ttl > 0n) return 'invalid resolver-prefix ""';
  if (prefix !== "" && flags.string("advertise-client-url") === "") return 'invalid advertise-client-url ""';
  if (flags.boolean("auto-tls") && flags.integer("self-signed-cert-validity") === 0n) {
    return "selfSignedCertValidity is invalid,it should be greater than 0";
  }
  const [least, most] = ["tls-min-version", "tls-max-version"].map((name) => flags.string(name));
  for (const [name, version] of [["tls-min-version", least], ["tls-max-version", most]]) {
    if (TLS_VERSIONS.includes(version)) continue;
    return `${name} is invalid: unexpected TLS version ${JSON.stringify(version)} (must be one of: TLS1.2, TLS1.3)`;
  }
  if (most !== "" && least > most) return `min version (${least}) is greater than max version (${most})`;
  if (least === "TLS1.3" && flags.strings("listen-cipher-suites").length > 0) {
    return "cipher suites cannot be configured when only TLS1.3 is enabled";
  }
  const bytesMax = flags.integer("max-buffered-bytes");
  if (bytesMax > 0n && bytesMax < BUFFERED_BYTES_MIN) {
    return `--max-buffered-bytes must be at least ${BUFFERED_BYTES_MIN}, or 0 for its default`;
  }
  try {
    readOrigins(flags.string("cors"));
  } catch (error) {
    return `--cors is invalid: ${(error as Error).message}`;
  }
  return undefined;
}
