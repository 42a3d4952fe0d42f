/** How full a member's disk or memory truly is, by the formulas of docs/capacity.md, and a client that fills them. */

import { KV } from "../../../../src/client/messages/mod.ts";
import { DATA_DIRECTORY } from "../machine.ts";
import type { Connection } from "./connection.ts";
import { type Hardware, type Member, putOf, type Rig, times } from "./rig.ts";

export const LOAD_PREFIX = "/load/";
/** The 300 MB that a member sets aside of its memory, and the 256 MB by which its WAL may grow, in a deployment. */
const MEMORY_RESERVE_SIZE = 300_000;
const WAL_GROWTH_SIZE = 256_000;

export interface Resource {
  readonly name: "disk" | "memory";
  readonly hardware: Hardware;
  /** The rows of one write, which takes about a fiftieth of the resource. */
  readonly rows: Rows;
  /** By how much a level may differ from its threshold. */
  readonly tolerance: number;
  /** Each is 1 where the member should warn, should be full, and counts as 100 % full for automatic compaction. */
  levels(member: Member): { low: number; full: number; compaction: number };
  enlarge(member: Member, factor: number): void;
}

export interface Rows {
  readonly count: number;
  readonly keySize: number;
  readonly valueSize: number;
}

export function drawResource({ random }: Rig, name: Resource["name"]): Resource {
  if (name === "disk") {
    const freeSize = random.pick([2_400_000, 3_200_000]);
    const rows = { count: 4, keySize: 20, valueSize: freeSize / 400 };
    const enlarge = ({ computer }: Member, factor: number) =>
      computer.resizeVolume(factor * computer.volumeSize, computer.foreignSize);
    return { name, hardware: { freeSize }, rows, tolerance: 0.04, levels: diskLevels, enlarge };
  }
  const memoryLimit = random.pick([800_000, 1_200_000]);
  const keySize = random.pick([100, 600]);
  const rows = { count: Math.round(memoryLimit / 130 / (keySize + 100)), keySize, valueSize: 10 };
  const enlarge = ({ computer }: Member, factor: number) => void (computer.memoryLimit *= factor);
  return { name, hardware: { memoryLimit }, rows, tolerance: 0.01, levels: memoryLevels, enlarge };
}

function memoryLevels({ process: { store }, computer: { memoryLimit } }: Member): ReturnType<Resource["levels"]> {
  const rest = Math.max(memoryLimit - MEMORY_RESERVE_SIZE, memoryLimit / 2);
  const full = store!.unevictableSize / Math.min(2 / 3 * rest, rest - store!.tombstonesSize);
  return { low: full / 0.75, full, compaction: full / 0.95 };
}

function diskLevels({ process: { store }, computer: { volume, volumeSize } }: Member): ReturnType<Resource["levels"]> {
  const sizeOf = (file: string): number => volume.peek(`${DATA_DIRECTORY}/member/${file}`)?.length ?? 0;
  // A rewrite gives back what it takes, and the index file makes way.
  const freeSize = volume.room + sizeOf("snap/tmp-db") + sizeOf("index");
  const capacity = freeSize + sizeOf("snap/db");
  const { storedSize, unwrittenSize } = store!;
  return {
    low: 2.3 * storedSize / capacity,
    full: 1 - (freeSize - unwrittenSize - 0.05 * volumeSize) / volumeSize,
    compaction: 2.1 * storedSize / Math.max(capacity - WAL_GROWTH_SIZE, 0.75 * capacity),
  };
}

/** Puts the rows of group number `group`. */
export function writeGroup(connection: Connection, { count, keySize, valueSize }: Rows, group: number) {
  const success = times(count, (i) => ({
    request_put: putOf(`${LOAD_PREFIX}${group}-${i}-`.padEnd(keySize, "k"), valueSize),
  }));
  return connection.call(KV.txn, { success });
}
