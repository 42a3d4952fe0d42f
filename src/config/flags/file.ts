/**
 * Settings from a configuration file, YAML or JSON. Its keys are the flags' names, and a few groups of them; a duration
 * without a unit counts nanoseconds, and lists of URLs are comma-separated texts.
 */

import { reading } from "../../base/errors/reading.ts";
import { invisibleCharacterIn, strayQuotesIn, withCause } from "../../base/text/pasted.ts";
import { namesNear } from "../../terminal/command_line/mod.ts";
import { HIDDEN } from "./environment.ts";
import { fileKey, GROUPS, NOT_IN_FILES, OTHER_GROUPS } from "./file_keys.ts";
import { entriesOf, type Flag, formOf, keywordsOf } from "./flag.ts";
import { refuseMisplaced } from "./misplaced_keys.ts";
import { doubtNearMiss, mistakenNames, refuseNearMiss } from "./near_miss.ts";
import { findRetiredFlag, replaceRetiredFlags } from "./retired.ts";
import type { Settings } from "./settings.ts";
import { findFlag, FLAGS } from "./table.ts";
import { LOSABLE_FLAGS, SECURITY_FLAGS, SENSITIVE_FLAGS } from "./verdicts.ts";
import { YamlValue } from "./yaml.ts";

/** In a configuration file, etcd treats these values as "use the default". */
const AS_DEFAULT: Readonly<Record<string, string>> = {
  "initial-cluster-state": "",
  "auth-token": "",
  "self-signed-cert-validity": "0",
};

const KEY_DEPTH_MAX = 4;

/** Keys that etcd ignores in a file, whatever their value. Here an invalid value draws a warning. */
const IGNORED_BY_ETCD = /^(?:v2-deprecation$|raft-|socket-reuse-|discovery-(?:dial|request|keepalive)-)/;

