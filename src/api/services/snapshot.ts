/**
 * Maintenance.Snapshot: streams the database from a file that does not change meanwhile. The next block is read only
 * when the client has consumed enough of the previous one, so a slow client holds one file and two blocks. Hashing and
 * copying are throttled while the member is busy. The messages are as follows, with protobuf tags in hexadecimal:
 *
 *   SnapshotResponse { 10 remaining_bytes  1a size blob  22 size version }     32 KiB of the file in each
 *   ...
 *   SnapshotResponse { 1a 20 SHA-256 of it all  22 size version }
 */

import type { Handles } from "../../base/handles.ts";
import { SNAPSHOT_BLOCK_SIZE } from "../../base/limits.ts";
import { MAINTENANCE_METADATA } from "../../base/namespace_limits.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { formatSize } from "../../base/text/size.ts";
import { utf8 } from "../../base/bytes.ts";
import { WireWriter } from "../../base/varint.ts";
import { SnapshotResponseField } from "../../gen/fields/etcdserverpb.ts";
import { type Clock, within } from "../../io/clock.ts";
import type { Crypto, DigestStream } from "../../io/crypto.ts";
import type { Logger } from "../../io/log.ts";
import { Scheduler, UNREAD_MS } from "../../transport/admission/mod.ts";
import { ownError, type StreamCall, tryLater } from "../../transport/rpc/call/mod.ts";
import { type DatabaseSnapshot, type MemberDatabase, NoSpace, ProgressLog } from "../../member/mod.ts";

true satisfies Handles<typeof SnapshotResponseField, "header" | "remainingBytes" | "blob" | "version">;

/** The limit on concurrent snapshot streams, each of which holds a file and two blocks. More get RESOURCE_EXHAUSTED. */
export const SNAPSHOT_STREAMS_MAX = 16;

/** The number of file bytes in one message, as in etcd. */
const CHUNK_SIZE = 32 * 1024;

export interface SnapshotOptions {
  readonly clock: Clock;
  readonly crypto: Crypto;
  readonly log: Logger;
}

const TOO_MANY_SNAPSHOTS = tryLater("TOO_MANY_SNAPSHOTS", { detail: SNAPSHOT_STREAMS_MAX });

/** The snapshots that a member is sending to clients. */
export class Snapshots {
  readonly #database: Pick<MemberDatabase, "openSnapshot">;
  readonly #options: SnapshotOptions;
  #openCount = 0;

  constructor(database: Pick<MemberDatabase, "openSnapshot">, options: SnapshotOptions) {
    this.#database = database;
    this.#options = options;
  }

