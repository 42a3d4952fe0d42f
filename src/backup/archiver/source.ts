/** What an archiver asks of the member whose WAL it reads. Every etcd since 3.5 provides it. */

import type { File } from "../../io/disk.ts";

export interface MemberStatus {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** An ID that changes whenever the member may have restarted, and so may have another data directory. */
  readonly connection: string;
  readonly isLeader: boolean;
  /** A quorum confirmed that the member has applied everything that was committed before the request. */
  readonly isCurrent: boolean;
  /** The member's term. It must not be read before `appliedIndex`. */
  readonly term: number;
  readonly appliedIndex: number;
  readonly revision: number;
  /** The cluster's members, with hexadecimal IDs; undefined if the member could not list them. */
  readonly members?: { readonly peerUrls: readonly string[]; readonly memberIds: readonly string[] } | undefined;
  /** The members' names by their hexadecimal IDs. A member that has never started has an empty one. */
  readonly memberNames?: Readonly<Record<string, string>> | undefined;
  /** Bytes of the database file. */
  readonly databaseSize: number;
  /** The state that a quorum confirmed when the member began to serve, and how long ago. Only Keelson's child gets it. */
  readonly start?: { readonly index: number; readonly revision: number; readonly ageMs: number } | undefined;
}

export interface BackupSource {
  /** Returns the member's status. It waits up to `waitMs` for a quorum to confirm `isCurrent`. */
  status(waitMs: number): Promise<MemberStatus>;
  /** Writes the member's current database to an empty file. */
  saveDatabase(file: File): Promise<void>;
}
