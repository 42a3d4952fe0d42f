/**
 * `member/users-applied`: the member's ledger of the users file, as one line of JSON (frozen). etcd ignores the file. A
 * restore writes a new `member` directory without it, because its data may lack what the ledger lists. `recover` keeps
 * all that the member has applied, so it carries the ledger over.
 *
 * The ledger counts only for the cluster and the path of the users file that it names. Another file, such as the one
 * that rescues a root password, is not the next version of this one.
 */

import * as v from "valibot";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { parseObject } from "../../base/text/json_text.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import type { Disk } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { byId, EMPTY_LEDGER, type Item, type Ledger, type LedgerStore } from "../../member/mod.ts";
import { Type as PermissionType } from "../../gen/fields/authpb.ts";

const Bytes = v.pipe(v.string(), v.regex(/^(?:[0-9a-f]{2})*$/), v.transform((text) => Uint8Array.fromHex(text)));
const ItemList = v.array(v.variant("kind", [
  v.object({ kind: v.literal("role"), role: v.string() }),
  v.object({ kind: v.literal("user"), user: v.string() }),
  v.object({ kind: v.literal("password"), user: v.string() }),
  v.object({ kind: v.literal("membership"), user: v.string(), role: v.string() }),
  v.object({
    kind: v.literal("permission"),
    role: v.string(),
    type: v.picklist([PermissionType.READ, PermissionType.WRITE, PermissionType.READWRITE]),
    key: Bytes,
    rangeEnd: Bytes,
  }),
]));
const FileSchema = v.object({ clusterId: v.string(), usersFile: v.string(), applied: ItemList, unsettled: ItemList });

export interface LedgerFileParts {
  readonly disk: Disk;
  readonly log: Logger;
  readonly path: string;
  readonly clusterId: string;
  /** The absolute path of the users file. */
  readonly usersFile: string;
}

/** All methods reject with DiskError. */
export class LedgerFile implements LedgerStore {
  readonly #parts: LedgerFileParts;
  #ledger: Ledger | undefined;
  /** The content of the file, or undefined if a failed write has left it unknown. */
  #text: string | undefined;

  private constructor(parts: LedgerFileParts) {
    this.#parts = parts;
  }

  static async open(parts: LedgerFileParts): Promise<LedgerFile> {
    const { disk, log, path, clusterId, usersFile } = parts;
    const file = new LedgerFile(parts);
    const bytes = await readSmallFile(disk, path);
    if (bytes === undefined) return file;
    file.#text = utf8Text(bytes);
    const { success, output } = v.safeParse(FileSchema, parseObject(file.#text));
    if (success && output.clusterId === clusterId && output.usersFile === usersFile) {
      file.#ledger = { applied: byId(output.applied), unsettled: byId(output.unsettled) };
    } else {
      const reason = success ? "it is of another users file or cluster" : "it is damaged";
      log.warn("ignoring the record of the last applied users file; this start revokes nothing", { path, reason });
    }
    return file;
  }

  get ledger(): Ledger {
    return this.#ledger ?? EMPTY_LEDGER;
  }

  get hasRecord(): boolean {
    return this.#ledger !== undefined;
  }

  async save(ledger: Ledger): Promise<void> {
    const { disk, path, clusterId, usersFile } = this.#parts;
    const applied = [...ledger.applied.values()].map(storedItem);
    const unsettled = [...ledger.unsettled.values()].map(storedItem);
    const text = `${JSON.stringify({ clusterId, usersFile, applied, unsettled })}\n`;
    if (text !== this.#text) {
      this.#text = undefined;
      await writeAtomically(disk, path, `${path}.tmp`, utf8(text));
    }
    this.#text = text;
    this.#ledger = ledger;
  }
}

function storedItem(item: Item): object {
  return item.kind === "permission" ? { ...item, key: item.key.toHex(), rangeEnd: item.rangeEnd.toHex() } : item;
}
