/**
 * The cluster's record of the users file: its ledger, and which version of the file each member has. It consists of two
 * kinds of text in a `RecordRole` (frozen):
 *
 *     copy SEQUENCE MEMBER DIGEST applied|seen      a member's copy has become this version
 *     applied|unsettled|held|created                these items are in that part of the ledger
 *     ITEM_ID
 *     ...
 *
 * Items are stored in batches, because each write takes time in proportion to the whole role.
 */

import { byId, itemsOfIds, type Ledger, LEDGER_PARTS, ledgerOf } from "./ledger.ts";
import type { RecordRole } from "./record_role.ts";

export const USERS_RECORD_ROLE = "keelson:users-file";

/** A batch is closed once it has this many characters. */
const BATCH_LENGTH = 32 << 10;
/** How many changes of copies are remembered, in addition to the last one of each member. */
const COPIES_MAX = 100;
const COPY = /^copy (\d+) ([0-9a-f]+) ([0-9a-f]+) (applied|seen)$/;

interface Copy {
  readonly text: string;
  readonly sequence: number;
  readonly memberId: string;
  readonly digest: string;
  /** The member has made this version the current one. */
  readonly isApplied: boolean;
}

interface Batch {
  readonly text: string;
  readonly part: keyof Ledger;
  readonly ids: readonly string[];
}

/** Another member of the cluster. */
export interface Peer {
  readonly id: string;
  readonly isConnected: boolean;
}

export class UsersRecord {
  readonly #role: RecordRole;
  readonly #ledgers = new WeakMap<object, Ledger>();

  constructor(role: RecordRole) {
    this.#role = role;
  }

  /** This is the same object until the record changes. */
  get ledger(): Ledger {
    const { texts } = this.#role;
    if (!this.#ledgers.has(texts)) {
      const batches = Map.groupBy(this.#batches(), ({ part }) => part);
      this.#ledgers.set(
        texts,
        ledgerOf((part) => byId(itemsOfIds(batches.get(part)?.flatMap(({ ids }) => ids) ?? []))),
      );
    }
    return this.#ledgers.get(texts)!;
  }

  /** The digest of the version that the cluster follows, or undefined if none has been applied. */
  get current(): string | undefined {
    return this.#copies().findLast(({ isApplied }) => isApplied)?.digest;
  }

  /** Returns the digest of the version that a member last had. */
  copyOf(memberId: string): string | undefined {
    return this.#copies().findLast((copy) => copy.memberId === memberId)?.digest;
  }

  /**
   * Whether the cluster is to follow the version `digest` of a member that had the version `own` before.
   *
   * Nothing in a file says which version is newer, and an edit may restore an earlier one. So the order comes from the
   * members: one that had the current version and now has another is ahead, and one that has missed it is behind.
   */
  follows(digest: string, own: string | undefined, peers: readonly Peer[]): boolean {
    const { current } = this;
    if (current === undefined || current === digest || current === own) return true;
    const holders = peers.filter(({ id }) => this.copyOf(id) === current);
    if (holders.length === 0) return true;
    // An unknown version is an edit if it comes with a new member, or if no holder is up to receive it. Otherwise it
    // may be one that the holders have skipped.
    const isUnknown = digest !== own && this.#copies().every((copy) => copy.digest !== digest);
    return isUnknown && (own === undefined || !holders.some(({ isConnected }) => isConnected));
  }

  /** Records a member's version. With "applied", it also becomes the current one. Forgets the oldest versions. */
  async addCopy(memberId: string, digest: string, use: "applied" | "seen", peers: readonly Peer[]): Promise<void> {
    const copies = this.#copies();
    await this.#role.add(`copy ${(copies.at(-1)?.sequence ?? 0) + 1} ${memberId} ${digest} ${use}`);
    const needed = peers.map(({ id }) => copies.findLast((copy) => copy.memberId === id));
    needed.push(copies.findLast(({ isApplied }) => isApplied));
    for (const copy of copies.slice(0, -COPIES_MAX)) if (!needed.includes(copy)) await this.#role.remove(copy.text);
  }

  /** Replaces the ledger. New batches precede the removal of old ones, so that an interruption loses no item. */
  async save(ledger: Ledger): Promise<void> {
    const { kept = [], outdated = [] } = Object.groupBy(
      this.#batches(),
      ({ part, ids }) => ids.every((id) => ledger[part].has(id)) ? "kept" : "outdated",
    );
    for (const part of LEDGER_PARTS) {
      const stored = new Set(kept.flatMap((batch) => batch.part === part ? batch.ids : []));
      const missing = [...ledger[part].keys()].filter((id) => !stored.has(id)).sort();
      for (const text of batchTexts(part, missing)) await this.#role.add(text);
    }
    for (const { text } of outdated) await this.#role.remove(text);
  }

  /** Returns the copies, oldest first. Equal sequence numbers stay in the role's order, which all members share. */
  #copies(): Copy[] {
    return [...this.#role.texts].flatMap((text) => {
      const [, sequence, memberId, digest, use] = COPY.exec(text) ?? [];
      if (use === undefined) return [];
      return { text, sequence: Number(sequence), memberId, digest, isApplied: use === "applied" };
    }).sort((a, b) => a.sequence - b.sequence);
  }

  #batches(): Batch[] {
    return [...this.#role.texts].flatMap((text) => {
      const [name, ...ids] = text.split("\n");
      const part = LEDGER_PARTS.find((part) => part === name);
      return part === undefined ? [] : { text, part, ids };
    });
  }
}

function batchTexts(part: keyof Ledger, ids: readonly string[]): string[] {
  const texts: string[] = [];
  for (const id of ids) {
    if (texts.length === 0 || texts.at(-1)!.length >= BATCH_LENGTH) texts.push(part);
    texts[texts.length - 1] += `\n${id}`;
  }
  return texts;
}
