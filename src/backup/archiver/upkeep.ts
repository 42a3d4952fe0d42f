import { type Condition, condition } from "../../base/conditions/condition.ts";
import { BACKUP_LAG_WARNING_MS } from "../../base/limits.ts";
import { baseReserve, freeSpace } from "../../storage/free_space.ts";
import type { ObserverParts, Poll } from "./observer.ts";

type Kind = "base" | "removal" | "resealing";

/** Returns a warning if the disk is too full for the copy of the database that `uploadBase` makes. Never rejects. */
export async function spaceLack(parts: ObserverParts, poll: Poll): Promise<Condition | undefined> {
  const space = await freeSpace(parts.disk, parts.workDirectory);
  const freeBytes = space.freeSize;
  const neededBytes = poll.status.databaseSize + baseReserve(space, await freeSpace(parts.disk, parts.walDirectory));
  return freeBytes < neededBytes ? condition("BACKUP_LACKS_SPACE", { neededBytes, freeBytes }) : undefined;
}

/** Runs the upload of a base, a removal of expired objects or a step of a key rotation, while the WAL is being archived. */
export class Upkeep {
  /** The work in progress. It does not reject. */
  running: Promise<void> | undefined;
  /** This is set while a base, also a timeline's first, has waited too long for space on the member's disk. */
  spaceWarning: Condition | undefined;
  /** When the base that is due first lacked space, on the monotonic clock. */
  #lackedMs = Infinity;
  readonly #failed = new Set<Kind>();

  /** Whether the last attempt at a base or at a removal has failed. A rotation has a warning of its own. */
  get isFailing(): boolean {
    return this.#failed.has("base") || this.#failed.has("removal");
  }

  /**
   * Records whether the disk lacks the space for a base that is due. The member may be about to free space, by a rewrite
   * or by removing WAL segments, so only a lack that lasts becomes a warning. Returns true when it does.
   */
  noteLack(lack: Condition | undefined, nowMs: number): boolean {
    const wasSilent = this.spaceWarning === undefined;
    this.#lackedMs = lack === undefined ? Infinity : Math.min(this.#lackedMs, nowMs);
    if (!wasSilent || nowMs - this.#lackedMs >= BACKUP_LAG_WARNING_MS) this.spaceWarning = lack;
    return wasSilent && this.spaceWarning !== undefined;
  }

  start(kind: Kind, work: () => Promise<void>, onError: (error: Error) => void): void {
    this.running = work().then(() => void this.#failed.delete(kind), (error) => {
      this.#failed.add(kind);
      onError(error);
    }).finally(() => this.running = undefined);
  }
}
