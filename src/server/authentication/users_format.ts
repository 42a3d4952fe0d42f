/** The YAML of `--auth-users-file`; docs/access-control.md describes it. */

import * as v from "valibot";
import { type Document, isNode, isScalar, LineCounter, parseAllDocuments, visit } from "yaml";
import { compareBytes, EMPTY_BYTES, prefixEnd, utf8 } from "../../base/bytes.ts";
import { Type as PermissionType } from "../../gen/fields/authpb.ts";
import {
  type DeclaredPermission,
  type DeclaredRole,
  NAME_SIZE_MAX,
  REVOCATIONS_ROLE,
  USERS_RECORD_ROLE,
} from "../../member/mod.ts";

export interface UserEntry {
  readonly name: string;
  readonly passwordFile: string | undefined;
  readonly roles: readonly string[];
}

const LIST_NAMES = ["roles", "users"] as const;
type ListName = typeof LIST_NAMES[number];

export interface UsersDocument {
  readonly roles: readonly DeclaredRole[];
  readonly users: readonly UserEntry[];
  /** The lists that are absent or have no value, as in a file that was cut short. A list written as `[]` is present. */
  readonly absentLists: readonly ListName[];
}

const ACCESS = { read: PermissionType.READ, write: PermissionType.WRITE, readwrite: PermissionType.READWRITE };
/** An unset variable of a template leaves an empty prefix, which would cover every key. */
const EMPTY_PREFIX = 'must not be empty; for all keys, write key: "\\0" and range-end: "\\0"';

const Text = v.pipe(v.unknown(), v.string("must be a string"));
const Name = v.pipe(Text, v.nonEmpty("must not be empty"));
const StoredName = v.pipe(Name, v.maxBytes(NAME_SIZE_MAX, `must not have more than ${NAME_SIZE_MAX} bytes`));
const NOT_RESERVED = v.check(
  (name: string) => name !== USERS_RECORD_ROLE && name !== REVOCATIONS_ROLE,
  ({ input }) => `the role ${input} is reserved`,
);

function mapping<Entries extends v.ObjectEntries>(entries: Entries) {
  const fields = Object.keys(entries).join(", ");
  const shape = `must be a mapping with the fields ${fields}`;
  return v.pipe(
    v.unknown(),
    v.check((input) => typeof input === "object" && input !== null && !Array.isArray(input), shape),
    v.strictObject(entries, ({ expected }) => expected === "never" ? `unknown field; use ${fields}` : "is required"),
  );
}

/** A list in which no two items have the same `identity`. */
function list<Item>(item: v.GenericSchema<unknown, Item>, identity: (item: Item) => string) {
  const seen = new Set<string>();
  const isFirst = (each: Item, index: number): boolean => {
    if (index === 0) seen.clear();
    return seen.size < seen.add(identity(each)).size;
  };
  return v.nullish(v.pipe(v.array(item, "must be a list"), v.checkItems(isFirst, "is declared twice")), []);
}

const PermissionSchema = v.pipe(
  mapping({
    access: v.pipe(
      Text,
      v.toLowerCase(),
      v.picklist(["read", "write", "readwrite"], "must be read, write or readwrite"),
    ),
    prefix: v.optional(v.pipe(Text, v.nonEmpty(EMPTY_PREFIX))),
    key: v.optional(Name),
    "range-end": v.optional(Name),
  }),
  v.check(({ prefix, key }) => (prefix === undefined) !== (key === undefined), "needs either prefix or key"),
  v.check(
    ({ key, "range-end": end }) =>
      end === undefined || (key !== undefined && (end === "\0" || compareBytes(utf8(key), utf8(end)) < 0)),
    "range-end needs a key that sorts before it",
  ),
  v.transform(({ access, prefix, key, "range-end": end }): DeclaredPermission => {
    const type = ACCESS[access];
    if (prefix !== undefined) return { type, key: utf8(prefix), rangeEnd: prefixEnd(utf8(prefix)), prefix };
    return { type, key: utf8(key!), rangeEnd: end === undefined ? EMPTY_BYTES : utf8(end) };
  }),
);

const RoleSchema = mapping({
  name: v.pipe(StoredName, v.notValue("root", "the role root is built in"), NOT_RESERVED),
  permissions: list(PermissionSchema, ({ key, rangeEnd }) => `${key} ${rangeEnd}`),
});

const UserSchema = mapping({
  name: StoredName,
  "password-file": v.optional(Name),
  roles: list(v.pipe(Name, NOT_RESERVED), (name) => name),
});

const FileSchema = mapping({
  roles: list(RoleSchema, (role) => role.name),
  users: list(UserSchema, (user) => user.name),
});

/**
 * Parses and validates the YAML of `--auth-users-file`. Throws an Error that names the line and the field. It never
 * quotes a value, which might be a misplaced password.
 */
export function parseUsers(text: string): UsersDocument {
  const lineCounter = new LineCounter();
  const documents = [
    ...parseAllDocuments(text.replace(/\r\n?/g, "\n"), { lineCounter, prettyErrors: false, merge: true }),
  ];
  const lineAt = (offset: number): string => `line ${lineCounter.linePos(offset).line}`;
  const [error] = documents.flatMap(({ errors }) => errors);
  if (error !== undefined) {
    const hint = text.includes("\u00a0") ? " (the file has no-break spaces, which YAML does not take for spaces)" : "";
    throw new Error(`${lineAt(error.pos[0])}: ${error.message}${hint}`);
  }
  const [document, second] = documents.filter(({ contents }) => !isScalar(contents) || contents.value !== null);
  if (second !== undefined) throw new Error(`${lineAt(second.range[0])}: the file must have only one YAML document`);
  if (document === undefined) return { roles: [], users: [], absentLists: LIST_NAMES };
  keepSpelling(document);
  // Allow any number of YAML aliases, since thousands of users may share one anchor. That is safe: aliases are not
  // copied, and the schema follows them only four levels deep.
  const input = document.toJS({ maxAliasCount: -1 });
  const result = v.safeParse(FileSchema, input, { abortEarly: true });
  if (!result.success) {
    const [{ path = [], message }] = result.issues;
    const keys = path.map(({ key }) => key);
    const field = keys.map((key) => typeof key === "number" ? `[${key}]` : `.${key}`).join("").slice(1);
    throw new Error(`${lineAt(offsetOf(document, keys))}: ${field || "the file"}: ${message}`);
  }
  const { roles, users } = result.output;
  return {
    roles,
    users: users.map(({ name, roles, "password-file": passwordFile }) => ({ name, roles, passwordFile })),
    absentLists: LIST_NAMES.filter((name) => !Array.isArray(input[name])),
  };
}

/** Keeps scalars such as `007` and `true` as strings, since here they are names and keys. */
function keepSpelling(document: Document): void {
  visit(document, {
    Scalar(_, node): void {
      if (["number", "boolean"].includes(typeof node.value)) node.value = node.source;
    },
  });
}

/** Returns the source offset of the field at `keys`, or of its nearest ancestor that exists. */
function offsetOf(document: Document, keys: readonly unknown[]): number {
  const node = document.getIn(keys, true);
  if (isNode(node)) return node.range?.[0] ?? 0;
  return keys.length === 0 ? 0 : offsetOf(document, keys.slice(0, -1));
}
