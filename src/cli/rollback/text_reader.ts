/**
 * Reads JSON and YAML, and keeps every scalar as text: `1.10` does not become a number. The YAML parser reads both
 * formats, because it gives line numbers for errors and keeps duplicate keys, so that they can be reported.
 */

import { isAlias, isMap, isScalar, LineCounter, type Node, parseDocument, visit, type YAMLMap } from "yaml";
import { compareBytes, latin1, utf8 } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { foreignSyntaxIn } from "../../base/text/pasted.ts";
import type { Stored } from "../../client/rollback/mod.ts";
import { CommandError, failed } from "../../terminal/command_line/mod.ts";

export type TextFormat = "JSON" | "YAML";

/** A key-value pair, with the syntax node that gives its position in the file. */
export type Entry = readonly [node: Node, stored: Stored];

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;
const JSON_LITERAL = /^(?:true|false|-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?)$/;
const JSON_ESCAPES = /\\["\\/bfnrtu]/g;
const YAML_TAGS = { text: "tag:yaml.org,2002:str", binary: "tag:yaml.org,2002:binary" };

/** Names the cause of a common syntax error that the parser's own message leaves out. */
function mistakeIn(line: string): string | undefined {
  const hasNoBreakSpace = /:\u00a0|^ *\u00a0/.test(line);
  return foreignSyntaxIn(line) ?? (hasNoBreakSpace ? "the line has a no-break space where a space belongs" : undefined);
}

/**
 * Whether a scalar has no line break, and only escapes that JSON allows. The YAML parser joins lines and knows more
 * escapes, so it would silently misread a JSON string such as "C:\app".
 */
function isJsonText(source: string): boolean {
  return !/[\\\n]/.test(source) || (source.startsWith('"') && !/[\\\n]/.test(source.replace(JSON_ESCAPES, "")));
}

/** Parses one JSON or YAML document, and reads its syntax tree. Methods throw a CommandError for invalid input. */
export class TextReader {
  readonly root: Node | null;
  readonly #path: string;
  readonly #format: TextFormat;
  readonly #text: string;
  readonly #lines = new LineCounter();
  readonly #document: ReturnType<typeof parseDocument>;

  constructor(path: string, format: TextFormat, text: string) {
    if (text.trim() === "") throw failed(`${path} is empty`);
    this.#path = path;
    this.#format = format;
    this.#text = text;
    // `uniqueKeys` is off, because the parser's own search for duplicates takes quadratic time.
    const options = { schema: "failsafe", uniqueKeys: false, prettyErrors: false, resolveKnownTags: false } as const;
    this.#document = parseDocument(text, { ...options, lineCounter: this.#lines });
    this.root = this.#document.contents;
    const [problem] = this.#document.errors;
    if (problem === undefined) return;
    const line = text.slice(text.lastIndexOf("\n", problem.pos[0]) + 1).split("\n", 1)[0];
    const known = problem.code === "MULTIPLE_DOCS" ? "the file must be one document" : mistakeIn(line);
    const reason = known ?? problem.message;
    throw this.#errorAt(problem.pos[0], `invalid ${format}: ${reason}`);
  }

  pairs(node: Node | null, rule: string): [key: Node, value: Node][] {
    if (!isMap(node)) throw this.error(node, rule);
    return (node as YAMLMap<Node, Node | null>).items.map(({ key, value }) => {
      const resolved = isAlias(value) ? value.resolve(this.#document) : value;
      if (!resolved) throw this.error(key, `${this.text(key, "a key")} has no value`);
      return [key, resolved];
    });
  }

  fields<Name extends string>(node: Node | null, names: readonly Name[], rule: string): Partial<Record<Name, Node>> {
    const found: Partial<Record<Name, Node>> = {};
    for (const [key, value] of this.pairs(node, rule)) {
      const name = this.text(key, "a field's name") as Name;
      if (!names.includes(name)) throw this.error(key, `unknown field ${JSON.stringify(name)}: ${rule}`);
      if (name in found) throw this.error(key, `the field "${name}" appears twice`);
      found[name] = value;
    }
    return found;
  }

  text(node: Node, what: string, tag = YAML_TAGS.text): string {
    if (!isScalar(node) || (node.tag ?? tag) !== tag) {
      throw this.error(node, `${what} must be a string; put it in quotes`);
    }
    const text = String(node.value ?? "");
    if (this.#format === "JSON" && node.type === "PLAIN" && !JSON_LITERAL.test(text)) {
      throw this.error(node, `${what} must be a string in quotes; JSON has no comments, and null is no value`);
    }
    // An unquoted empty value is usually a mistake: `/color: #f00` is a comment, `/limit: >5` begins a block, or an
    // editor has removed the value's lines.
    if (text === "" && node.type !== "QUOTE_DOUBLE" && node.type !== "QUOTE_SINGLE") {
      throw this.error(
        node,
        `${what} is missing; write "" for an empty one, and quote one that begins with # & | or >`,
      );
    }
    if (this.#format === "JSON" && !isJsonText(this.#text.slice(node.range![0], node.range![1]))) {
      throw this.error(
        node,
        `${what} is not a JSON string; in double quotes, write \\\\ for a backslash and \\n for a line break`,
      );
    }
    if (!text.isWellFormed()) throw this.error(node, `${what} has half of a surrogate pair; use "base64" for bytes`);
    return text;
  }

  base64(node: Node, what: string): Uint8Array {
    const text = this.text(node, what, node.tag === YAML_TAGS.binary ? node.tag : undefined).replace(/\s/g, "");
    if (!BASE64.test(text) || text.length % 4 !== 0) throw this.error(node, `${what} is not valid base64`);
    return new Uint8Array(Buffer.from(text, "base64"));
  }

  /** Returns the bytes of a string or of a YAML `!!binary` value. */
  bytes(node: Node, what: string): Uint8Array {
    return node.tag === YAML_TAGS.binary ? this.base64(node, what) : utf8(this.text(node, what));
  }

  /** Returns the entries sorted by key. For an empty or repeated key, throws an error with its place in the file. */
  inOrder(entries: readonly Entry[]): Stored[] {
    const seen = new Set<string>();
    for (const [node, { key }] of entries) {
      if (key.length === 0) throw this.error(node, "a key is empty");
      if (seen.has(latin1(key))) throw this.error(node, `${keyText(key)} appears twice`);
      seen.add(latin1(key));
    }
    return entries.map(([, stored]) => stored).sort((a, b) => compareBytes(a.key, b.key));
  }

  /** Whether the character at `offset` is part of a key or a value. */
  isInScalar(offset: number): boolean {
    let isInside = false;
    visit(this.#document, {
      Scalar(_, { range }) {
        isInside = range![0] <= offset && offset < range![1];
        return isInside ? visit.BREAK : undefined;
      },
    });
    return isInside;
  }

  error(node: Node | null, problem: string): CommandError {
    return this.#errorAt(node?.range?.[0] ?? 0, problem);
  }

  #errorAt(offset: number, problem: string): CommandError {
    return failed(`${this.#path}, line ${this.#lines.linePos(offset).line || 1}: ${problem}`);
  }
}
