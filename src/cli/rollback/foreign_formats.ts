/**
 * The files that `import` reads but `export` does not write. Their structure tells them apart, and none names a prefix.
 *
 *     a flat map             { "/a": "1" }
 *     etcdctl get -w json    { "header": {...}, "kvs": [{ "key": "L2E=", "value": "MQ==", "lease": 7 }], "count": 1 }
 *     consul kv export       [{ "key": "a", "flags": 0, "value": "MQ==" }]
 *
 * These formats do not use an export's escapes, so a backslash in a key is literal.
 */

import { isCollection, isMap, isScalar, isSeq, type Node } from "yaml";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { parseInteger } from "../../base/text/scalars.ts";
import type { Stored } from "../../client/rollback/mod.ts";
import type { Entry, TextReader } from "./text_reader.ts";

export interface Foreign {
  /** The name of the format, which the preview shows. */
  readonly name: string;
  /** The entries, sorted by key. */
  readonly keys: readonly Stored[];
  /** Why the file may not hold what the user expects. Writing then needs --force. */
  readonly doubts: readonly string[];
  /** True if nothing in the file identifies its format, so it may be unrelated text, such as `404: Not Found`. */
  readonly isFormatGuessed?: boolean;
}

const KEY_VALUE_FIELDS = ["key", "value", "lease", "create_revision", "mod_revision", "version"] as const;
const CONSUL_FIELDS = ["key", "flags", "value", "namespace", "partition"] as const;

/** Returns undefined if the document has the structure of an export. Throws a CommandError that names the line. */
export function parseForeign(reader: TextReader): Foreign | undefined {
  const { root } = reader;
  if (isSeq<Node>(root)) return parseConsul(reader, root.items);
  if (!isMap(root)) throw reader.error(root, 'the file must map keys to values, as in "key": "value"');
  if (isMap(root.get("keys"))) return undefined;
  if (isSeq(root.get("kvs")) || root.hasIn(["header", "revision"])) return parseEtcdctl(reader);
  return parseFlatMap(reader);
}

function parseFlatMap(reader: TextReader): Foreign {
  const entries = reader.pairs(reader.root, "the file must map keys to values").map(([name, node]): Entry => {
    const text = reader.text(name, "a key");
    const key = utf8(text);
    const what = `the value of ${keyText(key)}`;
    if (text === "prefix" || text === "keys") {
      throw reader.error(
        name,
        `this could be an incomplete export, or a flat map with the key "${text}"\n` +
          'Write it as an export: "keys" must map each key to its value, and "prefix" may be "".',
      );
    }
    if (isCollection(node)) {
      throw reader.error(
        name,
        `${what} is nested, so it could be one document or several keys\n` +
          "Put the document in a string, or write each key in full.",
      );
    }
    if (isNull(node)) {
      throw reader.error(node, `${what} is null, which could be a text or no value; put it in quotes, or write ""`);
    }
    return [name, { key, value: reader.bytes(node, what), lease: 0n }];
  });
  return { name: "a flat map", keys: reader.inOrder(entries), doubts: [], isFormatGuessed: true };
}

function isNull(node: Node): boolean {
  return isScalar(node) && node.type === "PLAIN" && !node.tag && /^(?:~|null|Null|NULL)$/.test(String(node.value));
}

/** Parses the output of `etcdctl get -w json`, which omits every field that is zero or empty. */
function parseEtcdctl(reader: TextReader): Foreign {
  const rule = 'the output of `etcdctl get -w json` has a "header" and a list "kvs", with "key" and "value" in base64';
  const { header, kvs, more, count } = reader.fields(reader.root, ["header", "kvs", "more", "count"], rule);
  // The header is required as proof that etcdctl wrote the file, since plain text such as "blue" is valid base64 too.
  if (header === undefined || (kvs !== undefined && !isSeq(kvs))) throw reader.error(reader.root, rule);
  const keys = reader.inOrder((isSeq<Node>(kvs) ? kvs.items : []).map((node): Entry => {
    const fields = reader.fields(node, KEY_VALUE_FIELDS, rule);
    if (fields.key === undefined) throw reader.error(node, rule);
    const key = reader.base64(fields.key, "a key");
    const value = fields.value ? reader.base64(fields.value, `the value of ${keyText(key)}`) : EMPTY_BYTES;
    return [node, { key, value, lease: int64(reader, fields.lease, "the lease") }];
  }));
  const doubts: string[] = [];
  if (int64(reader, count, "the count") > keys.length || (more && reader.text(more, '"more"') !== "false")) {
    doubts.push("The file lacks some keys of its range, as after `etcdctl get --limit`.");
  }
  if (keys.length > 0 && keys.every(({ value }) => value.length === 0)) {
    doubts.push("The file has no values: either all are empty, or it is from `etcdctl get --keys-only`.");
  }
  return { name: "etcdctl's JSON", keys, doubts };
}

function int64(reader: TextReader, node: Node | undefined, what: string): bigint {
  if (node === undefined) return 0n;
  const text = reader.text(node, what);
  const integer = parseInteger(text, 10, "Int");
  if (typeof integer === "bigint") return integer;
  throw reader.error(node, `${what} ${text} is not a decimal 64-bit integer`);
}

function parseConsul(reader: TextReader, items: readonly Node[]): Foreign {
  const rule = 'a list must be the output of `consul kv export`, whose entries have "key", "flags" and "value"';
  const flagged: Uint8Array[] = [];
  const scopes = new Set<string>();
  const keys = reader.inOrder(items.map((node): Entry => {
    const { key: name, flags, value, namespace, partition } = reader.fields(node, CONSUL_FIELDS, rule);
    if (name === undefined || value === undefined) throw reader.error(node, rule);
    const key = utf8(reader.text(name, "a key"));
    const what = `the value of ${keyText(key)}`;
    if (flags === undefined) {
      throw reader.error(
        node,
        `${what} could be text, or base64 as in Consul's export\nFor base64, add "flags": 0. For text, write a flat map.`,
      );
    }
    if (Number(reader.text(flags, '"flags"')) !== 0) flagged.push(key);
    scopes.add([partition, namespace].map((one) => one && reader.text(one, "a namespace or partition")).join("/"));
    // Check for null first, because "null" is also valid base64.
    return [node, { key, value: isNull(value) ? EMPTY_BYTES : reader.base64(value, what), lease: 0n }];
  }));
  const doubts: string[] = [];
  if (flagged.length > 0) {
    doubts.push(`Consul's flags cannot be stored; the first key that would lose them is ${keyText(flagged[0])}.`);
  }
  if (scopes.size > 1) doubts.push("The keys of several Consul namespaces or partitions would be merged.");
  return { name: "Consul's export", keys, doubts };
}
