/** The process of the well-behaved client, seen from a case. */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import process from "node:process";
import type { Readable, Writable } from "node:stream";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { check, type Context } from "./context.ts";

/** What was measured since the last lap. */
export interface Lap {
  readonly puts: Latencies;
  readonly reads: Latencies;
  /** How long each call took, of either kind. */
  readonly callsMs: readonly number[];
  readonly failures: readonly string[];
}

export interface Latencies {
  readonly count: number;
  readonly longestMs: number;
  readonly medianMs: number;
}

export class Bystander {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: AsyncIterator<string>;

  /** `wrapper` runs before its own command, in its process. */
  static async start(context: Context, port: number, wrapper: readonly string[] = []): Promise<Bystander> {
    const bystander = new Bystander(port, wrapper);
    context.onEnd(() => void bystander.#child.kill("SIGKILL"));
    await bystander.lap();
    return bystander;
  }

  private constructor(port: number, wrapper: readonly string[]) {
    const program = fileURLToPath(new URL("bystander.ts", import.meta.url));
    const words = [...wrapper, process.execPath, program, String(port)];
    this.#child = spawn(words[0]!, words.slice(1), { stdio: ["pipe", "pipe", "inherit"] });
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
  }

  /** What was measured so far, or once there were so many calls of each kind. */
  async lap(count = 0): Promise<Lap> {
    this.#child.stdin.write(`${count}\n`);
    const { value, done } = await this.#lines.next();
    check(done !== true, "the well-behaved client has ended");
    return JSON.parse(value) as Lap;
  }
}
