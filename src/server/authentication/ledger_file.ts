/**
 * `member/users-applied`: the ledger of the users file as 0.11.0 keeps it, in one line of JSON (frozen). An upgraded
 * member moves it into the cluster's record. It then keeps writing the file for a return to 0.11.0, but marks it with
 * `isCopy`, and never acts on it again. 0.11.0 drops that mark when it writes the file.
 */

import * as v from "valibot";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { parseObject } from "../../base/text/json_text.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import type { Disk } from "../../io/disk.ts";
import type { Logger } from "../../io/log.ts";
import { byId, EMPTY_LEDGER, type Item, type Ledger, type LocalLedger } from "../../member/mod.ts";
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
const FileSchema = v.object({
  usersFile: v.string(),
  applied: ItemList,
  unsettled: ItemList,
  isCopy: v.optional(v.boolean()),
});

export interface LedgerFileParts {
  readonly disk: Disk;
  readonly log: Logger;
  readonly path: string;
  readonly clusterId: string;
  /** The absolute path of the users file. */
  readonly usersFile: string;
}

/** All methods reject with DiskError. */
export class LedgerFile implements LocalLedger {
  readonly #parts: LedgerFileParts;
  earlier: LocalLedger["earlier"];
  /** The content of the file, or undefined if a failed write has left it unknown. */
  #text: string | undefined;

  private constructor(parts: LedgerFileParts) {
    this.#parts = parts;
  }

  static async open(parts: LedgerFileParts): Promise<LedgerFile> {
    const { disk, log, path } = parts;
    const file = new LedgerFile(parts);
    const bytes = await readSmallFile(disk, path);
    if (bytes === undefined) return file;
    file.#text = utf8Text(bytes);
    const { success, output } = v.safeParse(FileSchema, parseObject(file.#text));
    if (!success) {
      log.warn("ignoring the damaged record of the users file on this member's disk", { path });
    } else if (!output.isCopy) {
      const { usersFile, applied, unsettled } = output;
      file.earlier = { ...EMPTY_LEDGER, applied: byId(applied), unsettled: byId(unsettled), path: usersFile };
    }
    return file;
  }

  async save(ledger: Ledger): Promise<void> {
    const { disk, path, clusterId, usersFile } = this.#parts;
    const applied = [...ledger.applied.values()].map(storedItem);
    const unsettled = [...ledger.unsettled.values()].map(storedItem);
    const text = `${JSON.stringify({ clusterId, usersFile, applied, unsettled, isCopy: true })}\n`;
    if (text !== this.#text) {
      this.#text = undefined;
      await writeAtomically(disk, path, `${path}.tmp`, utf8(text));
    }
    this.#text = text;
    this.earlier = undefined;
  }
}

function storedItem(item: Item): object {
  return item.kind === "permission" ? { ...item, key: item.key.toHex(), rangeEnd: item.rangeEnd.toHex() } : item;
}
