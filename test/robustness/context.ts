/** What a case is given: fresh directories, free ports, a seed, servers that are ended after it. */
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
  /** The size that the promises are made for, rather than the one that fits into a few minutes. */
  readonly isLong: boolean;
  /** Rounds of kill -9; undefined: as many as the size calls for. */
  readonly rounds: number | undefined;
}

export interface Case extends CaseDescription {
  /** Throws if it fails. What it returns is printed behind its name. */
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

  /** A server that is killed after the case, and whose log may be shown if it fails. */
  adopt<Started extends Running>(server: Started): Started {
    this.#servers.push(server);
    return server;
  }

  /** Runs when the case is over, whatever came of it; the last one first. */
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

/** Repeatable choices (mulberry32). */
export class Random {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** In [0, 1). */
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
