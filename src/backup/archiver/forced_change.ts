import { WireReader } from "../../base/varint.ts";
import { type Entry, EntryType } from "../../cluster/raft/mod.ts";

/** Tags of the fields ID and Type of raftpb.ConfChange, and the type ConfChangeRemoveNode. */
const ID_TAG = 1 << 3;
const TYPE_TAG = 2 << 3;
const REMOVE_NODE = 1;

/**
 * Whether `--force-new-cluster` wrote this entry, in etcd or here. It removes the other members without a request, so the
 * change has no request ID. The removed members may continue the old history.
 */
export function isForcedChange({ type, data }: Entry): boolean {
  if (type !== EntryType.CONF_CHANGE) return false;
  const reader = new WireReader(data);
  let [hasId, isRemoval] = [false, false];
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === ID_TAG) hasId = reader.exactUint64() !== 0n;
    else if (tag === TYPE_TAG) isRemoval = reader.uint32() === REMOVE_NODE;
    else reader.skip(tag);
  }
  return isRemoval && !hasId;
}
