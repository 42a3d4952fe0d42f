/** Response bodies that are made while the client reads them. */

import type { Pacing } from "../../transport/admission/mod.ts";
import type { Piece } from "./format.ts";

/** Milliseconds without the client taking anything of such a response, after which it is given up and its rows are released. */
const PIECED_RESPONSE_STALL_MS = 5 * 60 * 1000;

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
