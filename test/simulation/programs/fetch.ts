/** A runtime's `fetch`, over HTTP/1.1 on the simulated network, as far as the client uses it. */

import { concatBytes, latin1, utf8 } from "../../../src/base/bytes.ts";
import type { Socket } from "../../../src/client/grpc/socket.ts";
import type { Timer } from "../../../src/io/clock.ts";
import { current } from "../os/current.ts";
import { openSocket } from "../os/system.ts";

/** The default of Node.js, and of operating systems' keepalive probes in browsers. */
const CONNECT_MS = 10_000;
const SILENCE_MS = 45_000;

interface Pooling {
  /** How long an idle connection is kept. */
  readonly idleMs: number;
  /** Which one the next request takes: 0 for the one that has been idle longest, -1 for the one that was used last. */
  readonly position: 0 | -1;
}

/** Runtimes differ in both. A program can neither choose a pooled connection nor close an idle one. */
export const POOLINGS: readonly Pooling[] = [
  { idleMs: 4000, position: 0 },
  { idleMs: 90_000, position: 0 },
  { idleMs: 90_000, position: -1 },
];

interface Connection {
  expiry?: Timer;
  readonly socket: Socket;
  onData?(bytes: Uint8Array): void;
  onClose(error: Error): void;
}

export class SimulatedFetch {
  /** Requests that hold a connection. Idle connections are the runtime's, and keep no process alive. */
  openCount = 0;
  /** By host in the runtime's pool, and by pool for those of `openPool`, each of which serves one host. */
  readonly #idle = new Map<string | AbortSignal, Set<Connection>>();
  /** As browsers and Bun 1.3 do, it sends a request again if a reused connection is lost before the response. */
  readonly #resends: boolean;
  readonly #pooling: Pooling;

  constructor(resends: boolean, pooling: Pooling) {
    this.#pooling = pooling;
    this.#resends = resends;
  }

  #idleIn(pool: string | AbortSignal): Set<Connection> {
    if (this.#idle.has(pool)) return this.#idle.get(pool)!;
    const idle = new Set<Connection>();
    this.#idle.set(pool, idle);
    if (typeof pool !== "string") pool.onabort = () => idle.forEach(({ socket }) => socket.destroy());
    return idle;
  }

  readonly fetch = (url: string, init: RequestInit & { pool?: AbortSignal }): Promise<Response> => {
    const { host, hostname, port, pathname } = new URL(url);
    const body = init.body as Uint8Array;
    const signal = init.signal!;
    const fields = [...init.headers as string[][], ["host", host], ["content-length", body.length]];
    const head = `POST ${pathname} HTTP/1.1\r\n${fields.map(([name, value]) => `${name}: ${value}\r\n`).join("")}\r\n`;
    const idle = this.#idleIn(init.pool ?? host);
    const reused = [...idle].at(this.#pooling.position);
    const { time } = current!;
    if (reused) idle.delete(reused);
    reused?.expiry?.cancel();
    return new Promise((resolve, reject) => {
      const reader = new ResponseReader(resolve);
      const leave = () => {
        this.openCount--;
        timer.cancel();
        signal.removeEventListener("abort", abort);
        Object.assign(connection, { onData: undefined, onClose: () => idle.delete(connection) });
      };
      const fail = (error: Error) => {
        leave();
        connection.socket.destroy();
        if (this.#resends && reused && !reader.hasHead && !signal.aborted) return resolve(this.fetch(url, init));
        reader.end(error);
        reject(error);
      };
      const abort = () => fail(signal.reason);
      const limit = (ms: number) => time.after(ms, () => fail(new TypeError("fetch timed out")));
      const hear = () => (timer.cancel(), void (timer = limit(SILENCE_MS)));
      let timer = limit(reused ? SILENCE_MS : CONNECT_MS);
      const connection: Connection = reused ?? {
        onClose: fail,
        socket: openSocket({ host: hostname, port: Number(port) }, {
          onOpen: hear,
          onData: (bytes) => connection.onData?.(bytes),
          onClose: (cause) => connection.onClose(new TypeError("fetch failed", { cause })),
        }),
      };
      connection.onClose = fail;
      connection.onData = (bytes) => {
        hear();
        if (!reader.take(bytes)) return;
        leave();
        if (reader.isLast) return connection.socket.destroy();
        idle.add(connection);
        connection.expiry = time.after(
          this.#pooling.idleMs,
          () => (idle.delete(connection), connection.socket.destroy()),
        );
      };
      this.openCount++;
      signal.addEventListener("abort", abort);
      connection.socket.write(concatBytes([utf8(head), body]));
    });
  };
}

/** The runtime's own `Response` would wait for the real event loop. */
class ResponseReader {
  hasHead = false;
  /** Of its connection. */
  isLast = false;
  readonly #onHead: (response: Response) => void;
  #input = "";
  /** Undefined: the body comes in chunks. */
  #size: number | undefined;
  readonly #pieces: Uint8Array[] = [];
  #end: { error?: Error } | undefined;
  #wake = () => {};

  constructor(onHead: (response: Response) => void) {
    this.#onHead = onHead;
  }

  /** True once the response is complete. */
  take(bytes: Uint8Array): boolean {
    this.#input += latin1(bytes);
    if (!this.hasHead && this.#input.includes("\r\n\r\n")) this.#takeHead();
    while (this.hasHead && this.#end === undefined) {
      const start = this.#size === undefined ? this.#input.indexOf("\r\n") + 2 : 0;
      const size = this.#size ?? parseInt(this.#input, 16);
      const end = start + size + (start && 2);
      if (start === 1 || !(this.#input.length >= end)) break;
      if (size > 0) this.#pieces.push(new Uint8Array(Buffer.from(this.#input.slice(start, start + size), "latin1")));
      this.#input = this.#input.slice(end);
      if (size === 0 || this.#size !== undefined) this.end();
    }
    this.#wake();
    return this.#end !== undefined;
  }

  end(error?: Error): void {
    this.#end = { error };
    this.#wake();
  }

  #takeHead(): void {
    const [head] = this.#input.split("\r\n\r\n", 1);
    const status = Number(head.split(" ")[1]);
    const size = /^content-length: (\d+)/im.exec(head)?.[1];
    this.#input = this.#input.slice(head.length + 4);
    this.#size = size === undefined ? undefined : Number(size);
    this.hasHead = true;
    this.isLast = /^connection: close/im.test(head);
    const read = async () => {
      while (this.#pieces.length === 0 && !this.#end) await new Promise<void>((resolve) => this.#wake = resolve);
      if (this.#pieces.length === 0 && this.#end!.error) throw this.#end!.error;
      return { done: this.#pieces.length === 0, value: this.#pieces.shift()! };
    };
    const arrayBuffer = async () => {
      const pieces = [];
      for (let next = await read(); !next.done; next = await read()) pieces.push(next.value);
      return concatBytes(pieces);
    };
    const text = async () => latin1(await arrayBuffer());
    const body = { getReader: () => ({ read }) };
    const headers = { get: (name: string) => new RegExp(`^${name}: (.*)`, "im").exec(head)?.[1] ?? null };
    this.#onHead({ ok: status === 200, status, url: "", headers, body, arrayBuffer, text } as unknown as Response);
  }
}
