/** The verdict on an unknown key of a configuration file that asks for a protection by its place or by its name. */

import { fileKey } from "./file_keys.ts";
import type { Settings } from "./settings.ts";
import { findFlag } from "./table.ts";
import { SENSITIVE_FLAGS } from "./verdicts.ts";
import type { YamlValue } from "./yaml.ts";

/** Matches the sections that hold nothing but one port's TLS settings, and captures the port. */
const TLS_SECTION = /^(client|peer)(?:-transport-security|tlsinfo)$/;

/** etcd ignores these keys in such a section, but its earlier sample files and many installers write them there. */
const CUSTOMARY_KEY =
  /^(?:(?:peer-)?ca-file|peer-(?:(?:cert|key|trusted-ca)-file|client-cert-auth|auto-tls)|skip-client-san-verification)$/;

/**
 * Throws if an unknown key is in a TLS section, or is a sensitive flag's name without its prefix. `written` is the
 * key's full path, with dots.
 */
export function refuseMisplaced(written: string, value: YamlValue, settings: Settings): void {
  if (asksForNothing(value)) return;
  const parts = written.toLowerCase().split(".");
  const key = parts.at(-1)!;
  const port = TLS_SECTION.exec(parts[0])?.[1];
  if (port !== undefined) {
    if (CUSTOMARY_KEY.test(key)) return;
    const named = SENSITIVE_FLAGS.filter((name) => stemOf(name) === stemOf(key) || isShortFor(key, name));
    const ofPort = named.filter((name) => name.startsWith("peer-") === (port === "peer"));
    throw refusal(written, (ofPort.length > 0 ? ofPort : named).slice(0, 1));
  }
  // A flag's full name is judged as a near miss.
  if (findFlag(key) !== undefined) return;
  const meant = SENSITIVE_FLAGS.filter((name) => isShortFor(key, name));
  // An unknown section may be a YAML anchor that a known section has merged.
  const isMerged = parts.length > 1 && meant.some((name) => settings.isSet(name));
  if (meant.length > 0 && !isMerged) throw refusal(written, meant);
}

/** Templates write keys with such values for what is not in use. */
function asksForNothing({ isNull, text, boolean, items }: YamlValue): boolean {
  return isNull || text === "" || boolean === false || items?.length === 0;
}

/** Whether `key` is the end of a flag's name. One word, such as "token", could mean anything, so it takes two. */
function isShortFor(key: string, flagName: string): boolean {
  const words = flagName.split("-");
  return words.slice(1, -1).some((_, at) => stemOf(words.slice(at + 1).join("")) === stemOf(key));
}

function stemOf(name: string): string {
  return name.replace(/[-_]/g, "");
}

function refusal(written: string, meant: readonly string[]): Error {
  const names = meant.map((name) => `--${name} (in a configuration file, ${fileKey(name)!.join(".")})`);
  const remedy = names.length > 0 ? `set ${names.join(" or ")}` : "correct it";
  return new Error(`${written} has no effect, but looks like a security setting: ${remedy}, or remove it`);
}
