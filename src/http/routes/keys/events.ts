/**
 * Formats a watch as Server-Sent Events. The "state" is the current contents of the watched keys, and a "position" is
 * the token from which a watch can resume.
 *
 *     event      id         data
 *     reset      none       {}                                  forget every key; the state follows
 *     message               {"entries":[...],"revision":N}      a part of the state
 *     synced     position   {"revision":N}                      the state is complete
 *     message    position   {"entries":[...],"revision":N}      all changes of one revision
 *     progress   position   {"revision":N}                      nothing has changed up to here
 *     progress              {}                                  the last position still holds
 *     interrupted, failed   problem details                     the stream ends
 *
 * `reset` replaces the client's last event ID with the word "none". Otherwise a client that lost its connection in the
 * middle of the state would resume from its old position, on a member that still has that history, with some of its
 * keys missing. An empty ID would not do: r3labs/sse ignores it, and a browser would fall back to the position in its
 * URL.
 *
 * Every block has data, because many libraries deliver a block without data as an empty message.
 */

import { Buffer } from "node:buffer";
import { positionAt } from "../../../api/mod.ts";
import type { ObserveResponse } from "../../../gen/keelson/v1/watch_pb.ts";
import { type Event, Event_EventType as EventType, type KeyValue } from "../../../gen/mvccpb/kv_pb.ts";
import type { RpcError } from "../../../transport/rpc/call/mod.ts";
import { bytesJson, entryJson } from "./entries.ts";
import { problemOf } from "./errors.ts";

export const RESET = "id: none\nevent: reset\ndata: {}\n\n";
export const HEARTBEAT = "event: progress\ndata: {}\n\n";

/**
 * The size limit for the entries in one SSE message of the initial state. A single entry may exceed it. Go's SSE
 * libraries refuse an event above 64 KiB.
 */
const STATE_MESSAGE_SIZE_MAX = 60 * 1024;

/**
 * Returns the last lines of an event. The ID comes last, so that a client which does not wait for the closing blank
 * line cannot record the ID before it has the event's data.
 */
function eventEnd(position: string): string {
  return `id: ${position}\n\n`;
}

export function positionEvent(name: "synced" | "progress", { revision, position }: ObserveResponse): string {
  return `event: ${name}\ndata: {"revision":${revision}}\n${eventEnd(position)}`;
}

/** Splits a page of the watched keys' state into SSE messages. The caller must append `stateMessageEnd` to each. */
export function stateMessageStarts(entries: readonly KeyValue[]): string[] {
  const messages: string[][] = [];
  let freeSize = 0;
  for (const json of entries.map(entryJson)) {
    const size = Buffer.byteLength(json) + ",".length;
    if (size > freeSize) {
      messages.push([]);
      freeSize = STATE_MESSAGE_SIZE_MAX;
    }
    messages[messages.length - 1].push(json);
    freeSize -= size;
  }
  return messages.map((message) => `data: {"entries":[${message.join(",")}]`);
}

export function stateMessageEnd(revision: bigint): string {
  return `,"revision":${revision}}\n\n`;
}

/**
 * Whether the same request may succeed later, or on another member. That includes a compacted revision, since the
 * retried watch gets the whole state again.
 */
export function isTransient(error: RpcError): boolean {
  const { status } = problemOf(error);
  return status === 410 || status >= 429;
}

export function endText(error: RpcError): string {
  return `event: ${isTransient(error) ? "interrupted" : "failed"}\ndata: ${JSON.stringify(problemOf(error))}\n\n`;
}

/** Joins the changes of each revision into one event, so that a client cannot resume in the middle of a transaction. */
export class Revisions {
  readonly #position: string;
  /** The revision of the event that is being written, or 0 if there is none. */
  #revision = 0n;

  /** `position` is the Observe response's resume token. Each event's ID is that token with the event's own revision. */
  constructor(position: string) {
    this.#position = position;
  }

  change({ type, kv }: Event): string {
    const text = type === EventType.DELETE ? `{${bytesJson("key", kv!.key)},${deletionJson(kv!)}}` : entryJson(kv!);
    return this.before(kv!.modRevision) + text;
  }

  /** Returns the text that precedes an entry of `revision`: a comma, or the start of a new event. */
  before(revision: bigint): string {
    if (revision === this.#revision) return ",";
    const end = this.end();
    this.#revision = revision;
    return `${end}data: {"entries":[`;
  }

  end(): string {
    return this.#revision === 0n
      ? ""
      : `],"revision":${this.#revision}}\n${eventEnd(positionAt(this.#position, this.#revision))}`;
  }
}

export function deletionJson({ modRevision }: KeyValue): string {
  return `"deleted":true,"modRevision":${modRevision}`;
}
