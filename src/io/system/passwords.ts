/**
 * bcrypt on threads of their own: neither the event loop nor the runtime's thread pool, which writes the log, waits for a
 * password. The library does it in WebAssembly, as fast as compiled code. One thread per core, with low priority:
 * the event loop always finds a core, and passwords have them all while it needs none.
 */
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";
import { PASSWORD_SIZE_MAX, type PasswordHasher, PasswordsBusyError } from "../passwords.ts";
import { threadUrl } from "./threads.ts";

/** Passwords that wait to be hashed; one more gets "too many requests". Each takes about 60 ms of CPU time. */
export const PASSWORDS_WAITING_MAX = 256;
/** Milliseconds after which a thread that hashes passwords ends, if there was nothing to hash. */
const PASSWORD_IDLE_MS = 60_000;

/** With `hash` it is to be verified, else to be hashed. */
export interface PasswordTask {
  readonly password: Uint8Array;
  readonly hash?: string;
  readonly cost: number;
}

interface Pending {
  readonly task: PasswordTask;
  readonly resolve: (result: string | boolean) => void;
  readonly reject: (reason: Error) => void;
}

/** A form that Go accepts with any letter for the version; they all mean the same since 2014. */
const BCRYPT = /^\$2[a-z]?(\$\d\d\$[./A-Za-z0-9]{53})/;

export class SystemPasswords implements PasswordHasher {
  readonly #threadsMax: number;
  readonly #idle: Thread[] = [];
  #threadCount = 0;
  readonly #waiting: Pending[] = [];

  constructor(threadsMax: number) {
    this.#threadsMax = threadsMax;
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
    if (this.#waiting.length >= PASSWORDS_WAITING_MAX) return Promise.reject(new PasswordsBusyError());
    return new Promise((resolve, reject) => {
      this.#waiting.push({ task, resolve, reject });
      this.#next();
    });
  }

  #next(): void {
    if (this.#waiting.length === 0) return;
    const thread = this.#idle.pop() ?? this.#startThread();
    thread?.run(this.#waiting.shift()!);
  }

  #startThread(): Thread | undefined {
    if (this.#threadCount >= this.#threadsMax) return undefined;
    this.#threadCount++;
    return new Thread({
      onIdle: (thread) => {
        this.#idle.push(thread);
        this.#next();
      },
      onRetire: (thread) => this.#idle.splice(this.#idle.indexOf(thread), 1),
      onEnd: () => {
        this.#threadCount--;
        this.#next();
      },
    });
  }
}

interface ThreadListener {
  /** It takes a task again. */
  onIdle(thread: Thread): void;
  /** It has been idle for long and takes no more tasks. */
  onRetire(thread: Thread): void;
  /** The last call. */
  onEnd(): void;
}

/** One worker. It does not keep the process running. */
class Thread {
  readonly #worker: Worker;
  #pending: Pending | undefined;
  #idleTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(listener: ThreadListener) {
    this.#worker = new Worker(threadUrl("io/system/password_worker"));
    let fault: unknown;
    this.#worker.on("message", (result: string | boolean) => {
      this.#take()?.resolve(result);
      this.#idleTimer = setTimeout(() => {
        listener.onRetire(this);
        void this.#worker.terminate();
      }, PASSWORD_IDLE_MS);
      this.#idleTimer.unref();
      listener.onIdle(this);
    });
    this.#worker.on("error", (error) => fault = error);
    this.#worker.on("exit", () => {
      this.#take()?.reject(new Error("the thread that hashes passwords has ended", { cause: fault }));
      listener.onEnd();
    });
    this.#worker.unref();
  }

  run(pending: Pending): void {
    clearTimeout(this.#idleTimer);
    this.#pending = pending;
    this.#worker.postMessage(pending.task);
  }

  #take(): Pending | undefined {
    const pending = this.#pending;
    this.#pending = undefined;
    return pending;
  }
}

/**
 * What the library takes for these bytes: it refuses the empty password. bcrypt ends each one with a zero and repeats it, so
 * that one zero more makes no difference to the empty one.
 */
function keyOf(password: Uint8Array): Uint8Array {
  return password.length === 0 ? new Uint8Array(1) : password.slice(0, PASSWORD_SIZE_MAX);
}

export const systemPasswords: PasswordHasher = new SystemPasswords(availableParallelism());
