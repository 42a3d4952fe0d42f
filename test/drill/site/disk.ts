/** The volumes of one machine. */
import type { Mount } from "../../robustness/pods/pod.ts";
import { Volume } from "../../robustness/pods/volume.ts";

export class Disk {
  /** The disk's name in the story. */
  readonly name: string;
  readonly data: Volume;
  readonly wal: Volume | undefined;

  constructor(name: string, data: Volume, wal: Volume | undefined) {
    this.name = name;
    this.data = data;
    this.wal = wal;
  }

  get volumes(): Volume[] {
    return this.wal === undefined ? [this.data] : [this.data, this.wal];
  }

  get mounts(): Mount[] {
    return this.volumes.map(({ path }, i) => ({ source: path, target: i === 0 ? "/data" : "/wal" }));
  }
}

/** Makes the disks of a life, and removes them at its end. */
export class Disks {
  readonly #directory: string;
  readonly #sizes: readonly number[];
  readonly #volumes = new Set<Volume>();
  #count = 0;

  /** `sizes` has the size of the data volume, and of the WAL volume if there is one. */
  constructor(directory: string, sizes: readonly number[]) {
    this.#directory = directory;
    this.#sizes = sizes;
  }

  async create(): Promise<Disk> {
    const name = `disk-${++this.#count}`;
    const volumes: Volume[] = [];
    for (const [i, size] of this.#sizes.entries()) {
      volumes.push(await Volume.create(`${this.#directory}/${name}${i === 0 ? "" : "-wal"}`, size));
      this.#volumes.add(volumes[i]!);
    }
    return new Disk(name, volumes[0]!, volumes[1]);
  }

  async remove(volumes: Iterable<Volume> = [...this.#volumes]): Promise<void> {
    for (const volume of volumes) if (this.#volumes.delete(volume)) await volume.remove();
  }
}
