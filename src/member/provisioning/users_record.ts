/**
 * The cluster's record of the users file: its ledger, and the versions that were applied. It consists of these texts in a
 * `RecordRole` (frozen), and of those of replaced_passwords.ts:
 *
 *     version SEQUENCE DIGEST PATH                  a member has begun to apply this version, from this path
 *     cluster ID                                    a file has last been applied whole in the cluster with this ID
 *     applied|unsettled|created                     these items are in that part of the ledger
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
/** How many versions are remembered. */
const VERSIONS_MAX = 100;
const VERSION = /^version ((\d+) ([0-9a-f]+)) (.*)$/s;
const CLUSTER = /^cluster (\d+)$/;

export interface Version {
  /** This differs from the ID of an earlier version with the same digest. */
  readonly id: string;
  readonly sequence: number;
  readonly digest: string;
  readonly path: string;
}

interface Batch {
  readonly text: string;
  readonly part: keyof Ledger;
  readonly ids: readonly string[];
}

export class UsersRecord {
  readonly #role: RecordRole;
  readonly #ledgers = new WeakMap<object, Ledger>();
  readonly #versions = new WeakMap<object, readonly Version[]>();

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

  /** The versions, oldest first. Equal sequence numbers stay in the role's order, which all members share. */
  get versions(): readonly Version[] {
    const { texts } = this.#role;
    if (!this.#versions.has(texts)) {
      const versions = [...texts].flatMap((text) => {
        const [, id, sequence, digest, path] = VERSION.exec(text) ?? [];
        return id === undefined ? [] : { id, sequence: Number(sequence), digest, path };
      });
      this.#versions.set(texts, versions.sort((a, b) => a.sequence - b.sequence));
    }
    return this.#versions.get(texts)!;
  }

  /** The version that the cluster follows, or undefined if none has been applied. */
  get current(): Version | undefined {
    return this.versions.at(-1);
  }

  /** Makes a version the current one, and forgets the oldest ones. */
  async addVersion(digest: string, path: string): Promise<void> {
    await this.#role.add(`version ${(this.current?.sequence ?? 0) + 1} ${digest} ${path}`);
    for (const old of this.versions.slice(0, -VERSIONS_MAX)) await this.#role.remove(`version ${old.id} ${old.path}`);
  }

  /** The ID of the cluster in which a file has last been applied whole. A restore gives the cluster another. */
  get clusterId(): bigint | undefined {
    return this.#clusterIds().at(0);
  }

  async saveClusterId(clusterId: bigint): Promise<void> {
    await this.#role.add(`cluster ${clusterId}`);
    for (const other of this.#clusterIds()) if (other !== clusterId) await this.#role.remove(`cluster ${other}`);
  }

  #clusterIds(): bigint[] {
    return [...this.#role.texts].flatMap((text) => CLUSTER.exec(text)?.[1] ?? []).map(BigInt);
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
