/**
 * An export as JSON or YAML (frozen), which people read, compare and edit. It has no revision, so equal keys of a
 * cluster give equal files.
 *
 *     # Keelson export, complete only with the line "# End of export". Cluster: cdf818194e3a8c32-694d0a1b2c3d
 *     prefix: /acme/
 *     keys:
 *       /acme/color: blue
 *       /acme/logo: { base64: iVBORw0KGgo= }
 *       /acme/leader: { text: web-1, lease: 694d7b3c2f1e0a05 }
 *     # End of export
 *
 * YAML that was cut short usually still parses, so the first comment announces the last. A file without the first is
 * taken as it is. JSON that was cut short does not parse. It names no cluster: it has no comments, and release 0.11.0
 * refuses further fields.
 *
 * Keys are written as `keyText` does, and a lease in hexadecimal. A value is the text that stands in the file: 1.10 and
 * `no` are not converted.
 */

import { isMap, isScalar, type Node, stringify } from "yaml";
import { startsWith, utf8 } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { fileText, strictFileText } from "../../base/text/file_text.ts";
import { strictText } from "../../base/text/strict_utf8.ts";
import { keyBytes, keyText } from "../../base/text/key_text.ts";
import { leaseIdOf } from "../../base/text/scalars.ts";
import { formatSize } from "../../base/text/size.ts";
import type { Stored } from "../../client/rollback/mod.ts";
import type { IncarnationId } from "../../cluster/membership/mod.ts";
import type { File } from "../../io/disk.ts";
import { CommandError, failed } from "../../terminal/command_line/mod.ts";
import { identityText, parseIdentity } from "./identity.ts";
import { type Entry, type TextFormat, TextReader } from "./text_reader.ts";

/** The maximum size in bytes of a JSON or YAML export. Parsing one takes up to a hundred times its size in memory. */
const TEXT_SIZE_MAX = 16_000_000;
const TOO_LARGE = `JSON and YAML exports are limited to ${formatSize(TEXT_SIZE_MAX)}`;

export const END_LINE = "# End of export";
const OPENING = `# Keelson export, complete only with the line "${END_LINE}".`;
const END_LINES = new RegExp(`^[ \\t]*${END_LINE}[ \\t]*$`, "gm");
const CLUSTER_LABEL = " Cluster: ";

/** Characters that editors drop or change. A value with one is written in base64. */
const UNSAFE = /[^\P{Cc}\t\n\r]|[\u2028\u2029\ufeff\ufffe\uffff]/u;

export function textFormatOf(path: string): TextFormat | undefined {
  return /\.json$/i.test(path) ? "JSON" : /\.ya?ml$/i.test(path) ? "YAML" : undefined;
}

/** Writes a JSON or YAML export incrementally. Rejects with CommandError, DiskError, and what `pages` throws. */
export async function writeText(
  file: File,
  format: TextFormat,
  { prefix, identity }: { readonly prefix: Uint8Array; readonly identity?: IncarnationId | undefined },
  pages: AsyncIterable<readonly Stored[]>,
): Promise<void> {
  const isJson = format === "JSON";
  let size = 0;
  let count = 0;
  const write = async (text: string): Promise<void> => {
    const bytes = utf8(text);
    if (size + bytes.length > TEXT_SIZE_MAX) {
      throw failed(`${TOO_LARGE}\nUse a name such as keys.export, or a narrower prefix.`);
    }
    await file.write(bytes, size);
    size += bytes.length;
  };
  const entry = (stored: Stored): string => {
    const key = keyText(stored.key);
    const value = valueOf(stored);
    const isFirst = count++ === 0;
    if (isJson) return `${isFirst ? "" : ","}\n    ${JSON.stringify(key)}: ${JSON.stringify(value)}`;
    return yamlOf({ keys: new Map([[key, value]]) }).replace(/^.*\n/, isFirst ? "keys:\n" : "");
  };
  if (!isJson) await write(`${OPENING}${identity === undefined ? "" : CLUSTER_LABEL + identityText(identity)}\n`);
  await write(
    isJson ? `{\n  "prefix": ${JSON.stringify(keyText(prefix))},\n  "keys": {` : yamlOf({ prefix: keyText(prefix) }),
  );
  for await (const page of pages) await write(page.map(entry).join(""));
  await write(isJson ? "\n  }\n}\n" : `${count === 0 ? "keys: {}\n" : ""}${END_LINE}\n`);
}

/**
 * Whether `text`, which `reader` has parsed, announces an end line and lacks it. Users may add lines before the first
 * and after the last, and a formatter may indent the last. The same line inside a value does not count.
 */
export function isCutShort(text: string, reader: TextReader): boolean {
  if (!text.split("\n").some((line) => line.startsWith(OPENING))) return false;
  return text.matchAll(END_LINES).every(({ index }) => reader.isInScalar(index));
}

