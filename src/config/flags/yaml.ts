/**
 * YAML as etcd's parser reads it, which is close to YAML 1.1: only the first document counts, the last of two equal
 * keys wins, `<<` merges, and an unquoted `yes`, `0755` or `8_000` is a boolean or a number where one is expected.
 */

import { type Document, isAlias, isMap, isScalar, isSeq, parseAllDocuments, Scalar } from "yaml";
import { foreignSyntaxIn } from "../../base/text/pasted.ts";

/** The maximum nesting of `<<` merges. It stops a mapping that merges itself. */
const MERGE_DEPTH_MAX = 8;

const TRUE = /^(?:y|Y|yes|Yes|YES|true|True|TRUE|on|On|ON)$/;
const FALSE = /^(?:n|N|no|No|NO|false|False|FALSE|off|Off|OFF)$/;

/** One node of a document. Each accessor returns undefined if the node is not of its type. */
export class YamlValue {
  readonly #document: Document;
  readonly #node: unknown;

  /** With `isIgnored`, an unknown anchor is no error, since the node has no effect. */
  private constructor(document: Document, node: unknown, isIgnored: boolean = false) {
    this.#document = document;
    this.#node = isAlias(node) ? node.resolve(document) : node;
    if (isAlias(node) && this.#node === undefined && !isIgnored) throw new Error(`unknown anchor "${node.source}"`);
  }

  /** Parses the YAML documents in `text`. Throws an Error with the line of a syntax error in the first. */
  static parse(text: string): YamlValue[] {
    const options = { uniqueKeys: false, schema: "core", merge: false } as const;
    const documents = [...parseAllDocuments(text.replace(/\r(?!\n)/g, "\n"), options)];
    const problem = documents[0]?.errors[0];
    if (problem !== undefined) {
      const line = problem.linePos?.[0].line ?? 1;
      const cause = foreignSyntaxIn(text.split(/\r\n?|\n/)[line - 1] ?? "");
      throw cause === undefined ? problem : new Error(`line ${line}: ${cause}`);
    }
    return documents.map((document) => new YamlValue(document, document.contents));
  }

  get isNull(): boolean {
    return this.#node === null || (isScalar(this.#node) && this.#node.value === null);
  }

  get text(): string | undefined {
    return isScalar(this.#node) && !this.isNull ? String(this.#node.value) : undefined;
  }

  get boolean(): boolean | undefined {
    const source = this.#unquoted ?? "";
    return TRUE.test(source) ? true : FALSE.test(source) ? false : undefined;
  }

  /** A float without a fraction, such as 8e9, also counts as an integer. */
  get integer(): bigint | undefined {
    const [, sign, digits] = /^([-+]?)([\d.].*)$/.exec(this.#unquoted?.replaceAll("_", "") ?? "") ?? [];
    if (digits === undefined) return undefined;
    const literal = digits.replace(/^0(?=[0-7]+$)/, "0o");
    const isExact = /^(?:\d+|0x[\da-f]+|0o[0-7]+|0b[01]+)$/i.test(literal);
    if (!isExact && !Number.isInteger(Number(literal))) return undefined;
    const magnitude = BigInt(isExact ? literal : Number(literal));
    return sign === "-" ? -magnitude : magnitude;
  }

  /** Returns a quoted scalar as if it had no quotes. Any other node is returned unchanged. */
  get withoutQuotes(): YamlValue {
    if (!isScalar(this.#node) || !this.#node.type?.startsWith("QUOTE_")) return this;
    const plain = Object.assign(new Scalar(this.#node.value), { type: Scalar.PLAIN, source: this.text });
    return new YamlValue(this.#document, plain);
  }

  get items(): YamlValue[] | undefined {
    return isSeq(this.#node) ? this.#node.items.map((item) => new YamlValue(this.#document, item)) : undefined;
  }

  /** Returns the pairs that are written out in a mapping, with their keys in lower case. Other nodes have none. */
  get children(): [string, YamlValue][] {
    const pairs = isMap(this.#node) ? this.#node.items : [];
    return pairs.map(({ key, value }) => [String(key).toLowerCase(), new YamlValue(this.#document, value, true)]);
  }

  /** Returns the keys that a mapping has more than once, with different values. */
  get repeatedKeys(): string[] {
    return [...Map.groupBy(this.children, ([key]) => key)]
      .filter(([, pairs]) => new Set(pairs.map(([, value]) => String(value.#node))).size > 1).map(([key]) => key);
  }

  /** Returns a mapping's entries with `<<` merges resolved. As in etcd, a merge also overrides the keys before it. */
  entries(depth: number = 0): Map<string, YamlValue> | undefined {
    if (!isMap(this.#node)) return undefined;
    if (depth > MERGE_DEPTH_MAX) throw new Error("a mapping merges itself, or merges are nested too deeply");
    const entries = new Map<string, YamlValue>();
    for (const pair of this.#node.items) {
      const [key, value] = [pair.key, pair.value].map((node) => new YamlValue(this.#document, node));
      if (key.#unquoted !== "<<") {
        entries.set(key.text ?? "", value);
        continue;
      }
      for (const source of value.items?.toReversed() ?? [value]) {
        const merged = source.entries(depth + 1);
        if (merged === undefined) throw new Error("<< must be followed by a mapping or a list of mappings");
        for (const entry of merged) entries.set(...entry);
      }
    }
    return entries;
  }

  /** Describes the node for error messages. */
  toString(): string {
    if (isScalar(this.#node)) return JSON.stringify(this.#node.value);
    return isSeq(this.#node) ? "a list" : "a mapping";
  }

  get #unquoted(): string | undefined {
    const node = this.#node;
    return isScalar(node) && node.type === "PLAIN" && !node.tag?.endsWith(":str") ? node.source : undefined;
  }
}
