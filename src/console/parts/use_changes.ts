import { etcd } from "../session.ts";
import { RETRY_MS } from "./follow.ts";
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
    const onChange = () => timer ??= setTimeout(look, PAUSE_MS);
    while (!signal.aborted) {
      try {
        const watch = etcd.watch({ key }, { signal });
        // The key may have changed between the last load and the start of the watch.
        watch.begun.then(onChange, () => {});
        for await (const _ of watch) onChange();
      } catch {
        // The load reports the error, if it persists.
        onChange();
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }, []);
}
