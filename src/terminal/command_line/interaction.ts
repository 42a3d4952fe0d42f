/** How a running command hears from its user: by an interrupt, or by the reply to a prompt. */

import { utf8Text } from "../../base/bytes.ts";
import type { Console } from "./command.ts";

/** Turns an interrupt, such as Ctrl-C, into an abort signal, so that a command can clean up before it exits. */
export class Interruption {
  readonly #abort = new AbortController();
  readonly signal: AbortSignal = this.#abort.signal;
  /** The exit code that a shell would report for the interrupt, or undefined if there has been none. */
  exitCode: number | undefined = undefined;
  /** Stops listening. An interrupt then ends the process again. */
  readonly release: () => void;

  constructor(console: Console) {
    this.release = console.onInterrupt((exitCode) => {
      this.exitCode = exitCode;
      this.#abort.abort();
    });
  }
}

/** Reads the reply to a "[y/N]" prompt from the terminal, and returns whether it is "y" or "yes". */
export async function readConfirmation(console: Console): Promise<boolean> {
  for await (const typed of console.input()) return /^y(?:es)?$/i.test(utf8Text(typed).trim());
  return false;
}
