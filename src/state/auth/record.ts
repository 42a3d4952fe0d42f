/**
 * Users and roles as etcd's database holds them (frozen: on disk): the values of its buckets authUsers and authRoles,
 * whose keys are the names.
 *
 *     authpb.User  { name(1) bytes  password(2) bytes  roles(3) string, repeated  options(4) { no_password(1) bool } }
 *     authpb.Role  { name(1) bytes  keyPermission(2), repeated { permType(1) enum  key(2) bytes  range_end(3) bytes } }
 *
 * Fields stand in this order; what is zero or empty is left out, but options are there even when empty. Only users
 * added by etcd 3.3 or before have none. Up to etcd 3.6 a name may be any bytes, which `raw_text.ts` preserves.
 */
import { BOLT_KEY_SIZE_MAX } from "../../base/limits.ts";
import { rawBytes, rawText } from "../../base/text/raw_text.ts";
import { WireReader, WireWriter } from "../../base/varint.ts";
import type { Handles } from "../../base/handles.ts";
import {
  PermissionField,
  PermissionTag,
  RoleField,
  RoleTag,
  UserAddOptionsField,
  UserAddOptionsTag,
  UserField,
  UserTag,
} from "../../gen/fields/authpb.ts";
import type { Permission } from "./permission.ts";

/** The name of a user or role is a key of the database file. */
export const NAME_SIZE_MAX: number = BOLT_KEY_SIZE_MAX;

true satisfies Handles<typeof UserField, "name" | "password" | "roles" | "options">;
true satisfies Handles<typeof UserAddOptionsField, "noPassword">;
true satisfies Handles<typeof RoleField, "name" | "keyPermission">;
true satisfies Handles<typeof PermissionField, "permType" | "key" | "rangeEnd">;

export interface User {
  readonly name: string;
  /** The text of a bcrypt hash; empty when the user has no password. */
  readonly password: Uint8Array;
  /** The role names, sorted by their bytes. */
  readonly roles: readonly string[];
  readonly options: UserOptions | undefined;
}

export interface UserOptions {
  /** The user can authenticate by certificate only. */
  readonly noPassword: boolean;
}

export interface Role {
  readonly name: string;
  /** The permissions, sorted by key. */
  readonly permissions: readonly Permission[];
}

export function encodeUser(user: User): Uint8Array {
  const writer = new WireWriter(160);
  writer.bytesField(UserField.name, rawBytes(user.name));
  writer.bytesField(UserField.password, user.password);
  for (const role of user.roles) writer.messageField(UserField.roles, rawBytes(role));
  if (user.options !== undefined) {
    const options = new WireWriter(2);
    options.boolField(UserAddOptionsField.noPassword, user.options.noPassword);
    writer.messageField(UserField.options, options.view());
  }
  return writer.finish();
}

export function encodeRole(role: Role): Uint8Array {
  const writer = new WireWriter();
  writer.bytesField(RoleField.name, rawBytes(role.name));
  for (const permission of role.permissions) writer.messageField(RoleField.keyPermission, encodePermission(permission));
  return writer.finish();
}

/** authpb.Permission: inside a role, and in responses about one. */
function encodePermission({ type, key, rangeEnd }: Permission): Uint8Array {
  const writer = new WireWriter(64);
  writer.integerField(PermissionField.permType, type);
  writer.bytesField(PermissionField.key, key);
  writer.bytesField(PermissionField.rangeEnd, rangeEnd);
  return writer.finish();
}

/** Reads what etcd wrote, in any order of fields. Throws WireError. */
export function decodeUser(bytes: Uint8Array): User {
  let name = "";
  let password: Uint8Array = new Uint8Array(0);
  let options: UserOptions | undefined;
  const roles: string[] = [];
  const reader = new WireReader(bytes);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === UserTag.name) name = rawText(reader.view());
    else if (tag === UserTag.password) password = reader.copy();
    else if (tag === UserTag.roles) roles.push(rawText(reader.view()));
    else if (tag === UserTag.options) options = readOptions(reader.view(), options);
    else reader.skip(tag);
  }
  return { name, password, roles, options };
}

export function decodeRole(bytes: Uint8Array): Role {
  let name = "";
  const permissions: Permission[] = [];
  const reader = new WireReader(bytes);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === RoleTag.name) name = rawText(reader.view());
    else if (tag === RoleTag.keyPermission) permissions.push(readPermission(reader.view()));
    else reader.skip(tag);
  }
  return { name, permissions };
}

function readOptions(bytes: Uint8Array, before: UserOptions | undefined): UserOptions {
  let noPassword = before?.noPassword ?? false;
  const reader = new WireReader(bytes);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === UserAddOptionsTag.noPassword) noPassword = reader.bool();
    else reader.skip(tag);
  }
  return { noPassword };
}

function readPermission(bytes: Uint8Array): Permission {
  let type = 0;
  let key: Uint8Array = new Uint8Array(0);
  let rangeEnd: Uint8Array = key;
  const reader = new WireReader(bytes);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === PermissionTag.permType) type = reader.int32();
    else if (tag === PermissionTag.key) key = reader.copy();
    else if (tag === PermissionTag.rangeEnd) rangeEnd = reader.copy();
    else reader.skip(tag);
  }
  return { type, key, rangeEnd };
}
