import { formatSize } from "../../base/text/size.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import { idText } from "../../cluster/membership/mod.ts";
import type { SnapshotView, Transport } from "../../cluster/peer/mod.ts";
import { type Message, MessageType, newMessage } from "../../cluster/raft/mod.ts";
import { TaskGroup } from "../../io/tasks.ts";
import { ProgressLog, SNAPSHOT_RETRY_MS } from "../common/mod.ts";
import type { PositionedSnapshot } from "../database/mod.ts";
import type { OriginReport } from "../integrity/mod.ts";
import type { LogHolds } from "./log_holds.ts";
import { contextOf, isRepair, REPAIR_CONTEXT } from "./snapshot_context.ts";

/** Maximum concurrent snapshot transfers (etcd's value). A further one is reported to Raft as failed. */
const SNAPSHOT_SENDS_MAX = 16;
/**
 * Raft requests the next snapshot within a heartbeat of a failure, and each one costs a checkpoint. So after this many
 * failures in a row (a receiver without disk space, for example), the failure is reported to Raft only after a delay.
 */
const IMMEDIATE_RETRIES_MAX = 3;

export interface SnapshotSenderParts {
  readonly clock: Clock;
  readonly holds: LogHolds;
  readonly log: Logger;
  readonly transport: Transport;
  readonly openSnapshot: () => Promise<PositionedSnapshot>;
  readonly origin: () => OriginReport;
  readonly term: () => number;
  readonly report: (id: bigint, hasArrived: boolean) => void;
}

/**
 * Sends the current database file to a member whose log is too far behind. Raft's message only requests a snapshot. The
 * message that is sent carries the file's own log index, term and Raft configuration.
 */
export class SnapshotSender {
  readonly #parts: SnapshotSenderParts;
  #sendCount = 0;
  /** Failures in a row, by receiver. */
  readonly #failureCounts = new Map<bigint, number>();
  readonly #delayedReports = new Map<bigint, Timer>();
  readonly #tasks: TaskGroup;

  constructor(parts: SnapshotSenderParts) {
    this.#parts = parts;
    this.#tasks = new TaskGroup(parts.clock);
  }

  send(message: Message): void {
    const { holds, report } = this.#parts;
    const { to } = message;
    if (this.#tasks.isStopped || this.#sendCount >= SNAPSHOT_SENDS_MAX) return report(to, false);
    this.#sendCount++;
    this.#delayedReports.get(to)?.cancel();
    // Keep the log entries after the index in Raft's message, even though the file may be newer. Until the receiver
    // responds, Raft continues from that index. If those entries were gone, Raft would request another snapshot as soon
    // as this one has arrived.
    const { index } = message.snapshot!;
    holds.hold(to, { index, snapshotSize: 0 });
    this.#send(message, ({ size }) => holds.hold(to, { index, snapshotSize: size })).then((sentIndex) => {
      const hasArrived = sentIndex !== undefined;
      this.#sendCount--;
      if (this.#tasks.isStopped) return;
      if (!hasArrived) return this.#onFailed(to);
      this.#failureCounts.delete(to);
      this.#delayedReports.delete(to);
      holds.onArrived(to);
      report(to, true);
    });
  }

  #onFailed(to: bigint): void {
    const { holds, report } = this.#parts;
    holds.release(to);
    const count = (this.#failureCounts.get(to) ?? 0) + 1;
    this.#failureCounts.set(to, count);
    if (count <= IMMEDIATE_RETRIES_MAX) return report(to, false);
    this.#delayedReports.get(to)?.cancel();
    this.#delayedReports.set(to, this.#tasks.after(SNAPSHOT_RETRY_MS, () => report(to, false)));
  }

  /**
   * Sends the database to a peer that has requested it for a repair. Returns the database's last log index, or
   * undefined if the transfer failed.
   */
  async sendDatabase(from: bigint, to: bigint): Promise<number | undefined> {
    if (this.#tasks.isStopped || this.#sendCount >= SNAPSHOT_SENDS_MAX) return undefined;
    this.#sendCount++;
    const index = await this.#send({ ...newMessage(MessageType.SNAPSHOT, to), from, term: 1, context: REPAIR_CONTEXT });
    this.#sendCount--;
    return index;
  }

  stop(): void {
    this.#tasks.stop();
    this.#parts.holds.releaseAll();
  }

  /** Returns the log index of the snapshot that was sent, or undefined if the transfer failed. */
  async #send(message: Message, onOpened?: (view: PositionedSnapshot) => void): Promise<number | undefined> {
    const { log, transport, openSnapshot, origin } = this.#parts;
    let view: PositionedSnapshot | undefined;
    try {
      view = await openSnapshot();
      onOpened?.(view);
      const { index, term, confState, v2Store, size } = view;
      const fields = { "snapshot-index": index, "to": idText(message.to), "bytes": size, "size": formatSize(size) };
      log.info("sending database snapshot", fields);
      const snapshot = { index, term, confState, data: v2Store };
      // The `OriginReport` lists the log indexes that each term wrote. It is read after the file is opened, so that it
      // covers all entries in the file.
      const context = isRepair(message) ? message.context : contextOf(origin());
      const progress = new ProgressLog(this.#parts, "still sending database snapshot", {
        "snapshot-index": index,
        "to": fields.to,
      });
      const hasArrived = await transport.sendSnapshot(
        { ...message, snapshot, context },
        withSteps(view, (position) => {
          // The receiver would discard the snapshot, which meanwhile takes its link and this member's disk space.
          if (!isRepair(message) && this.#parts.term() !== message.term) throw new Error("its term has ended");
          progress.update(position, size);
        }),
      );
      if (hasArrived) log.info("sent database snapshot", fields);
      else log.warn("failed to send database snapshot", fields);
      return hasArrived ? index : undefined;
    } catch (error) {
      log.warn("failed to create a database snapshot for a peer", {
        "to": idText(message.to),
        "error": (error as Error).message,
      });
      return undefined;
    } finally {
      await view?.close().catch(() => {});
    }
  }
}

/** Returns a view that calls `onStep` before each read, which fails if that throws. */
function withSteps(view: SnapshotView, onStep: (position: number) => void): SnapshotView {
  return {
    size: view.size,
    async read(target, position) {
      onStep(position);
      return await view.read(target, position);
    },
    close: () => view.close(),
  };
}