/** Returns the cluster that `head`, the beginning of a text export, names. */
export function identityInHead(head: string): IncarnationId | undefined {
  const start = OPENING + CLUSTER_LABEL;
  const line = head.split(/[\n\ufeff]/).find((line) => line.startsWith(start));
  return line === undefined ? undefined : parseIdentity(line.slice(start.length));
}

/**
 * Returns the prefix if `head`, the beginning of a longer file, parses as an export once it is cut after its last whole
 * entry. The cut relies on the indentation that `writeText` produces.
 */
export function prefixInHead(format: TextFormat, head: string): Uint8Array | undefined {
  const [entries = ""] = (format === "JSON" ? /^[^]*(?=,\n {4}")/ : /^[^]*\n(?= {2}[^\s:])/).exec(head) ?? [];
  const text = format === "JSON" ? `${entries}}}` : entries;
  return attempt(() => parseText(new TextReader("", format, text)).prefix, CommandError);
}

function valueOf({ value, lease }: Stored): string | Record<string, string> {
  const text = strictText(value);
  const isText = text !== undefined && !UNSAFE.test(text);
  if (isText && lease === 0n) return text;
  return {
    ...isText ? { text } : { base64: Buffer.from(value).toString("base64") },
    ...lease !== 0n && { lease: BigInt.asUintN(64, lease).toString(16) },
  };
}

/**
 * Formats YAML, and quotes every string that another parser could read as a different type. White space that a block
 * scalar cannot show also forces quotes.
 */
function yamlOf(data: object): string {
  const options = { compat: "yaml-1.1", lineWidth: 0, doubleQuotedAsJSON: true } as const;
  const text = stringify(data, options);
  return / \n|\t\n|\n\n$|[|>]\d/.test(text) || text.match(/: .*/g)?.some((value) => value.includes("\t"))
    ? stringify(data, { ...options, defaultKeyType: "PLAIN", defaultStringType: "QUOTE_DOUBLE" })
    : text;
}

/** Reads UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it. Rejects with CommandError and DiskError. */
export async function readText(file: File): Promise<string> {
  const size = await file.size();
  const remedy = "Split it by prefix, or use `keelson export` with a name such as keys.export, which has no limit.";
  if (size > TEXT_SIZE_MAX) throw failed(`${file.path} is too large: ${TOO_LARGE}\n${remedy}`);
  const bytes = new Uint8Array(size);
  for (let done = 0, count = 1; done < size && count > 0; done += count) {
    count = await file.read(bytes.subarray(done), done);
  }
  const text = strictFileText(bytes);
  if (text !== undefined) return text.replace(/\r\n?/g, "\n");
  const line = fileText(bytes).split(/[\0\ufffd]/, 1)[0].split("\n").length;
  throw failed(`${file.path}, line ${line}: the text is not UTF-8\nSave it as UTF-8.`);
}

/** Parses an export, and returns its keys sorted. Throws a CommandError that names the line. */
export function parseText(reader: TextReader): { prefix: Uint8Array; keys: Stored[] } {
  const top = reader.fields(reader.root, ["prefix", "keys"], 'an export has the fields "prefix" and "keys"');
  if (top.prefix === undefined || top.keys === undefined) {
    throw reader.error(reader.root, `the field "${top.prefix === undefined ? "prefix" : "keys"}" is missing`);
  }
  // Refuse a `prefix:` without a value. It would select all keys, and --prune would delete them.
  if (isScalar(top.prefix) && top.prefix.type === "PLAIN" && ["", "~", "null"].includes(String(top.prefix.value))) {
    throw reader.error(top.prefix, 'the prefix is missing; for all keys, write ""');
  }
  const prefix = keyBytes(reader.text(top.prefix, "the prefix"));
  const keys = reader.pairs(top.keys, '"keys" must map each key to its value').map(([name, node]): Entry => {
    const key = keyBytes(reader.text(name, "a key"));
    if (!startsWith(key, prefix)) {
      throw reader.error(name, `${keyText(key)} does not have the prefix ${keyText(prefix)}`);
    }
    return [name, { key, ...storedOf(reader, node, `the value of ${keyText(key)}`) }];
  });
  return { prefix, keys: reader.inOrder(keys) };
}

function storedOf(reader: TextReader, node: Node, what: string): Omit<Stored, "key"> {
  if (!isMap(node)) return { value: reader.bytes(node, what), lease: 0n };
  const rule = `${what} must be a string, or have either "text" or "base64"; to store JSON or YAML, put it in a string`;
  const { text, base64, lease } = reader.fields(node, ["text", "base64", "lease"], rule);
  if ((text === undefined) === (base64 === undefined)) throw reader.error(node, rule);
  const id = lease === undefined ? "0" : reader.text(lease, "a lease");
  const leaseId = leaseIdOf(id);
  if (leaseId === undefined) throw reader.error(lease!, `the lease ${id} is not a hexadecimal ID`);
  return {
    value: text === undefined ? reader.base64(base64!, what) : utf8(reader.text(text, what)),
    lease: leaseId,
  };
}
