/** Response bodies that are made while the client reads them. */

import type { Pacing } from "../../transport/admission/mod.ts";
import type { Piece } from "./format.ts";
import type { Outlet } from "./outlet.ts";

/** Milliseconds without the client taking anything of such a response, after which it is given up and its rows are released. */
const PIECED_RESPONSE_STALL_MS = 5 * 60 * 1000;

/** A response of status 200 whose bytes are made already. An outlet that takes them at once needs no web stream. */
export class ReadyResponse extends Response {
  readonly bodySize: number;
  readonly #bytes: Uint8Array;
  readonly #onEnd: () => void;

  /** `onEnd` is as for `responseStream`. */
  constructor(bytes: Uint8Array, headers: Readonly<Record<string, string>>, onEnd: () => void) {
    super(null, { headers: { ...headers, "content-length": String(bytes.length) } });
    this.bodySize = bytes.length;
    this.#bytes = bytes;
    this.#onEnd = onEnd;
  }

  /** Writes the body in one piece. */
  sendTo(outlet: Outlet): void {
    let timer: ReturnType<typeof setTimeout> | undefined, isOver = false;
    const end = (how?: "end" | "abort"): void => {
      if (isOver) return;
      isOver = true;
      clearTimeout(timer);
      this.#onEnd();
      if (how !== undefined) outlet[how]();
    };
    outlet.listen({ onDrain: () => timer !== undefined && end("end"), onGone: () => end() });
    if (isOver) return;
    outlet.respond(this.status, this.headers);
    if (outlet.write(this.#bytes)) end("end");
    else if (!isOver) timer = setTimeout(() => end("abort"), PIECED_RESPONSE_STALL_MS);
  }

  /** The same as an ordinary response. */
  withBody(): Response {
    return new Response(responseStream([this.#bytes].values(), undefined, this.#onEnd), { headers: this.headers });
  }
}

/**
 * Streams `pieces` as fast as the client takes them, each in a step of its own. `onEnd` runs once: after the last piece, when the client leaves,
 * when a piece fails, or when the client has taken nothing for too long. Pieces that are made already need no `pacing`.
 */
export function responseStream(
  pieces: Iterator<Piece>,
  pacing: Pacing | undefined,
  onEnd: () => void,
): ReadableStream<Uint8Array> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isOver = false;
  const end = () => {
    if (isOver) return;
    isOver = true;
    clearTimeout(timer);
    onEnd();
  };
  const watchStall = (controller: ReadableStreamDefaultController<Uint8Array>) => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      end();
      controller.error(new Error("the client does not read"));
    }, PIECED_RESPONSE_STALL_MS);
  };
  const nextPiece = (): IteratorResult<Piece> => isOver ? { done: true, value: undefined } : pieces.next();
  const nextInTurn = () => pacing?.wait().then(nextPiece) ?? nextPiece();
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    try {
      let next = await nextInTurn();
      for (; next.value instanceof Promise; next = await nextInTurn()) await next.value;
      if (isOver) return;
      if (next.done) {
        end();
        return controller.close();
      }
      watchStall(controller);
      controller.enqueue(next.value);
    } catch (reason) {
      end();
      controller.error(reason);
    }
  };
  return new ReadableStream<Uint8Array>({ start: watchStall, pull, cancel: end }, { highWaterMark: 0 });
}
