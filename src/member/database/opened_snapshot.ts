import type { DatabaseView } from "../../storage/database.ts";
import type { Throttle } from "./checkpoint/pace.ts";
import type { PositionedSnapshot, SnapshotState } from "./database_snapshot.ts";

export type SnapshotBytes = Pick<DatabaseView, "size" | "read" | "close"> & { isOfClient?: boolean };

/** Returns a snapshot of `state` that reads from `bytes`. `onRead` is called at its close, if anything was read. */
export function openedSnapshot(
  bytes: SnapshotBytes,
  state: SnapshotState,
  throttle: Throttle,
  onRead: () => void,
): PositionedSnapshot {
  let wasRead = false;
  return {
    ...state,
    size: bytes.size,
    read(target, position) {
      wasRead = true;
      return bytes.read(target, position);
    },
    leaveToClient: () => void (bytes.isOfClient = true),
    paced(work) {
      throttle.measure(work);
      return throttle.pause();
    },
    close() {
      if (wasRead) onRead();
      wasRead = false;
      return bytes.close();
    },
  };
}
