/** Reads the member list of a data directory before the member has opened it. */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { type ClusterMember, memberFromJson } from "../../cluster/membership/mod.ts";
import type { MembersIn } from "../../config/mod.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { Bucket } from "../../member/mod.ts";
import { BoltDatabase } from "../../storage/bolt/mod.ts";
import { DATABASE_PATH, readRecord } from "./disk_state.ts";

/**
 * Until its first checkpoint, the database lists no member. The list with which the member has founded or joined its
 * cluster counts then. Errors are ignored here, because the member reports an unreadable file when it opens it.
 */
export const recordedMembers: MembersIn = async (dataDir) => {
  const stored = await membersInDatabase(`${dataDir}/${DATABASE_PATH}`).catch(() => []);
  if (stored.length > 0) return stored;
  const { joined, plan } = await readRecord(systemDisk, dataDir).catch(() => undefined) ?? {};
  return joined?.members ?? plan?.founders.map(({ name, peerUrl }) => ({ name, peerUrls: [peerUrl] })) ?? [];
};

async function membersInDatabase(path: string): Promise<ClusterMember[]> {
  const file = await systemDisk.open(path);
  const members: ClusterMember[] = [];
  try {
    const bucket = await (await BoltDatabase.open(file)).bucket(utf8(Bucket.MEMBERS));
    // One step visits far more bytes than any member list has.
    await bucket?.scan().step((bytes, _keyStart, _keySize, start, size) => {
      members.push(memberFromJson(utf8Text(bytes.subarray(start, start + size))));
    });
    return members;
  } finally {
    await file.close();
  }
}
