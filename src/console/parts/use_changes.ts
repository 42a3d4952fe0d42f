import { etcd } from "../session.ts";
import { useLatest, useRunning } from "./use_loaded.ts";

/** Milliseconds in which a key may change as often as it likes before the user looks at it again. */
const PAUSE_MS = 200;

/** Calls `run` soon after a key has changed, for as long as the part is shown and if `isFollowed`. */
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
      // What is shown stays; the next look at it says what is wrong.
    }
  }, []);
}
