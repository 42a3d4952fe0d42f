/** What a robustness case is given: fresh directories, free ports, a seed, and servers that are killed after it. */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Running } from "../interop/context.ts";
import { MemberProcess } from "../processes/member.ts";
import { type CaseDescription, PROJECT_DIRECTORY } from "../runner/mod.ts";
import type { Server } from "./server.ts";

export interface Settings {
  readonly subject: readonly string[];
  /** Another program, which one member of each cluster runs instead. */
  readonly guest: readonly string[] | undefined;
  readonly seed: number;
  readonly port: number;
  /** Selects the sizes that the manual promises, instead of those that fit in a few minutes. */
  readonly isLong: boolean;
  /** The number of rounds of kills or faults. If it is undefined, the case chooses by `isLong`. */
  readonly rounds: number | undefined;
}

export interface Case extends CaseDescription {
  /** Throws if the case fails. The result is printed after the case's name. */
  run(context: Context): Promise<string>;
}

export interface ServerSettings {
  readonly name?: string;
  /** Default: the subject. */
  readonly command?: readonly string[];
  /** Runs before the server's own command, in its process. */
  readonly wrapper?: readonly string[];
  readonly dataDirectory?: string;
  readonly port?: number;
  readonly flags?: readonly string[];
}

export function directoryOf(port: number, name: string): string {
  return join(PROJECT_DIRECTORY, ".cache", "robustness", String(port), name);
}

export class Context {
  readonly settings: Settings;
  readonly directory: string;
  readonly random: Random;
  readonly #servers: Running[] = [];
  #cleanups: (() => void | Promise<void>)[] = [];
  #nextPort: number;

  constructor(name: string, settings: Settings) {
    this.settings = settings;
    this.directory = directoryOf(settings.port, name);
    this.random = new Random(settings.seed);
    this.#nextPort = settings.port;
    rmSync(this.directory, { recursive: true, force: true });
    mkdirSync(this.directory, { recursive: true });
  }

  takePort(): number {
    return this.#nextPort++;
  }

  /** A server with a data directory of its own, not started yet. */
  server(settings: ServerSettings = {}): Server {
    const name = settings.name ?? `server-${this.#servers.length + 1}`;
    const server = new MemberProcess({
      command: [...(settings.wrapper ?? []), ...(settings.command ?? this.settings.subject)],
      dataDirectory: settings.dataDirectory ?? join(this.directory, name),
      logPath: join(this.directory, `${name}.log`),
      port: settings.port ?? this.takePort(),
      flags: settings.flags,
    });
    return this.adopt(server);
  }

  /** Registers a server to be killed after the case. Its log may be shown if the case fails. */
  adopt<Started extends Running>(server: Started): Started {
    this.#servers.push(server);
    return server;
  }

  /** Registers a cleanup that runs after the case, even if it fails. Cleanups run in reverse order. */
  onEnd(cleanup: () => void | Promise<void>): void {
    this.#cleanups.push(cleanup);
  }

  async end(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.stop("SIGKILL")));
    for (const cleanup of this.#cleanups.reverse()) await cleanup();
    this.#cleanups = [];
  }

  removeFiles(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }

  logTails(): string {
    return this.#servers.slice(-2).map((server) => server.logTail(6)).join("");
  }
}

/** A seeded random number generator (mulberry32). */
export class Random {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** Returns a number in [0, 1). */
  next(): number {
    this.#state = this.#state + 0x6d2b79f5 >>> 0;
    let mixed = Math.imul(this.#state ^ this.#state >>> 15, this.#state | 1);
    mixed ^= mixed + Math.imul(mixed ^ mixed >>> 7, mixed | 61);
    return ((mixed ^ mixed >>> 14) >>> 0) / 2 ** 32;
  }

  /** An integer in [0, bound). */
  below(bound: number): number {
    return Math.floor(this.next() * bound);
  }

  bytes(size: number): Uint8Array {
    const bytes = new Uint8Array(size);
    for (let i = 0; i < size; i++) bytes[i] = this.below(256);
    return bytes;
  }
}

/** Throws with this text unless the condition holds. */
export function check(condition: boolean, otherwise: string): asserts condition {
  if (!condition) throw new Error(otherwise);
}

export function megabytes(size: number): string {
  return `${(size / 2 ** 20).toFixed(0)} MiB`;
}
