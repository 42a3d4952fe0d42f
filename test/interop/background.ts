import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { connect } from "node:net";
import type { Running } from "./context.ts";
import { delay } from "./process.ts";

/** A program that goes on until it is stopped; what it prints is in a file. */
export class BackgroundProcess implements Running {
  readonly #child: ChildProcess;
  readonly #name: string;
  readonly #logPath: string;
  #isOver = false;

  constructor([program, ...args]: readonly string[], logPath: string) {
    this.#name = [program, ...args].join(" ");
    this.#logPath = logPath;
    const log = openSync(logPath, "w");
    this.#child = spawn(program, args, { stdio: ["ignore", log, log] });
    closeSync(log);
    this.#child.once("exit", () => this.#isOver = true);
  }

  /** Resolves when somebody takes connections at the port of loopback. */
  async listensAt(port: number): Promise<void> {
    while (!await accepts(port)) {
      if (this.#isOver) throw new Error(`${this.#name} has ended\n${this.logTail()}`);
      await delay(20);
    }
  }

  /** Resolves when the program has printed this text. */
  async logs(text: string): Promise<void> {
    while (!this.log().includes(text)) {
      if (this.#isOver) throw new Error(`${this.#name} has ended\n${this.logTail()}`);
      await delay(50);
    }
  }

  log(): string {
    return readFileSync(this.#logPath, "utf8");
  }

  async stop(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    if (this.#isOver) return;
    const ended = new Promise((resolve) => this.#child.once("exit", resolve));
    this.#child.kill(signal);
    await ended;
  }

  logTail(): string {
    const lines = this.log().trimEnd().split("\n").slice(-10);
    return `--- last lines of ${this.#logPath}\n${lines.join("\n")}\n`;
  }
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
}
