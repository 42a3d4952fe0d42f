/**
 * `member/history`: a HistoryRecord as one line of JSON. etcd ignores the file. A directory without it, or with a damaged
 * one, is known by its cluster ID alone.
 */
import { type ClusterHistory, type HistoryRecord, isHistory, isSameHistory } from "../../cluster/membership/mod.ts";
import type { Disk } from "../../io/disk.ts";
import { readJsonFile, RecordFile } from "../integrity/mod.ts";

const NAME = "history";

export class HistoryFile extends RecordFile<HistoryRecord> {
  /** `clusterId` is that of the WAL: a file of another cluster is ignored. Rejects with DiskError. */
  static async open(disk: Disk, dataDirectory: string, clusterId: string): Promise<HistoryFile> {
    const directory = `${dataDirectory}/member`;
    const bare: ClusterHistory = { clusterId, marks: {}, ancestors: [] };
    const { history, starts, supersededBy } = await readJsonFile(disk, `${directory}/${NAME}`) ?? {};
    if (!isHistory(history) || !isSameHistory(history, bare) || !Array.isArray(starts)) {
      return new HistoryFile(disk, directory, NAME, { history: bare, starts: [] });
    }
    const reason = typeof supersededBy === "string" ? supersededBy : undefined;
    return new HistoryFile(disk, directory, NAME, { history, starts: starts.map(String), supersededBy: reason });
  }
}
