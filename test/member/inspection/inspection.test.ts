/** Compares folder listings with a naive model, under random permissions, and checks the cost of a page. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import type { KeySpan } from "../../../src/state/auth/mod.ts";
import { bytesFromLatin1, latin1 } from "../../../src/base/bytes.ts";
import {
  type FolderItem,
  type FolderPage,
  type FolderQuery,
  listFolder,
} from "../../../src/member/inspection/folder.ts";
import { Reader } from "../../../src/member/inspection/reader.ts";
import { Keyspace } from "../../../src/state/keyspace/mod.ts";
import { ANONYMOUS, type Caller } from "../../../src/member/mod.ts";
import { Membership } from "../../../src/cluster/membership/mod.ts";
import { Replica } from "../../../src/member/common/replica.ts";

class SpanReader extends Reader {
  readonly #spans: readonly KeySpan[];

  constructor(replica: Replica, spans: readonly KeySpan[]) {
    super(replica, ANONYMOUS);
    this.#spans = spans;
  }

  override spans(): readonly KeySpan[] {
    return this.#spans;
  }
}

function newReplica(): Replica {
  return new Replica({
    keyspace: new Keyspace({ electionTimeoutMs: 1000, revokeRetryMs: 1000, hashSeed: 1 }),
    membership: new Membership(),
    applied: { index: 0, term: 0 },
  });
}

function put({ keyspace: { store } }: Replica, keys: Iterable<string>): void {
  for (const key of keys) {
    const write = store.beginWrite();
    write.put(bytesFromLatin1(key), new Uint8Array(1), 0n);
    write.commit();
  }
}

/** Returns the page, and the number of steps that it took. */
function pageOf(reader: Reader, query: Partial<FolderQuery>): FolderPage & { readonly steps: number } {
  const nothing = new Uint8Array(0);
  const whole = {
    prefix: nothing,
    delimiter: bytesFromLatin1("/"),
    after: nothing,
    limit: 1000,
    revision: 0,
    ...query,
  };
  const steps = listFolder(reader, whole);
  for (let count = 1;; count++) {
    const next = steps.next();
    if (next.done === true) return { ...next.value, steps: count };
  }
}

const shown = ({ name, keyCount }: FolderItem) => `${latin1(name)} ${keyCount}`;

test("the row without a key that a restore has left is not listed", () => {
  const replica = newReplica();
  put(replica, ["", "\0", "a/b"]);
  expect(pageOf(new Reader(replica, ANONYMOUS), {}).items.map(shown)).toEqual(["\0 0", "a/ 1"]);
});

function naive(keys: readonly string[], spans: readonly (readonly [string, string])[], prefix: string): string[] {
  const counts = new Map<string, number>();
  for (const key of keys.toSorted()) {
    if (!key.startsWith(prefix) || !spans.some(([start, end]) => start <= key && key < end)) continue;
    const slash = key.indexOf("/", prefix.length);
    const name = slash < 0 ? key.slice(prefix.length) : key.slice(prefix.length, slash + 1);
    counts.set(name, slash < 0 ? 0 : (counts.get(name) ?? 0) + 1);
  }
  return [...counts].map(([name, count]) => `${name} ${count}`);
}

const texts = fc.string({ unit: fc.constantFrom("a", "b", "/", "\xff"), minLength: 1, maxLength: 6 });
/** Ascending keys. Each pair of them bounds one range. */
const borders = fc.uniqueArray(texts, { maxLength: 6 }).map((list) => list.sort());

test("whatever the keys and the rights, pages together show each folder once, with the keys in it that may be read", () => {
  fc.assert(fc.property(
    fc.uniqueArray(texts, { maxLength: 40 }),
    borders,
    fc.string({ unit: fc.constantFrom("a", "/"), maxLength: 2 }),
    fc.integer({ min: 1, max: 5 }),
    (keys, borders, prefix, limit) => {
      const replica = newReplica();
      put(replica, keys);
      const spans: [string, string][] = [];
      for (let i = 0; i + 1 < borders.length; i += 2) spans.push([borders[i], borders[i + 1]]);
      const reader = new SpanReader(
        replica,
        spans.map(([start, end]) => ({ start: bytesFromLatin1(start), end: bytesFromLatin1(end) })),
      );
      const seen: string[] = [];
      let after = new Uint8Array(0);
      for (let isLast = false; !isLast;) {
        const page = pageOf(reader, { prefix: bytesFromLatin1(prefix), after, limit });
        seen.push(...page.items.map(shown));
        isLast = !page.more;
        after = page.items.at(-1)?.name.slice() ?? after;
      }
      expect(seen).toEqual(naive(keys, spans, prefix));
    },
  ));
});

test("a key that is the prefix itself does not keep a reader on the first page", () => {
  const replica = newReplica();
  put(replica, ["a/", "a/1", "a/2"]);
  const reader = new Reader(replica, ANONYMOUS);
  const first = pageOf(reader, { prefix: bytesFromLatin1("a/"), limit: 1 });
  expect([first.items.map(shown), first.more]).toEqual([[" 0", "1 0"], true]);
  const second = pageOf(reader, { prefix: bytesFromLatin1("a/"), limit: 1, after: first.items[1].name });
  expect([second.items.map(shown), second.more]).toEqual([["2 0"], false]);
});

test("somebody of several groups sees the keys of all of them, each once", () => {
  const replica = newReplica();
  put(replica, ["a/1", "a/2", "b/1", "c/1"]);
  const { auth } = replica.keyspace;
  const password = { plain: "", hashed: "" };
  for (const [name, key, end] of [["red", "a/1", "a/9"], ["blue", "a/2", "b/9"], ["root", "", ""]]) {
    auth.addUser(name, password, { noPassword: true });
    auth.addRole(name);
    auth.grantPermission(name, { type: 0, key: bytesFromLatin1(key), rangeEnd: bytesFromLatin1(end) });
    auth.grantRole(name, name);
  }
  auth.enable();
  const users = ["red", "blue"].map((name) => auth.requesterOf(name));
  const member: Caller = { proof: "oidc", credential: "", identify: (may) => users.find(may!) ?? users[0] };
  expect(pageOf(new Reader(replica, member), {}).items.map(shown)).toEqual(["a/ 2", "b/ 1"]);
});

test("a page costs its items, not the keys that they stand for", () => {
  const replica = newReplica();
  const reader = new Reader(replica, ANONYMOUS);
  const keysOf = function* (folder: string, count: number) {
    for (let i = 0; i < count; i++) yield `${folder}/${String(i).padStart(6, "0")}`;
  };
  put(replica, [...keysOf("few", 10), ...keysOf("some", 10), "z"]);
  const small = pageOf(reader, {});
  put(replica, [...keysOf("few", 50_000), ...keysOf("some", 50_000)]);
  const large = pageOf(reader, {});
  expect(small.items.map(shown)).toEqual(["few/ 10", "some/ 10", "z 0"]);
  expect(large.items.map(shown)).toEqual(["few/ 50000", "some/ 50000", "z 0"]);
  // A step visits a few thousand keys at most, so a scan over the keys would need more steps.
  expect([small.steps, large.steps]).toEqual([1, 1]);
  const last = pageOf(reader, { prefix: bytesFromLatin1("some/"), after: bytesFromLatin1("049989"), limit: 100 });
  expect([last.items.length, last.more, last.steps]).toEqual([10, false, 1]);
});
