/** What an archiver asks of the member whose WAL it reads. Every etcd since 3.5 provides it. */

import type { File } from "../../io/disk.ts";

export interface MemberStatus {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** Changes whenever the member may have restarted, and so may have another data directory. */
  readonly connection: string;
  readonly isLeader: boolean;
  /** A quorum confirmed that the member has applied everything that was committed before the request. */
  readonly isCurrent: boolean;
  /** Read no earlier than `appliedIndex`. */
  readonly term: number;
  readonly appliedIndex: number;
  readonly revision: number;
  /** Undefined if the member could not list them. IDs are hexadecimal. */
  readonly members?: { readonly peerUrls: readonly string[]; readonly memberIds: readonly string[] } | undefined;
  /** Bytes of the database file. */
  readonly databaseSize: number;
}

export interface BackupSource {
  /** Waits up to `waitMs` for the confirmation behind `isCurrent`. */
  status(waitMs: number): Promise<MemberStatus>;
  /** Writes the member's current database to an empty file. */
  saveDatabase(file: File): Promise<void>;
}