  async send(call: StreamCall): Promise<void> {
    if (this.#openCount === SNAPSHOT_STREAMS_MAX) throw TOO_MANY_SNAPSHOTS;
    this.#openCount++;
    try {
      const snapshot = await this.#database.openSnapshot();
      // `keelson backup run` marks its calls, since a backup's base is never ended.
      if (call.metadata.get(MAINTENANCE_METADATA) === undefined) snapshot.leaveToClient();
      try {
        await new SnapshotStream(call, snapshot, this.#options).run();
      } catch (error) {
        throw error instanceof NoSpace ? ownError("SNAPSHOT_ENDED", { detail: formatSize(error.missingSize) }) : error;
      } finally {
        await snapshot.close();
      }
    } finally {
      this.#openCount--;
    }
  }
}

class SnapshotStream {
  readonly #call: StreamCall;
  readonly #snapshot: DatabaseSnapshot;
  readonly #scheduler: Scheduler;
  readonly #options: SnapshotOptions;
  readonly #version: Uint8Array;
  readonly #digest: DigestStream;
  readonly #writer = new WireWriter(CHUNK_SIZE + 64);
  /** Ends the wait for the client, if there is one. */
  #wake: () => void = () => {};

  constructor(call: StreamCall, snapshot: DatabaseSnapshot, options: SnapshotOptions) {
    this.#call = call;
    this.#snapshot = snapshot;
    this.#scheduler = Scheduler.of(options.clock);
    this.#options = options;
    this.#version = utf8(snapshot.storageVersion);
    this.#digest = options.crypto.sha256Stream();
    call.onDrain(() => this.#wake());
    call.onCancel(() => this.#wake());
  }

  /** Resolves when the call has ended, one way or another. Rejects with the error to respond with. */
  async run(): Promise<void> {
    const { clock, log } = this.#options;
    const { size, storageVersion } = this.#snapshot;
    const startMs = clock.monotonicMs();
    const fields = { "total-bytes": size, size: formatSize(size), "storage-version": storageVersion };
    log.info("sending database snapshot to client", fields);
    if (!await this.#sendFile()) return;
    const digest = this.#digest.digest();
    log.info("sending database sha256 checksum to client", { "total-bytes": size, "checksum-size": digest.length });
    this.#send(0, digest);
    this.#call.end();
    log.info("successfully sent database snapshot to client", {
      ...fields,
      took: formatDuration(clock.monotonicMs() - startMs),
    });
  }

  /** Sends the file. Returns false if the call ended before. */
  async #sendFile(): Promise<boolean> {
    const { size } = this.#snapshot;
    await this.#scheduler.wait(this.#call.budget.time);
    let block = new Uint8Array(Math.min(SNAPSHOT_BLOCK_SIZE, size));
    let spare = new Uint8Array(block.length);
    const progress = new ProgressLog(this.#options, "still sending database snapshot to client");
    let reading = this.#snapshot.read(block, 0);
    for (let position = 0; position < size;) {
      const count = await reading;
      if (count === 0) {
        throw ownError("INTERNAL_ERROR", { detail: `the database file ends at ${position} of ${size} bytes` });
      }
      const filled = block.subarray(0, count);
      [block, spare] = [spare, block];
      // The next block is read while this one is sent. A read error is thrown when the next iteration awaits it.
      const end = position + count;
      reading = end < size ? this.#snapshot.read(block, end) : Promise.resolve(0);
      reading.catch(() => {});
      if (!await this.#sendBlock(filled, position)) {
        // The pending read must finish, because the caller closes the file next.
        await reading.catch(() => {});
        return false;
      }
      position = end;
      progress.update(position, size);
    }
    return true;
  }

  async #sendBlock(block: Uint8Array, position: number): Promise<boolean> {
    const { size } = this.#snapshot;
    await this.#scheduler.wait(this.#call.budget.time);
    for (let offset = 0; offset < block.length; offset += CHUNK_SIZE) {
      const chunk = block.subarray(offset, offset + CHUNK_SIZE);
      let isFlowing = true;
      const pause = this.#snapshot.paced(() => {
        this.#digest.update(chunk);
        isFlowing = this.#send(size - position - offset - chunk.length, chunk);
      });
      if (!isFlowing && !this.#call.isClosed) await this.#untilDrained();
      if (pause !== undefined) await pause;
      if (this.#call.isClosed) return false;
    }
    return true;
  }

  /** Sends one chunk. Returns false under backpressure. */
  #send(remaining: number, blob: Uint8Array): boolean {
    const writer = this.#writer;
    writer.reset();
    writer.integerField(SnapshotResponseField.remainingBytes, remaining);
    writer.bytesField(SnapshotResponseField.blob, blob);
    writer.bytesField(SnapshotResponseField.version, this.#version);
    return this.#call.send(writer.view());
  }

  /** Rejects when the client reads nothing for too long. The HTTP transports would let it pause, as in a watch. */
  async #untilDrained(): Promise<void> {
    const drained = new Promise<true>((resolve) => this.#wake = () => resolve(true));
    const isDrained = await within(this.#options.clock, UNREAD_MS, drained);
    this.#wake = () => {};
    if (isDrained || this.#call.isClosed) return;
    throw ownError("SNAPSHOT_STALLED", { detail: formatDuration(UNREAD_MS) });
  }
}
