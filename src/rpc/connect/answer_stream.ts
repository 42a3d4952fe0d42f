/** Response bodies that are made while the client reads them. */

import { setImmediate } from "node:timers";
import type { DescMessage } from "@bufbuild/protobuf";
import {
  JSON_AT_ONCE_SIZE,
  JSON_PIECE_SIZE,
  PIECED_ANSWER_STALL_MS,
  PIECED_ANSWER_TURN_MS,
} from "../../base/limits.ts";
import type { MessageBody } from "../../io/rpc.ts";
import { type JsonNames, jsonPieces, messageToJson } from "./json_writer.ts";

/** Bytes of an answer, or a promise that says when there are more. */
export type Piece = Uint8Array | Promise<void>;

/**
 * Streams `pieces` as fast as the client takes them. `onEnd` runs once: after the last piece, when the client leaves,
 * when a piece fails, or when the client has taken nothing for too long.
 */
export function answerStream(pieces: Iterator<Piece>, onEnd: () => void): ReadableStream<Uint8Array> {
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
    }, PIECED_ANSWER_STALL_MS);
  };
  const nextPiece = (): IteratorResult<Piece> => isOver ? { done: true, value: undefined } : pieces.next();
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    try {
      let next = await inTurn(nextPiece);
      for (; next.value instanceof Promise; next = await inTurn(nextPiece)) await next.value;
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

/** The UTF-8 bytes of pieces of text. */
export function* encoded(pieces: Generator<string | Promise<void>>): Generator<Piece> {
  const encoder = new TextEncoder();
  for (const piece of pieces) yield typeof piece === "string" ? encoder.encode(piece) : piece;
}

/** The bytes of a message in pieces, each of which belongs to the reader. */
export function* messagePieces(body: MessageBody): Generator<Piece> {
  for (let left = body.size; left > 0;) {
    const piece = new Uint8Array(Math.min(left, JSON_PIECE_SIZE));
    for (let filled = 0; filled < piece.length;) {
      const size = body.read(piece.subarray(filled));
      if (size === 0) yield body.whenReadable!();
      filled += size;
    }
    left -= piece.length;
    yield piece;
  }
}

/** The JSON of a whole message, of a large one in several turns. */
export async function jsonInTurns(descriptor: DescMessage, message: Uint8Array, names: JsonNames): Promise<string> {
  if (message.length <= JSON_AT_ONCE_SIZE) return messageToJson(descriptor, message, names);
  let position = 0;
  const read = (target: Uint8Array): number => {
    const part = message.subarray(position, position + target.length);
    target.set(part);
    position += part.length;
    return part.length;
  };
  const pieces = jsonPieces(descriptor, { size: message.length, read, close() {} }, names);
  let text = "";
  for (let next; !(next = await inTurn(() => pieces.next())).done;) text += next.value;
  return text;
}

/** When the first message of a stream was sent in this turn, and the end of the turn. */
let streaming: { readonly sinceMs: number; readonly over: Promise<void> } | undefined;

/**
 * To be awaited before each message of a stream. Messages follow each other as promises, which nothing interrupts: thousands
 * of small ones that have queued up would be converted and written in one turn.
 */
export function paceStream(): Promise<void> | undefined {
  const nowMs = performance.now();
  streaming ??= { sinceMs: nowMs, over: new Promise((resolve) => setImmediate(() => resolve(streaming = undefined))) };
  return nowMs - streaming.sinceMs < PIECED_ANSWER_TURN_MS ? undefined : streaming.over;
}

/** Functions that make the next pieces of all answers. */
let waiting: (() => void)[] = [];
let isScheduled = false;

/**
 * Runs `make` in a later turn of the event loop, with a bound on what such work takes of a turn. A fast client takes each
 * piece at once, so that without this a large answer would be made and sent in a single turn.
 */
function inTurn<T>(make: () => T): Promise<T> {
  return new Promise((resolve) => {
    waiting.push(() => resolve(Promise.try(make)));
    schedule();
  });
}

function schedule(): void {
  if (isScheduled) return;
  isScheduled = true;
  setImmediate(makeSome);
}

function makeSome(): void {
  isScheduled = false;
  const untilMs = performance.now() + PIECED_ANSWER_TURN_MS;
  const due = waiting;
  waiting = [];
  let made = 0;
  while (made < due.length && (made === 0 || performance.now() < untilMs)) due[made++]();
  // Older pieces go before those that came meanwhile.
  waiting = [...due.slice(made), ...waiting];
  if (waiting.length > 0) schedule();
}
