import { formatSize } from "../../base/text/size.ts";
import type { LogFields } from "../../io/log.ts";
import type { Quota } from "../../state/keyspace/mod.ts";

/** The two sizes of the database that etcd reports, in bytes. */
export interface DatabaseSizes {
  /** The file's size, or the data's size if that is larger, since the file grows only at a checkpoint. */
  readonly total: number;
  /** Bytes that the quota counts. */
  readonly inUse: number;
}

export function databaseSizes(fileSize: number, { used, grossSize }: Quota): DatabaseSizes {
  return { total: Math.max(fileSize, grossSize), inUse: used };
}

/** Returns the sizes as log fields, under etcd's names. */
export function sizeFields({ total, inUse }: DatabaseSizes): LogFields {
  return {
    "current-db-size-bytes": total,
    "current-db-size": formatSize(total),
    "current-db-size-in-use-bytes": inUse,
    "current-db-size-in-use": formatSize(inUse),
  };
}