/** Puts the file's values into `settings`. Throws an Error that says which key is wrong and what it should be. */
export function readFileSettings(text: string, settings: Settings): void {
  // Find and report an invisible character. YAML treats it as a letter, so it may otherwise show only as an error in
  // another line, or as an unknown key.
  const invisible = text.split(/\r\n?|\n/)
    .map((line, at) => invisibleCharacterIn(`line ${at + 1}`, line.replace(/(?:^|[ \t])#.*/, ""))).find(Boolean);
  try {
    readDocument(text, settings);
    settings.verdicts.logPasted(invisible);
  } catch (error) {
    throw new Error(withCause((error as Error).message, invisible));
  }
}

function readDocument(text: string, settings: Settings): void {
  const [document, ...later] = YamlValue.parse(text);
  const unknown = document?.isNull === false ? readMapping(document, "", settings) : [];
  checkLaterDocuments(later.filter(({ isNull }) => !isNull), settings);
  const keys = unknown.map((key) => checkUnknown(key, settings));
  // All unknown keys go into one log line, because the log drops some repetitions of a message.
  if (keys.length > 0) settings.verdicts.log("warn", "unrecognized keys in the configuration file", { keys });
  replaceRetiredFlags(settings);
}

/** Refuses or doubts a key that resembles a missing setting. Returns the key for the log, with similar names. */
function checkUnknown({ prefix, written, value }: UnknownKey, settings: Settings): string {
  const group = groupAt(prefix.slice(0, -1));
  const key = written.toLowerCase();
  const missing = (group ? Object.keys(group) : [...SECURITY_FLAGS, ...Object.keys(GROUPS)]).filter((name) => {
    const flagNames = Object.values(GROUPS[name] ?? [group?.[name] ?? name]).filter((flag) =>
      SECURITY_FLAGS.includes(flag)
    );
    return flagNames.length > 0 && !flagNames.some((flag) => settings.isSet(flag));
  });
  refuseNearMiss(prefix + written, [key], missing);
  const namesOf = (flag: string): string[] => mistakenNames(flag, LOSABLE_FLAGS);
  for (const { path, leaf } of leavesOf(value, [key])) {
    refuseMisplaced(prefix + path.join("."), leaf, settings);
    // A flag's name may also be split into a group and a key, as in "backup: {key-file: ...}".
    doubtNearMiss(settings, prefix + path.join("."), path.map((_, at) => path.slice(at).join("-")), namesOf);
  }
  const near = namesNear(written, group ? Object.keys(group) : topLevelKeys());
  return prefix + (near.length === 0 ? written : `${written} (${near.join(" or ")}?)`);
}

/** etcd ignores all documents but the first. That is refused if it would drop a setting for access or the backup. */
function checkLaterDocuments(documents: readonly YamlValue[], settings: Settings): void {
  if (documents.length > 0) settings.verdicts.doubt("config-file", "--config-file", "laterDocument");
  const lost = documents.flatMap((document) => leavesOf(document)).find(({ path }) => {
    const name = groupAt(path.slice(0, -1).join("."))?.[path.at(-1)!] ?? path.join(".");
    return SENSITIVE_FLAGS.includes(name) && !settings.isSet(name);
  })?.path.join(".");
  if (lost === undefined) return;
  throw new Error(
    `${lost} would have no effect, because only the first YAML document is read: remove the --- before it`,
  );
}

/** Returns each key in `value` that has no keys of its own. The depth limit stops a recursive alias. */
function leavesOf(value: YamlValue, path: readonly string[] = []): { path: readonly string[]; leaf: YamlValue }[] {
  const children = path.length < KEY_DEPTH_MAX ? value.children : [];
  return children.length === 0
    ? [{ path, leaf: value }]
    : children.flatMap(([key, child]) => leavesOf(child, [...path, key]));
}

interface UnknownKey {
  /** The path of the key's group and a dot, or empty at the top level. */
  readonly prefix: string;
  readonly written: string;
  readonly value: YamlValue;
}

/**
 * Reads a group of keys, or the whole file if `path` is empty, and returns the unknown keys. Keys are case-insensitive,
 * as in etcd.
 */
function readMapping(mapping: YamlValue, path: string, settings: Settings): UnknownKey[] {
  const entries = mapping.entries();
  if (entries === undefined) throw new Error(`${path || "the file"} must be a mapping of keys to values`);
  const group = groupAt(path);
  const unknown: UnknownKey[] = [];
  const prefix = path === "" ? "" : `${path}.`;
  const flagNameOf = (key: string): string => group === undefined ? key : Object.hasOwn(group, key) ? group[key] : "";
  // If two keys differ only in case, etcd takes the one that sorts last, which is the one in lower case.
  const isLower = (key: string): number => Number(key === key.toLowerCase());
  for (const [written, value] of [...entries].sort(([a], [b]) => isLower(a) - isLower(b))) {
    const key = written.toLowerCase();
    if (!key.includes(".") && groupAt(prefix + key) !== undefined) {
      if (!value.isNull) unknown.push(...readMapping(value, prefix + key, settings));
    } else if (!readKey(prefix + key, flagNameOf(key), value, settings) && !value.isNull) {
      unknown.push({ prefix, written, value });
    }
  }
  for (const key of mapping.repeatedKeys) {
    const [flagName] = Object.values(groupAt(prefix + key) ?? [flagNameOf(key)]);
    if (findFlag(flagName) !== undefined) settings.verdicts.doubtRepetition(flagName, prefix + key);
  }
  return unknown;
}

function groupAt(path: string): Readonly<Record<string, string>> | undefined {
  return [GROUPS, OTHER_GROUPS].find((groups) => Object.hasOwn(groups, path))?.[path];
}

function topLevelKeys(): string[] {
  return [...Object.keys(GROUPS), ...FLAGS.map(({ name }) => name).filter((name) => fileKey(name)?.length === 1)];
}

/** Reads one key into the settings. Returns false if configuration files have no such key. */
function readKey(key: string, flagName: string, value: YamlValue, settings: Settings): boolean {
  const retired = findRetiredFlag(flagName);
  const flag = findFlag(flagName) ?? retired?.flag;
  if (flag === undefined || flag.kind === "ignored" || NOT_IN_FILES.has(flagName)) return false;
  try {
    if (value.isNull) settings.verdicts.check(flag, key, "");
    else setFromFile(flag, key, value, settings);
    if (flag.kind === "duration" && Number(value.integer) > 0 && Number(value.integer) < 1e6) {
      settings.verdicts.log("warn", "a duration without a unit counts nanoseconds", { key });
    }
  } catch (error) {
    if (retired === undefined && !IGNORED_BY_ETCD.test(key)) throw error;
    settings.verdicts.log("warn", "ignored a key in the configuration file", { error });
  }
  return true;
}

function setFromFile(flag: Flag, key: string, value: YamlValue, settings: Settings): void {
  const items = flag.kind === "list" || flag.kind === "set" ? value.items?.map(({ text }) => text) : undefined;
  const elements = items?.every((item) => item !== undefined) ? items : undefined;
  const text = elements?.join(",") ?? textOf(flag, key, value);
  // An empty YAML list is the usual way to say "none", but in a list of allowed names it means "all".
  if (elements?.length !== 0 || flag.allowsAllIfEmpty) settings.verdicts.check(flag, key, text, elements);
  // A comma is part of an element here, as in the common name "Example, Inc.".
  if (flag.kind === "list" && elements) return settings.setValue(flag, entriesOf(flag, elements), text, "file");
  if (flag.kind === "duration" && value.integer !== undefined) {
    // As in etcd, the number counts nanoseconds. A count of days or seconds hardly ever gives whole milliseconds.
    if (flag.isOwn && value.integer % 1_000_000n !== 0n) {
      throw new Error(`${key}: ${text} has no unit, and would count nanoseconds: use ${formOf(flag)}`);
    }
    return settings.setValue(flag, Number(text) / 1e6, text, "file");
  }
  if (text === "" && (flag.kind === "urls" || flag.kind === "set" || flag.kind === "origins")) return;
  if (text === AS_DEFAULT[flag.name]) return;
  const shown = flag.isSecret ? HIDDEN : JSON.stringify(text);
  reading(`${key}: invalid value ${shown}`, () => settings.set(flag, text, "file"));
}

/** Converts a YAML value to the flag's command-line syntax. A duration without a unit stays in nanoseconds. */
function textOf(flag: Flag, key: string, value: YamlValue): string {
  const { kind, unit } = flag;
  const keyword = keywordsOf(flag).find((word) => word.toLowerCase() === value.text?.toLowerCase());
  if (keyword !== undefined) return keyword;
  const withUnit = (kind === "duration" || unit !== undefined) && /^\D*\d.*[a-z]$/i.test(value.text ?? "")
    ? value.text
    : undefined;
  const isInteger = kind === "duration" || kind === "uint" || kind === "uint32" || kind === "int";
  const read = isInteger ? value.integer ?? withUnit : kind === "bool" ? value.boolean : value.text;
  if (read !== undefined) return String(read);
  const unquoted = isInteger ? value.withoutQuotes.integer : kind === "bool" ? value.withoutQuotes.boolean : undefined;
  if (unquoted !== undefined) throw new Error(`${key}: ${value} is a string because it is quoted: remove the quotes`);
  const form = isInteger || kind === "bool" ? formOf(flag) ?? "an integer" : "a string";
  // YAML does not recognize typographic quotes, so point them out.
  throw new Error(withCause(`${key} must be ${form}, not ${value}`, strayQuotesIn("the value", value.text ?? "")));
}
