/** Reads a password from a terminal without echo, or else from the next line of standard input. */

import process from "node:process";
import { hasRawBytes, rawBytes, rawText } from "../base/text/raw_text.ts";
import { badArguments } from "./command_line/mod.ts";
import { raiseSignal } from "./raise_signal.ts";

/**
 * A line that is being typed with the terminal's own editing switched off. Terminals then send bytes as keys are
 * pressed, and no signal for Ctrl-C.
 */
export class SecretLine {
  text = "";
  /** The input that followed the end of the line. */
  rest = "";

  /** Applies typed keys to the line. Returns whether it is unfinished, complete, or interrupted with Ctrl-C. */
  type(typed: string): "typing" | "complete" | "interrupted" {
    const keys = [...typed];
    for (const [index, key] of keys.entries()) {
      if (key === "\r" || key === "\n" || key === "\x04") {
        // PowerShell and cmd.exe pipe lines that end in CRLF.
        this.rest = keys.slice(index + (key === "\r" && keys[index + 1] === "\n" ? 2 : 1)).join("");
        return "complete";
      }
      if (key === "\x03") return "interrupted";
      if (key === "\x7f" || key === "\b") this.text = [...this.text].slice(0, -1).join("");
      else if (key === "\x15") this.text = "";
      else this.text += key;
    }
    return "typing";
  }
}

/** `write` shows the prompt. Ctrl-C raises SIGINT in this process, and the promise then never settles. */
export function askSecret(prompt: string, write: (text: string) => void): Promise<string> {
  const { stdin } = process;
  const isTerminal = stdin.isTTY === true;
  const line = new SecretLine();
  return new Promise((resolve, reject) => {
    const end = () => {
      stdin.off("data", onData).off("end", onEnd).off("error", onError).pause();
      for (const signal of ["SIGTERM", "SIGHUP"] as const) process.off(signal, onSignal);
      if (!isTerminal) return;
      stdin.setRawMode(false);
      write("\n");
    };
    const complete = () => {
      // Decode the whole line again, since a multi-byte character may have been split between two reads.
      const text = rawText(rawBytes(line.text));
      if (hasRawBytes(text)) reject(badArguments("the password is not valid UTF-8"));
      else resolve(text);
    };
    const onEnd = () => {
      end();
      complete();
    };
    const onError = (error: Error) => {
      end();
      reject(error);
    };
    const onData = (bytes: Uint8Array | string) => {
      const state = line.type(typeof bytes === "string" ? bytes : rawText(bytes));
      if (state === "typing") return;
      end();
      if (state === "interrupted") return raiseSignal("SIGINT");
      if (line.rest !== "") stdin.unshift(rawBytes(line.rest));
      complete();
    };
    // Restore the terminal before exiting, or it would stay in raw mode and echo nothing.
    const onSignal = (signal: "SIGTERM" | "SIGHUP") => {
      end();
      raiseSignal(signal);
    };
    if (isTerminal) {
      for (const signal of ["SIGTERM", "SIGHUP"] as const) process.on(signal, onSignal);
      stdin.setRawMode(true);
      write(prompt);
    }
    stdin.on("data", onData).on("end", onEnd).on("error", onError).resume();
  });
}
