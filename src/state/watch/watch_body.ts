/** What a transport gets instead of the bytes of a message that is large, or must not be copied. */

/** The events of a message, which the messages of other watchers may have too. */
export interface EncodedEvents {
  /** Events with the same identity and size have the same bytes. */
  readonly identity: object;
  readonly size: number;
  /** Returns false if a value is not in memory. */
  tryCopyTo(target: Uint8Array): boolean;
}

/** A message that is produced while it is sent, so that it is never whole in memory. */
export interface WatchBody {
  /** Exact size of the message in bytes. */
  readonly size: number;
  /** Bytes before the first event. */
  readonly headSize: number;
  /** The bytes after the head. A fragment has none. */
  readonly tail?: EncodedEvents;
  /**
   * After this message the watcher has every event up to this revision, and no later one. 0: it ends inside a revision.
   */
  readonly completeRevision: number;
  /**
   * Writes the next bytes to `target` and returns their number. It returns 0 at the end, and while a disk read is
   * pending (see `whenReadable`). Throws the error of a failed read, or CompactedError if the rows are gone and
   * their copy would have exceeded WATCH_COPIED_SIZE_MAX.
   */
  read(target: Uint8Array): number;
  whenReadable(): Promise<void>;
  /** Starts again at the first byte, after all were read. */
  rewind(): void;
  close(): void;
}
