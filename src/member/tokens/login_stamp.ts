/**
 * The time of a login, in its entry. A member may apply that entry hours later, in a replay or when it catches up, and would
 * otherwise revive an expired token.
 *
 * The stamp is two more fields of etcd's InternalAuthenticateRequest, which etcd and earlier releases skip (frozen):
 *
 *     double wall_ms = 1000;
 *     double ttl_ms = 1001;
 */
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";

const WALL_FIELD = 1000;
const TTL_FIELD = 1001;

export interface LoginStamp {
  /** The proposer's wall clock, and its `--auth-token-ttl`. */
  readonly wallMs: number;
  readonly ttlMs: number;
}

export function stampLogin(request: Uint8Array, { wallMs, ttlMs }: LoginStamp): Uint8Array {
  const writer = new BinaryWriter().raw(request);
  return writer.tag(WALL_FIELD, WireType.Bit64).double(wallMs).tag(TTL_FIELD, WireType.Bit64).double(ttlMs).finish();
}

/** `request` must be well-formed. Undefined if etcd or an earlier release has proposed it. */
export function stampOf(request: Uint8Array): LoginStamp | undefined {
  let wallMs = NaN, ttlMs = NaN;
  for (const reader = new BinaryReader(request); reader.pos < reader.len;) {
    const [field, type] = reader.tag();
    if (field === WALL_FIELD && type === WireType.Bit64) wallMs = reader.double();
    else if (field === TTL_FIELD && type === WireType.Bit64) ttlMs = reader.double();
    else reader.skip(type, field);
  }
  return Number.isFinite(wallMs) && Number.isFinite(ttlMs) ? { wallMs, ttlMs } : undefined;
}
