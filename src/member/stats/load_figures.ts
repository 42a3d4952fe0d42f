/** The figures that `keelson top` shows of a client or of some keys, and the names under which keys are counted. */

import { clientAddress } from "../../transport/admission/mod.ts";
import { latin1 } from "../../base/bytes.ts";

/** See keelson.v1.Load. If there are too few rows for all columns, the earlier ones are preferred. */
export const LOAD_COLUMNS = ["writes", "reads", "bytes", "events", "refusals", "watchers"] as const;
export type Figures = Record<typeof LOAD_COLUMNS[number], number>;

/** Who or what a load is counted for: a letter for its kind, and then its name with one character for each byte. */
export type Subject = `${SubjectKind}${string}`;
export const SubjectKind = { USER: "u", ADDRESS: "a", INSTANCE: "i", KEY: "k", PREFIX: "p" } as const;
export type SubjectKind = typeof SubjectKind[keyof typeof SubjectKind];

export const ALL_KEYS: Subject = SubjectKind.PREFIX;

/** A longer key counts for the prefix of this size. */
const NAME_SIZE_MAX = 256;
/** Folders below this depth are not counted by themselves. */
const DEPTH_MAX = 8;
/** Each of these ends a folder. */
const SEPARATORS = "/:|";
/** These also join the words of a name, so they end a folder only before the first separator, and only this often. */
const WORD_SEPARATORS = "._-";
const WORD_COUNT_MAX = 3;

export function noFigures(): Figures {
  return { reads: 0, writes: 0, bytes: 0, watchers: 0, events: 0, refusals: 0 };
}

export function addFigures(sum: Figures, more: Figures, factor: number = 1): Figures {
  sum.reads += factor * more.reads;
  sum.writes += factor * more.writes;
  sum.bytes += factor * more.bytes;
  sum.watchers += factor * more.watchers;
  sum.events += factor * more.events;
  sum.refusals += factor * more.refusals;
  return sum;
}

/** Returns the figures of `subject` in `table`, where they are added if it has none yet. */
export function figuresOf(table: Map<Subject, Figures>, subject: Subject): Figures {
  let figures = table.get(subject);
  if (figures === undefined) table.set(subject, figures = noFigures());
  return figures;
}

/** Names the client at one IP address. `user` has one character for each byte, and is empty if there is none. */
export function instanceSubject(user: string, address: string): Subject {
  return `${SubjectKind.INSTANCE}${address} ${user}`;
}

export function instanceOf(subject: Subject): { readonly user: string; readonly address: string } | undefined {
  if (subject[0] !== SubjectKind.INSTANCE) return undefined;
  const end = subject.indexOf(" ");
  return { address: subject.slice(1, end), user: subject.slice(end + 1) };
}

/** Returns the client to which an instance belongs: its user, or else its address as the client limits see it. */
export function wholeClientOf(subject: Subject): Subject {
  const instance = instanceOf(subject);
  if (instance === undefined) return subject;
  const { user, address } = instance;
  if (user !== "") return `${SubjectKind.USER}${user}`;
  return `${SubjectKind.ADDRESS}${clientAddress(address.includes(":") ? `[${address}]` : address)}`;
}

/** Returns the key, or the longest prefix of all keys in the range. So each page of a list counts for its prefix. */
export function subjectOfKeys(key: Uint8Array, rangeEnd: Uint8Array | undefined): Subject {
  if (rangeEnd === undefined || rangeEnd.length === 0) {
    const kind = key.length > NAME_SIZE_MAX ? SubjectKind.PREFIX : SubjectKind.KEY;
    return `${kind}${latin1(key.subarray(0, NAME_SIZE_MAX))}`;
  }
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return ALL_KEYS;
  let size = 0;
  while (size < key.length && key[size] === rangeEnd[size]) size++;
  if (size === rangeEnd.length - 1 && key[size] + 1 === rangeEnd[size]) size++;
  return `${SubjectKind.PREFIX}${latin1(key.subarray(0, Math.min(size, NAME_SIZE_MAX)))}`;
}

/** Returns the folder that holds a key or prefix, or undefined for ALL_KEYS. */
export function folderOf(subject: Subject): Subject | undefined {
  if (subject === ALL_KEYS) return undefined;
  const limit = subject[0] === SubjectKind.KEY ? subject.length : subject.length - 1;
  let end = 1;
  let depth = 0;
  let wordCount = 0;
  for (let at = 1; at < limit && depth < DEPTH_MAX; at++) {
    if (SEPARATORS.includes(subject[at])) {
      end = at + 1;
      depth++;
      // A leading separator leaves the first name still to come, as in "/session_17".
      if (at > 1) wordCount = WORD_COUNT_MAX;
    } else if (wordCount < WORD_COUNT_MAX && WORD_SEPARATORS.includes(subject[at])) {
      end = at + 1;
      wordCount++;
    }
  }
  return `${SubjectKind.PREFIX}${subject.slice(1, end)}`;
}
