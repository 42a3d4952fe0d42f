/** How a running command hears from its user: by an interrupt, or by the reply to a prompt. */

import { utf8Text } from "../../base/bytes.ts";
import { CommandError, type Console } from "./command.ts";

/** Turns an interrupt, such as Ctrl-C, into an abort signal, so that a command can clean up before it exits. */
export class Interruption {
  readonly #abort = new AbortController();
  readonly signal: AbortSignal = this.#abort.signal;
  /** The exit code that a shell would report for the interrupt, or undefined if there has been none. */
  exitCode: number | undefined = undefined;
  /** Stops listening. An interrupt then ends the process again. */
  readonly release: () => void;
  /** Resolves with `exitCode` at the first interrupt. */
  readonly happened: Promise<number>;

  constructor(console: Pick<Console, "onInterrupt">) {
    const { promise, resolve } = Promise.withResolvers<number>();
    this.happened = promise;
    this.release = console.onInterrupt((exitCode) => {
      this.exitCode = exitCode;
      this.#abort.abort();
      resolve(exitCode);
    });
  }

  /** Throws a CommandError with the interrupt's exit code, if there has been an interrupt. */
  check(): void {
    if (this.exitCode !== undefined) throw new CommandError(this.exitCode, "interrupted");
  }

  [Symbol.dispose](): void {
    this.release();
  }
}

/** Asks on the terminal whether to change `cluster`, and returns whether the reply is "y" or "yes". */
export async function askConfirmation(
  console: Console,
  cluster: string,
  question: string,
  stream: "out" | "error" = "error",
): Promise<boolean> {
  console[stream](`Cluster: ${cluster}\n${question} [y/N] `);
  for await (const typed of console.input()) return /^y(?:es)?$/i.test(utf8Text(typed).trim());
  return false;
}
