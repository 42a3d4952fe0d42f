/**
 * The ways in which one request can be sent.
 *
 * Differences from etcd:
 * - A gRPC request without `:authority` is served, as by etcd 3.7.1. etcd 3.7.5 refuses it.
 * - HTTP/1 is parsed more strictly. These get 400, although etcd accepts them: folded header lines; a repeated
 *   `Content-Length`, or one beside `Transfer-Encoding`; a space after a chunk's size.
 * - HTTP/1.0 connections are closed after one response, even with `Connection: keep-alive`.
 * - A client that closes its sending side gets a response that is ready within 100 ms; etcd cancels the call at once.
 * - An offer to upgrade a POST to a WebSocket is ignored; etcd refuses the request.
 * - Trailers after a gRPC request are ignored; etcd executes the call and closes the connection.
 */
import type { Socket } from "node:net";

export type Field = readonly [name: string, value: string];

/** What a request says, whatever its form. */
export interface HttpMessage {
  readonly method: string;
  readonly path: string;
  readonly fields: readonly Field[];
  readonly body: Buffer;
  /** For a response that has no end: whether this much of its body is all that is expected. */
  readonly isEnough?: (body: Buffer) => boolean;
}

export interface Reply {
  /** The status, or what came in its place. */
  readonly status: string;
  readonly body: Buffer;
}

/** One departure from the plain form. Two of the same aspect exclude each other. */
export interface Variation<Plan> {
  readonly name: string;
  readonly aspect: string;
  /** Further aspects that it cannot be combined with. */
  readonly excludes?: readonly string[];
  /** A server may refuse this form, or assume that its client has disconnected. See the list above. */
  readonly mayFail?: true;
  readonly plan: Partial<Plan>;
}

export interface Form {
  readonly name: string;
  readonly mayFail: boolean;
  /** `socket` is connecting, and is closed by the caller. */
  send(socket: Socket, message: HttpMessage): Promise<Reply>;
}

export interface Forms {
  readonly plain: Form;
  readonly alone: readonly Form[];
  readonly pairs: readonly Form[];
  /** Their bodies are incomplete or malformed. */
  readonly broken: readonly Form[];
}

export function formsOf<Plan>(
  version: string,
  variations: readonly Variation<Plan>[],
  faults: readonly (readonly Variation<Plan>[])[],
  send: (socket: Socket, message: HttpMessage, plan: Partial<Plan>) => Promise<Reply>,
): Forms {
  const formOf = (...parts: readonly Variation<Plan>[]): Form => ({
    name: [version, ...parts.map(({ name }) => name)].join(" + "),
    mayFail: parts.some(({ mayFail }) => mayFail),
    send: (socket, message) => send(socket, message, Object.assign({}, ...parts.map(({ plan }) => plan))),
  });
  const excludes = (a: Variation<Plan>, b: Variation<Plan>) => a.aspect === b.aspect || a.excludes?.includes(b.aspect);
  return {
    plain: formOf(),
    alone: variations.map((variation) => formOf(variation)),
    pairs: variations.flatMap((a, i) =>
      variations.slice(i + 1).filter((b) => !excludes(a, b) && !excludes(b, a)).map((b) => formOf(a, b))
    ),
    broken: faults.map((parts) => formOf(...parts)),
  };
}

/** A server that sends nothing for this long is considered hung. */
const SILENCE_MS_MAX = 20_000;

/** The bytes that arrive on a socket, for one reader. */
export class Received {
  bytes: Buffer = Buffer.alloc(0);
  #isOver = false;
  #wake = () => {};

  constructor(socket: Socket) {
    const end = () => {
      this.#isOver = true;
      this.#wake();
    };
    socket.setNoDelay().setTimeout(SILENCE_MS_MAX).on("timeout", end).on("error", end).on("end", end).on("close", end);
    socket.on("data", (bytes: Buffer) => {
      this.bytes = Buffer.concat([this.bytes, bytes]);
      this.#wake();
    });
  }

  /** The next `size` bytes; undefined if the connection ends first. */
  async take(size: number): Promise<Buffer | undefined> {
    while (this.bytes.length < size) if (!await this.more()) return undefined;
    const taken = this.bytes.subarray(0, size);
    this.bytes = this.bytes.subarray(size);
    return taken;
  }

  /** The text up to and including `end`; undefined if the connection ends first. */
  async takeThrough(end: string): Promise<string | undefined> {
    while (!this.bytes.includes(end)) if (!await this.more()) return undefined;
    return (await this.take(this.bytes.indexOf(end) + end.length))!.toString("latin1");
  }

  /** Waits for more bytes, or for the end. False: the connection has ended. */
  async more(): Promise<boolean> {
    if (this.#isOver) return false;
    await new Promise<void>((resolve) => this.#wake = resolve);
    return true;
  }
}

export function piecesOf(bytes: Buffer, size: number): Buffer[] {
  return Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) => bytes.subarray(i * size, (i + 1) * size));
}

/** Writes so that lines, lengths and frame headers are split between reads. */
export async function trickle(socket: Socket, bytes: Buffer): Promise<void> {
  const size = Math.max(3, Math.ceil(bytes.length / 60));
  for (const piece of piecesOf(bytes, size)) {
    await new Promise((resolve) => socket.write(piece, () => setImmediate(resolve)));
  }
}

/** Long enough for a server to act on a head alone, if it is going to. */
export const LATE_MS = 20;
