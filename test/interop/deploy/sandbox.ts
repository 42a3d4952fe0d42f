import { readFileSync } from "node:fs";
import { join } from "node:path";
import { until, type Waiting } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import type { Context } from "../context.ts";

const WAIT_MS_MAX = 180_000;
/** For commands in a sandbox, which fail until the programs that they call have started. */
export const IN_SANDBOX: Waiting = { timeoutMs: WAIT_MS_MAX, pollMs: 250, retriesErrors: true };

/**
 * Network, mount and PID namespaces for programs that need root. No packet can leave, /run and /var/lib are empty, and
 * every process in it ends with the case.
 */
export class Sandbox {
  readonly directory: string;
  readonly #context: Context;
  readonly #enter: readonly string[];
  #processCount = 0;

  private constructor(context: Context, pid: string) {
    this.directory = context.directory;
    this.#context = context;
    this.#enter = ["nsenter", "--target", pid, "--mount", "--net", "--pid", `--wd=${context.directory}`];
  }

  static async start(context: Context): Promise<Sandbox> {
    // Until /proc is mounted again, it shows the id that this shell has outside. As process 1 it also reaps orphans.
    const script = `read -r pid _ < /proc/self/stat
      mount -t proc proc /proc; ip link set lo up
      for folder in /run /var/lib /dev/shm; do mount -t tmpfs tmpfs $folder; done
      echo "pid $pid."; sleep infinity & wait`;
    const command = ["unshare", "--fork", "--kill-child", "--pid", "--mount", "--net", "bash", "-ec", script];
    const log = join(context.directory, "sandbox.log");
    context.adopt(new Process(log).launch(command));
    return new Sandbox(
      context,
      await until(() => /pid (\d+)\./.exec(readFileSync(log, "utf8"))?.[1], "the sandbox", IN_SANDBOX),
    );
  }

  /** Returns the standard output. Throws if the command fails. */
  async run(...command: string[]): Promise<string> {
    const [program, ...args] = [...this.#enter, ...command];
    return (await executeOrThrow(program!, args, { timeoutMs: WAIT_MS_MAX })).stdout;
  }

  /** Starts a command, and returns a function that sends it SIGTERM and waits for its end. */
  launch(name: string, ...command: string[]): () => Promise<unknown> {
    const path = join(this.directory, `${name}-${this.#processCount++}`);
    const withPid = ["sh", "-c", 'echo $$ > "$0"; exec "$@"', `${path}.pid`, ...command];
    this.#context.adopt(new Process(`${path}.log`).launch([...this.#enter, ...withPid]));
    return () =>
      this.run("sh", "-c", 'pid=$(cat "$0"); kill $pid && tail -s 0.1 --pid $pid -f /dev/null', `${path}.pid`);
  }
}
