/** `member/users-copy`: which version of the users file this member has last had, in one line of JSON (frozen). */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { parseObject } from "../../base/text/json_text.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import type { Disk } from "../../io/disk.ts";
import type { Copy, CopyStore } from "../../member/mod.ts";

/** Rejects with DiskError, as does `save`. A member with a damaged file counts as a new one. */
export async function openCopyFile(disk: Disk, filePath: string): Promise<CopyStore> {
  const bytes = await readSmallFile(disk, filePath);
  const { digest, base, isEdit, isFollowed, path } = (bytes && parseObject(utf8Text(bytes))) ?? {};
  const isValid = typeof digest === "string" && typeof base === "string" && typeof path === "string";
  const store = {
    last: isValid ? { digest, base, isEdit: isEdit === true, isFollowed: isFollowed === true, path } : undefined,
    async save(copy: Copy): Promise<void> {
      if (store.last !== undefined && textOf(copy) === textOf(store.last)) return;
      await writeAtomically(disk, filePath, `${filePath}.tmp`, utf8(textOf(copy)));
      store.last = copy;
    },
  };
  return store;
}

function textOf({ digest, base, isEdit, isFollowed, path }: Copy): string {
  return `${JSON.stringify({ digest, base, isEdit, isFollowed, path })}\n`;
}
