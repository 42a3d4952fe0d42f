import type { File } from "../io/disk.ts";
import { forwardedFile } from "../io/disk_forward.ts";
import type { Console } from "../terminal/command_line/mod.ts";
import { TransferProgress } from "../terminal/output/mod.ts";

interface Phase {
  readonly direction: "read" | "write";
  readonly bar: TransferProgress;
  readonly total: number;
  done: number;
}

/** Shows a progress bar on a terminal, by counting the bytes read from or written to the files passed to `watch`. */
export class FileProgress {
  /** Called after each read or write that advances the progress bar. It may throw to abort the command. */
  readonly check: () => void;
  readonly #console: Console;
  #phase: Phase | undefined;

  constructor(console: Console, check: () => void = () => {}) {
    this.#console = console;
    this.check = check;
  }

  watch(file: File): File {
    return {
      ...forwardedFile(file),
      read: async (target, position) => this.#count("read", await file.read(target, position)),
      readNow: (target, position) => this.#count("read", file.readNow(target, position)),
      readCached: (target, position) => this.#count("read", file.readCached(target, position) ?? 0) || undefined,
      write: async (data, position) => {
        await file.write(data, position);
        this.#count("write", data.length);
      },
    };
  }

  /** Runs `work`, which reads about `total` bytes, and meanwhile shows a progress bar with the label `what`. */
  reading<T>(what: string, total: number, work: () => Promise<T>): Promise<T> {
    return this.#run("read", what, total, work);
  }

  writing<T>(what: string, total: number, work: () => Promise<T>): Promise<T> {
    return this.#run("write", what, total, work);
  }

  async #run<T>(direction: Phase["direction"], what: string, total: number, work: () => Promise<T>): Promise<T> {
    const bar = new TransferProgress(this.#console, what);
    this.#phase = { direction, bar, total, done: 0 };
    try {
      return await work();
    } finally {
      this.#phase = undefined;
      bar.clear();
    }
  }

  #count(direction: Phase["direction"], size: number): number {
    const phase = this.#phase;
    if (phase?.direction !== direction) return size;
    this.check();
    phase.done = Math.min(phase.total, phase.done + size);
    phase.bar.show(phase.done, phase.total);
    return size;
  }
}
