/** The process of the well-behaved client, seen from a case. */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import process from "node:process";
import type { Readable, Writable } from "node:stream";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { within } from "../harness/until.ts";
import { TooSlow } from "../runner/mod.ts";
import { check, type Context } from "./context.ts";

/** What was measured since the last lap. */
export interface Lap {
  /** The latency of each put and read. */
  readonly callsMs: number[];
  /** The first failure. */
  failure?: string;
}

/** This is far above any latency that a busy machine causes. Most clients would have timed out by then. */
const CALL_MS_MAX = 10_000;

export class Bystander {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: AsyncIterator<string>;
  #lapBeganMs = performance.now();

  /** `wrapper` runs before its own command, in its process. */
  static async start(context: Context, port: number, wrapper: readonly string[] = []): Promise<Bystander> {
    const bystander = new Bystander(port, wrapper);
    context.onEnd(() => bystander.stop());
    await bystander.lap();
    return bystander;
  }

  private constructor(port: number, wrapper: readonly string[]) {
    const program = fileURLToPath(new URL("bystander.ts", import.meta.url));
    const words = [...wrapper, process.execPath, program, String(port)];
    this.#child = spawn(words[0]!, words.slice(1), { stdio: ["pipe", "pipe", "inherit"] });
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
  }

  /** The latencies since the last lap, in ascending order. Throws if a call has failed, or is far too slow. */
  async lap(): Promise<number[]> {
    this.#child.stdin.write("\n");
    const { value, done } = await within(2 * CALL_MS_MAX, this.#lines.next());
    check(done !== true, "the well-behaved client has ended");
    const { callsMs, failure } = JSON.parse(value) as Lap;
    check(failure === undefined, `the well-behaved client failed: ${failure}`);
    const lapMs = performance.now() - this.#lapBeganMs;
    this.#lapBeganMs += lapMs;
    const longestMs = callsMs.sort((a, b) => a - b).at(-1)!;
    if (longestMs >= CALL_MS_MAX) throw new TooSlow(`the well-behaved client waited ${longestMs.toFixed(0)} ms`, lapMs);
    return callsMs;
  }

  stop(): void {
    this.#child.kill("SIGKILL");
  }

  /** Like `lap`, for a report. */
  async longestMs(): Promise<number> {
    return Math.round((await this.lap()).at(-1)!);
  }
}
