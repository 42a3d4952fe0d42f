/** Says which keys an archive still needs, by reading all of its objects. */

import type { Archive } from "./archive.ts";
import { unlessDamaged } from "./error.ts";
import { forEachIn, takeInventory } from "./inventory.ts";
import type { Keyring } from "./keyring.ts";
import type { Finding } from "./verify.ts";

/** Returns a finding for each known key of an open archive, or none unless there are several. */
export async function verifyKeys({ keyring, parts }: Archive): Promise<Finding[]> {
  if (keyring === undefined || keyring.sealing.keys.length === 1) return [];
  const counts = new Map<string | undefined, number>();
  for (const batch of await takeInventory(parts)) {
    await forEachIn(batch, async (name) => {
      const key = (await unlessDamaged(keyring.sealing.open(name)))?.key;
      counts.set(key, (counts.get(key) ?? 0) + 1);
    });
  }
  const retired = await keyring.retired();
  return [...new Set([...keyring.earlier, ...keyring.listed])].map((key) => {
    const { kind, text } = usageOf(keyring, key, counts.get(key) ?? 0, retired);
    const position = keyring.listed.indexOf(key) + 1;
    const place = position === 0 ? "not in the key file" : `number ${position} in the key file`;
    return { kind, text: `key ${keyring.fingerprintOf(key)} (${place}) ${text}` };
  });
}

function usageOf(keyring: Keyring, key: string, count: number, retired: readonly string[]): Finding {
  if (key === keyring.current) return { kind: "ok", text: "is the current key" };
  const objects = `${count} ${count === 1 ? "object" : "objects"}`;
  if (keyring.earlier.includes(key)) {
    return { kind: "note", text: `is still in use: its rotation has not finished, and has ${objects} left` };
  }
  if (count > 0) {
    const advice = "Keep it in the key file. The next archiver that starts with it encrypts them again.";
    return { kind: "note", text: `is still in use, by ${objects}. ${advice}` };
  }
  if (retired.includes(key)) return { kind: "ok", text: "is no longer needed" };
  const reason = key === keyring.wanted(retired)
    ? "a rotation to it begins once the archivers of all members have it"
    : "a rotation goes only to the last key of the file";
  return { kind: "note", text: `is not in use: ${reason}` };
}
