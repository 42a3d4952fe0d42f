/**
 * Finds the oldest etcd version that can read a WAL. etcd's .proto files annotate each message and field with the
 * version that introduced it.
 */

import { fromBinary, getOption } from "@bufbuild/protobuf";
import { reflect, type ReflectMessage } from "@bufbuild/protobuf/reflect";
import { InternalRaftRequestSchema } from "../../gen/etcdserverpb/raft_internal_pb.ts";
import {
  etcd_version_enum,
  etcd_version_enum_value,
  etcd_version_field,
  etcd_version_msg,
} from "../../gen/versionpb/version_pb.ts";
import { type Entry, EntryType } from "../../cluster/raft/mod.ts";
import { compareVersions, parseSchemaVersion, type SchemaVersion } from "./schema_version.ts";

export class MinimalVersion {
  /** Undefined until an entry requires a version. */
  version: SchemaVersion | undefined;

  add({ type, data }: Entry): void {
    if (type === EntryType.CONF_CHANGE) this.take("3.0");
    else if (type === EntryType.CONF_CHANGE_V2) this.take("3.4");
    else visitRequest(data, this);
  }

  take(text: string): void {
    const version = parseSchemaVersion(text);
    if (version === undefined) return;
    if (this.version === undefined || compareVersions(this.version, version) < 0) this.version = version;
  }
}

function visitRequest(data: Uint8Array, newest: MinimalVersion): void {
  const request = fromBinary(InternalRaftRequestSchema, data);
  if (request.downgradeVersionTest !== undefined) newest.take(request.downgradeVersionTest.ver);
  visitMessage(reflect(InternalRaftRequestSchema, request), newest);
}

/** Visits a message and, recursively, the fields that are set. As in etcd, the elements of lists are skipped. */
function visitMessage(message: ReflectMessage, newest: MinimalVersion): void {
  newest.take(getOption(message.desc, etcd_version_msg));
  for (const field of message.fields) {
    if (!message.isSet(field)) continue;
    newest.take(getOption(field, etcd_version_field));
    if (field.fieldKind === "message") {
      visitMessage(message.get(field), newest);
    } else if (field.fieldKind === "enum") {
      newest.take(getOption(field.enum, etcd_version_enum));
      const value = field.enum.value[message.get(field) as number];
      if (value !== undefined) newest.take(getOption(value, etcd_version_enum_value));
    }
  }
}
