import { etcd } from "../session.ts";
import { useLatest, useRunning } from "./use_loaded.ts";

/** Changes of a key within this time are coalesced into one reload. */
const PAUSE_MS = 200;

/** If `isFollowed` is set, calls `run` shortly after the key changes, for as long as the component is mounted. */
export function useChangesOf(key: Uint8Array, isFollowed: boolean, run: () => void): void {
  const latest = useLatest(run);
  useRunning(async (signal) => {
    if (!isFollowed) return;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const look = () => {
      timer = undefined;
      if (!signal.aborted) latest.current();
    };
    try {
      for await (const _ of etcd.watch({ key }, { signal })) timer ??= setTimeout(look, PAUSE_MS);
    } catch {
      // Keep showing the old data. If the error persists, the next load reports it.
    }
  }, []);
}
