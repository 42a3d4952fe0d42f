/**
 * bcrypt on threads of their own: neither the event loop nor the runtime's thread pool, which writes the WAL, waits for
 * a password. The threads have normal priority: at a lower one, other programs on the host would starve logins.
 */
import { Worker } from "node:worker_threads";
import { PASSWORD_SIZE_MAX } from "../../base/limits.ts";
import type { PasswordHasher } from "../passwords.ts";
import { threadUrl } from "./threads.ts";

/** One thread is allowed per this many bytes of the process's memory limit. A thread uses about a tenth as much. */
const MEMORY_PER_THREAD = 128 * 1024 * 1024;
/** Milliseconds after which a thread that hashes passwords ends, if there was nothing to hash. */
const PASSWORD_IDLE_MS = 60_000;

/** A task for a worker: it verifies the password if `hash` is given, and otherwise hashes it. */
export interface PasswordTask {
  readonly password: Uint8Array;
  readonly hash?: string;
  readonly cost: number;
}

/** Matches a bcrypt hash with a cost of 4 to 31. As in Go, any version letter is accepted: all are equal since 2014. */
const BCRYPT = /^\$2[a-z]?(\$(?:0[4-9]|[12]\d|3[01])\$[./A-Za-z0-9]{53})/;

/** Returns the maximum number of hashing threads for a process with the given CPU and memory limits. */
export function passwordThreadsMax(cpuLimit: number, memoryLimit: number): number {
  return Math.max(1, Math.floor(Math.min(cpuLimit, memoryLimit / MEMORY_PER_THREAD)));
}

/** Hashes and verifies passwords with bcrypt on worker threads. A call starts a new thread if none is idle. */
export class SystemPasswords implements PasswordHasher {
  readonly concurrency: number;
  /** A stack of idle threads. The most recently used is reused first, so that the others can time out. */
  readonly #idle: Thread[] = [];

  constructor(concurrency: number) {
    this.concurrency = concurrency;
  }

  async hash(password: Uint8Array, cost: number): Promise<string> {
    return await this.#run({ password: keyOf(password), cost }) as string;
  }

  async verify(password: Uint8Array, hash: string): Promise<boolean> {
    const match = BCRYPT.exec(hash);
    if (match === null) return false;
    return await this.#run({ password: keyOf(password), hash: `$2a${match[1]}`, cost: 0 }) as boolean;
  }

  #run(task: PasswordTask): Promise<string | boolean> {
    return (this.#idle.pop() ?? new Thread(this.#idle)).run(task);
  }
}

/** A worker thread that hashes passwords. It does not keep the process running. */
class Thread {
  readonly #worker: Worker;
  #pending: PromiseWithResolvers<string | boolean> | undefined;
  #idleTimer: ReturnType<typeof setTimeout> | undefined;

  /** The thread keeps itself in the `idle` list while it can take a task. */
  constructor(idle: Thread[]) {
    this.#worker = new Worker(threadUrl("io/system/password_worker"));
    let fault: unknown;
    const retire = (): void => {
      if (idle.includes(this)) idle.splice(idle.indexOf(this), 1);
    };
    this.#worker.on("message", (result: string | boolean) => {
      this.#take()?.resolve(result);
      this.#idleTimer = setTimeout(() => {
        retire();
        void this.#worker.terminate();
      }, PASSWORD_IDLE_MS);
      this.#idleTimer.unref();
      idle.push(this);
    });
    this.#worker.on("error", (error) => fault = error);
    this.#worker.on("exit", () => {
      retire();
      this.#take()?.reject(new Error("the thread that hashes passwords has ended", { cause: fault }));
    });
    this.#worker.unref();
  }

  run(task: PasswordTask): Promise<string | boolean> {
    clearTimeout(this.#idleTimer);
    this.#worker.postMessage(task);
    return (this.#pending = Promise.withResolvers<string | boolean>()).promise;
  }

  #take(): PromiseWithResolvers<string | boolean> | undefined {
    const pending = this.#pending;
    this.#pending = undefined;
    return pending;
  }
}

/**
 * Returns the bytes to hash. The library refuses an empty password, so one zero byte replaces it. The hash is the same,
 * because bcrypt appends a zero to a password and repeats the result.
 */
function keyOf(password: Uint8Array): Uint8Array {
  return password.length === 0 ? new Uint8Array(1) : password.slice(0, PASSWORD_SIZE_MAX);
}
