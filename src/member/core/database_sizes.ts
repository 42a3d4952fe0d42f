import { formatSize } from "../../base/text/size.ts";
import type { LogFields } from "../../io/log.ts";
import type { Quota } from "../../state/keyspace/mod.ts";

/** The two sizes of the database that etcd reports, in bytes. */
export interface DatabaseSizes {
  /** The file, or what is in use where that is more: the file grows only with a checkpoint. */
  readonly total: number;
  /** Bytes that the quota counts. */
  readonly inUse: number;
}

export function databaseSizes(fileSize: number, { used, grossSize }: Quota): DatabaseSizes {
  return { total: Math.max(fileSize, grossSize), inUse: used };
}

/** The fields by which etcd's log tells of them. */
export function sizeFields({ total, inUse }: DatabaseSizes): LogFields {
  return {
    "current-db-size-bytes": total,
    "current-db-size": formatSize(total),
    "current-db-size-in-use-bytes": inUse,
    "current-db-size-in-use": formatSize(inUse),
  };
}
