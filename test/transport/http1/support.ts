/** The engine with the rules for clients and a budget, on streams whose clients follow a script. */

import { bytesFromLatin1, latin1 } from "../../../src/base/bytes.ts";
import type { ByteStream, ByteStreamListener } from "../../../src/io/net.ts";
import { Budget } from "../../../src/transport/admission/mod.ts";
import { CLIENT_RULES, type Http1Exchange, Http1Server } from "../../../src/transport/http1/mod.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

/** What the server finds in a buffer of input that it has kept. */
const OVERWRITTEN = 0xdd;

export class ScriptedStream implements ByteStream {
  readonly remoteAddress: string;
  /** What the client has read. */
  received = "";
  /** How the server has closed the stream, in order. */
  readonly closings: ("end" | "reset" | "destroy")[] = [];
  /** The memory behind every write. */
  readonly buffers = new Set<ArrayBufferLike>();
  /** Bytes that the client reads before it stops. */
  window = Infinity;
  #listener: ByteStreamListener | undefined;
  /** The reads that the server has yet to make. Null is the end of the input. */
  readonly #input: (string | null)[] = [];
  #unsent: Uint8Array | undefined;
  #isPaused = false;

  constructor(remoteAddress: string) {
    this.remoteAddress = remoteAddress;
  }

  // --- For the test.

  get unreadSize(): number {
    return this.#input.reduce((size, piece) => size + (piece?.length ?? 0), 0);
  }

  /** Each piece is one read of the server. */
  send(...pieces: string[]): void {
    this.#input.push(...pieces);
    this.#deliver();
  }

  halfClose(): void {
    this.#input.push(null);
    this.#deliver();
  }

  /** The client reads everything from now on. */
  readAll(): void {
    const unsent = this.#unsent;
    this.window = Infinity;
    if (unsent === undefined) return;
    this.#unsent = undefined;
    this.received += latin1(unsent);
    this.#listener!.onDrain();
  }

  #deliver(): void {
    while (this.#input.length > 0 && !this.#isPaused && !this.closings.includes("destroy")) {
      const piece = this.#input.shift()!;
      if (piece === null) return this.#listener!.onEnd();
      const bytes = bytesFromLatin1(piece);
      this.#listener!.onData(bytes);
      bytes.fill(OVERWRITTEN);
    }
  }

  // --- For the server.

  listen(listener: ByteStreamListener): void {
    this.#listener = listener;
  }

  write(bytes: Uint8Array): boolean {
    if (this.#unsent !== undefined) throw new Error("a write before the last one was taken");
    const size = Math.min(bytes.length, this.window);
    this.buffers.add(bytes.buffer);
    this.window -= size;
    this.received += latin1(bytes.subarray(0, size));
    if (size < bytes.length) this.#unsent = bytes.subarray(size);
    return size === bytes.length;
  }

  keepCopy(): number {
    return (this.#unsent = this.#unsent!.slice()).length;
  }

  end(): void {
    this.closings.push("end");
  }

  reset(): void {
    this.closings.push("reset");
  }

  destroy(): void {
    if (this.closings.includes("destroy")) return;
    this.closings.push("destroy");
    this.#unsent = undefined;
    queueMicrotask(() => this.#listener!.onClose());
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    queueMicrotask(() => this.#deliver());
  }
}

export class ClientPort {
  readonly clock = new SimulatedClock();
  readonly budget: Budget;
  readonly server: Http1Server;
  #count = 0;

  constructor(handler: (exchange: Http1Exchange) => void, budget = new Budget()) {
    this.budget = budget;
    this.server = new Http1Server({ clock: this.clock, budget: this.budget, rules: CLIENT_RULES, handler });
  }

  /** Each client has an address of its own. */
  connect(window = Infinity): ScriptedStream {
    const number = ++this.#count;
    const stream = new ScriptedStream(`10.0.${number >> 8}.${number & 255}:5000`);
    stream.window = window;
    this.server.serve(stream);
    return stream;
  }
}
