/**
 * A disk for a pod: an ext4 in a file, which can be full and can lose power. It is mounted in this process's mount
 * namespace, so the process should have one of its own.
 */
import { dlopen, FFIType, ptr } from "bun:ffi";
import { execFile } from "node:child_process";
import { chmodSync, closeSync, mkdirSync, openSync, rmdirSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { until } from "../../harness/until.ts";

/** The space for the journal and the inodes. A ballast file takes what they leave of it. */
const OVERHEAD_SIZE = 16 << 20;
const EXT4_IOC_SHUTDOWN = 0x8004587d;
const WITHOUT_FLUSH = 2;
const DIRECTORY = "volume";

export class Volume {
  /** The directory to give to a pod. */
  readonly path: string;
  readonly size: number;
  readonly #mountPoint: string;
  readonly #image: string;

  /** An empty volume with exactly `size` bytes of free space. */
  static async create(mountPoint: string, size: number): Promise<Volume> {
    const volume = new Volume(mountPoint, size);
    await run("truncate", "--size", String(size + OVERHEAD_SIZE), volume.#image);
    const layout = ["-b", "4096", "-m", "0", "-N", "1024", "-J", "size=4", "-O", "^resize_inode"];
    await run("mkfs.ext4", "-q", ...layout, "-E", "lazy_itable_init,lazy_journal_init,nodiscard", volume.#image);
    await volume.#mount();
    mkdirSync(volume.path);
    chmodSync(volume.path, 0o700);
    await volume.#occupy("ballast", size);
    await run("sync", "--file-system", mountPoint);
    return volume;
  }

  private constructor(mountPoint: string, size: number) {
    this.path = join(mountPoint, DIRECTORY);
    this.size = size;
    this.#mountPoint = mountPoint;
    this.#image = `${mountPoint}.img`;
  }

  get freeSize(): number {
    const { bavail, bsize } = statfsSync(this.#mountPoint);
    return bavail * bsize;
  }

  /** Another program takes all but `freeSize` bytes, until `release`. */
  async fill(freeSize: number): Promise<void> {
    await this.#occupy("filler", freeSize);
  }

  release(): void {
    rmSync(join(this.#mountPoint, "filler"), { force: true });
  }

  /** No process may write to the other volume meanwhile. */
  async copyFrom(other: Volume): Promise<void> {
    await run("cp", "--archive", `${other.path}/.`, this.path);
    await run("sync", "--file-system", this.#mountPoint);
  }

  /** Discards every write that was not synced. Its pods must have been deleted, after `cutPower`. */
  async restorePower(): Promise<void> {
    await this.#unmount();
    await until(async () => await run("losetup", "--associated", this.#image) === "", "the volume to be released");
    await this.#mount();
  }

  /** From here on nothing reaches the disk. */
  cutPower(): void {
    const { i32, u64, pointer } = FFIType;
    const libc = dlopen("libc.so.6", { ioctl: { args: [i32, u64, pointer], returns: i32 } });
    const descriptor = openSync(this.#mountPoint, "r");
    const result = libc.symbols.ioctl(descriptor, EXT4_IOC_SHUTDOWN, ptr(new Uint32Array([WITHOUT_FLUSH])));
    closeSync(descriptor);
    libc.close();
    if (result !== 0) throw new Error(`cannot shut down the file system at ${this.#mountPoint}`);
  }

  async remove(): Promise<void> {
    await this.#unmount();
    rmSync(this.#image);
  }

  async #occupy(file: string, freeSize: number): Promise<void> {
    const size = this.freeSize - freeSize;
    // A member may take some of the space first; the disk is then full sooner.
    if (size > 0) await run("fallocate", "--length", String(size), join(this.#mountPoint, file)).catch(() => {});
  }

  /** The file is what survives a loss of power, so it need not be synced to the machine's own disk. */
  async #mount(): Promise<void> {
    mkdirSync(this.#mountPoint);
    await run("mount", "-o", "loop,nobarrier,noinit_itable", this.#image, this.#mountPoint);
  }

  /** Every pod's namespace began as a copy of this one. Removing the mount point unmounts it there too. */
  async #unmount(): Promise<void> {
    await run("umount", "--lazy", this.#mountPoint);
    rmdirSync(this.#mountPoint);
  }
}

async function run(program: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(program, args)).stdout;
}
