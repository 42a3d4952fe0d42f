import { spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { onPath, ROOT_USER } from "../runner/mod.ts";
import { check, type Context } from "./context.ts";

/** Skips the case where such a disk cannot be made. */
export function requireNamespaces(): void {
  for (const requirement of [ROOT_USER, onPath("unshare"), onPath("nsenter")]) requirement.provide();
}

/**
 * A small file system that only processes started through `wrapper` see, at `path`: a tmpfs in a mount namespace of its
 * own, which a small process holds while others come and go.
 */
export class SmallDisk {
  readonly path: string;
  readonly wrapper: readonly string[];

  /** Mounts a tmpfs, or, if `mkfs` is the path of such a program, that file system on a loop device. */
  static async mount(
    context: Pick<Context, "directory" | "onEnd">,
    name: string,
    size: number,
    mkfs?: string,
  ): Promise<SmallDisk> {
    const path = `${context.directory}/${name}`;
    mkdirSync(path);
    const mount = mkfs === undefined
      ? `mount -t tmpfs -o size=${size},mode=0700 tmpfs "$1"`
      : `truncate -s ${size} "$1.img" && "$2" -q "$1.img" && mount -o loop "$1.img" "$1" && rm "$1.img"`;
    // `read` ends when this process does, however that comes. The holder has a process group of its own, so it survives
    // a case that is killed, and thaws the disk. A process that waits for a frozen disk could never end.
    const script = `${mount} && echo mounted && { read _; fsfreeze --unfreeze "$1"; } 2> /dev/null`;
    const holder = spawn("unshare", ["-m", "sh", "-c", script, "sh", path, mkfs ?? ""], {
      stdio: ["pipe", "pipe", "pipe"],
      detached: true,
    });
    context.onEnd(() => {
      holder.stdin.end();
    });
    let errors = "";
    holder.stderr.on("data", (data: Uint8Array) => errors += data);
    await new Promise<void>((resolve, reject) => {
      holder.stdout.once("data", () => resolve());
      holder.once("error", reject);
      holder.once("exit", (code) => reject(new Error(`cannot mount ${name} (code ${code}): ${errors.trim()}`)));
    });
    return new SmallDisk(path, ["nsenter", "-m", "-t", String(holder.pid)]);
  }

  private constructor(path: string, wrapper: readonly string[]) {
    this.path = path;
    this.wrapper = wrapper;
  }

  async resize(size: number): Promise<void> {
    await this.run(["mount", "-o", `remount,size=${size}`, this.path]);
  }

  /** While `during` runs, whatever writes to the disk blocks, and cannot be killed. Not for a tmpfs. */
  async frozen<T>(during: () => Promise<T>): Promise<T> {
    await this.run(["fsfreeze", "--freeze", this.path]);
    return await during().finally(() => this.run(["fsfreeze", "--unfreeze", this.path]));
  }

  /** Runs a command where the disk is seen; resolves with its output. */
  async run(command: readonly string[]): Promise<string> {
    const [program, ...args] = [...this.wrapper, ...command];
    const child = spawn(program!, args, { stdio: ["ignore", "pipe", "inherit"] });
    let output = "";
    child.stdout.on("data", (data: Uint8Array) => output += data);
    const code = await new Promise((resolve) => child.once("close", resolve));
    check(code === 0, `${command.join(" ")} ended with ${code}`);
    return output.trim();
  }

  /** Writes a file, "filler", until no more than `left` bytes are free. */
  async fillUp(left: number): Promise<void> {
    const script = 'cat /dev/zero > "$1/filler" 2> /dev/null; truncate -s "-$2" "$1/filler"';
    await this.run(["sh", "-c", script, "sh", this.path, String(left)]);
  }

  async makeRoom(): Promise<void> {
    await this.run(["rm", `${this.path}/filler`]);
  }
}
