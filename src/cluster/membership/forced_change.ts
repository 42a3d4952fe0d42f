import { WireError, WireReader } from "../../base/varint.ts";

/** raftpb.EntryConfChange. */
const CONF_CHANGE = 1;
/** Tags of the fields ID and Type of raftpb.ConfChange, and the type ConfChangeRemoveNode. */
const ID_TAG = 1 << 3;
const TYPE_TAG = 2 << 3;
const REMOVE_NODE = 1;

/**
 * Whether `--force-new-cluster` wrote this entry, in etcd or here. It removes the other members without a request, so
 * the change has no request ID. The removed members may write other entries at the same positions.
 */
export function isForcedChange({ type, data }: { readonly type: number; readonly data: Uint8Array }): boolean {
  if (type !== CONF_CHANGE) return false;
  const reader = new WireReader(data);
  let hasId = false;
  let isRemoval = false;
  try {
    for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
      if (tag === ID_TAG) hasId = reader.exactUint64() !== 0n;
      else if (tag === TYPE_TAG) isRemoval = reader.uint32() === REMOVE_NODE;
      else reader.skip(tag);
    }
  } catch (error) {
    // A malformed entry has no effect on any member.
    if (error instanceof WireError) return false;
    throw error;
  }
  return isRemoval && !hasId;
}
