import { partitionPoint } from "../../base/binary_search.ts";
import { compareBytes, equalBytes, isFromKey, successor } from "../../base/bytes.ts";
import { Type } from "../../gen/fields/authpb.ts";
import { goSort } from "./go_sort.ts";

/** A permission of an unknown type is stored unchanged, and permits nothing. */
export const PermissionType = Type;

/** What a role may do with a range of keys. */
export interface Permission {
  readonly type: number;
  readonly key: Uint8Array;
  /** As in a RangeRequest: empty for the one key, a single zero byte for everything from the key on. */
  readonly rangeEnd: Uint8Array;
}

/** The root role always has this permission for all keys, whatever was granted to it. */
export const ROOT_PERMISSION: Permission = {
  type: PermissionType.READWRITE,
  key: new Uint8Array(0),
  rangeEnd: Uint8Array.of(0),
};

/** Returns the exclusive end of a permission's range, or undefined if the range is open-ended. */
export function endOf({ key, rangeEnd }: Permission): Uint8Array | undefined {
  if (rangeEnd.length > 0) return isFromKey(rangeEnd) ? undefined : rangeEnd;
  return successor(key);
}

/** A permission can be granted only for a range that contains at least one possible key. */
export function isValidRange(key: Uint8Array, rangeEnd: Uint8Array): boolean {
  if (key.length === 0) return false;
  return rangeEnd.length === 0 || compareBytes(key, rangeEnd) < 0 || isFromKey(rangeEnd);
}

/**
 * Returns a role's permissions after a grant, sorted by key. As in etcd, the grant replaces an existing permission for
 * the same range only if that is the first permission with this start key. Otherwise it is added as a duplicate.
 */
export function withPermission(permissions: readonly Permission[], granted: Permission): readonly Permission[] {
  const index = lowerBound(permissions, granted.key);
  if (index < permissions.length && isOfRange(permissions[index], granted.key, granted.rangeEnd)) {
    return permissions.with(index, granted);
  }
  return goSort([...permissions, granted], (a, b) => compareBytes(a.key, b.key) < 0);
}

/**
 * Returns whether a grant that should narrow the access to a range would leave the old permission for that range in
 * place (see `withPermission`).
 */
export function failsToReduce(permissions: readonly Permission[], granted: Permission): boolean {
  if (granted.type === PermissionType.READWRITE) return false;
  return withPermission(permissions, granted)
    .some((kept) => kept.type !== granted.type && isOfRange(kept, granted.key, granted.rangeEnd));
}

/** The permissions of a role without those of exactly this range. */
export function withoutPermission(
  permissions: readonly Permission[],
  key: Uint8Array,
  rangeEnd: Uint8Array,
): readonly Permission[] {
  return permissions.filter((permission) => !isOfRange(permission, key, rangeEnd));
}

function isOfRange(permission: Permission, key: Uint8Array, rangeEnd: Uint8Array): boolean {
  return equalBytes(permission.key, key) && equalBytes(permission.rangeEnd, rangeEnd);
}

function lowerBound(permissions: readonly Permission[], key: Uint8Array): number {
  return partitionPoint(permissions, (permission) => compareBytes(permission.key, key) < 0);
}
