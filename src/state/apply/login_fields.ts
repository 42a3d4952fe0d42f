/**
 * Our fields of etcd's InternalAuthenticateRequest (frozen). etcd skips them, and an old WAL may lack some:
 *
 *     double wall_ms = 1000;
 *     double ttl_ms = 1001;
 *     string user = 1002;
 *     string secret_digest = 1003;
 *     string ended_token = 1004;
 *     double login_index = 1005;
 *
 * An entry with a user or an ended token leaves etcd's `name` and `simple_token` empty, so those programs see a failed
 * login.
 */
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";

const NUMBER_FIELDS = new Map([[1000, "wallMs"], [1001, "ttlMs"], [1005, "loginIndex"]] as const);
const TEXT_FIELDS = new Map([[1002, "user"], [1003, "secretDigest"], [1004, "endedToken"]] as const);

export interface LoginFields {
  /**
   * The proposer's wall clock, and its `--auth-token-ttl`. A member may apply the entry hours later, in a replay or
   * when it catches up, and would otherwise revive an expired token.
   */
  wallMs?: number;
  ttlMs?: number;
  /**
   * These replace etcd's `name` and `simple_token`. The entry has only a digest of the token's random part, so it
   * cannot be used as a credential.
   */
  user?: string;
  secretDigest?: string;
  /** Set if the entry is a logout: the key under which the token table stores the token. */
  endedToken?: string;
  /** Set if the entry is a logout: the log index of the token's login. */
  loginIndex?: number;
}

export function withLoginFields(request: Uint8Array, fields: LoginFields): Uint8Array {
  const writer = new BinaryWriter().raw(request);
  for (const [field, name] of NUMBER_FIELDS) {
    if (fields[name] !== undefined) writer.tag(field, WireType.Bit64).double(fields[name]);
  }
  for (const [field, name] of TEXT_FIELDS) {
    if (fields[name] !== undefined) writer.tag(field, WireType.LengthDelimited).string(fields[name]);
  }
  return writer.finish();
}

/** Reads Keelson's additional fields from an encoded InternalAuthenticateRequest, which must be well-formed. */
export function loginFieldsOf(request: Uint8Array): LoginFields {
  const fields: LoginFields = {};
  for (const reader = new BinaryReader(request); reader.pos < reader.len;) {
    const [field, type] = reader.tag();
    const number = NUMBER_FIELDS.get(field as never);
    const text = TEXT_FIELDS.get(field as never);
    if (number !== undefined && type === WireType.Bit64) fields[number] = reader.double();
    else if (text !== undefined && type === WireType.LengthDelimited) fields[text] = reader.string();
    else reader.skip(type, field);
  }
  return fields;
}
