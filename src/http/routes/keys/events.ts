/**
 * The text of a watch, as Server-Sent Events:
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
 * `reset` replaces the ID. Otherwise a client that lost its connection in the middle of the state would resume from its old
 * position, on a member that still has it, with some of its keys missing. An empty ID would not do: r3labs/sse ignores it, and a
 * browser would fall back to the position in its URL.
 *
 * Every block has data, because many libraries deliver a block without data as an empty message.
 */

import { Buffer } from "node:buffer";
import { fromBinary } from "@bufbuild/protobuf";
import { ApiError } from "../../../api/mod.ts";
import { utf8 } from "../../../base/bytes.ts";
import { parseGoError } from "../../../base/errors/texts.ts";
import { WatchResponseSchema } from "../../../gen/keelson/v1/watch_pb.ts";
import { type Event, Event_EventType as EventType, type KeyValue } from "../../../gen/mvccpb/kv_pb.ts";
import { Code, RpcError } from "../../../transport/rpc/call/mod.ts";
import { bytesJson, entryJson } from "./entries.ts";
import { problemOf } from "./errors.ts";

export const RESET = "id: none\nevent: reset\ndata: {}\n\n";
const HEARTBEAT = "event: progress\ndata: {}\n\n";

/** Bytes of entries in one message of the state, unless it has only one. Go's libraries refuse an event above 64 KiB. */
const STATE_MESSAGE_SIZE_MAX = 60 * 1024;

/**
 * Event IDs: `CLUSTER-MARKS-REVISION`. A cluster that is wiped or restored repeats its ID and its revisions, but not the marks
 * of its initial members (cluster/membership/incarnation.ts). Each mark is four digits of a member's ID and eight of its own.
 * Members may know different ones, or none, so only two marks of one member prove two clusters.
 */
export class Positions {
  readonly #clusterId: string;
  readonly #marks: readonly string[];

  constructor(clusterId: string, marks: Readonly<Record<string, string>>) {
    this.#clusterId = clusterId;
    this.#marks = Object.entries(marks).map(([member, mark]) => member.padStart(4, "0").slice(-4) + mark.slice(0, 8));
  }

  /** The last lines of an event. The ID comes last, so that a reader which ignores the blank line never takes it early. */
  end(revision: bigint): string {
    return `id: ${this.#clusterId}-${this.#marks.join(".")}-${revision}\n\n`;
  }

  event(name: "synced" | "progress", revision: bigint): string {
    return `event: ${name}\ndata: {"revision":${revision}}\n${this.end(revision)}`;
  }

  /** Undefined for an ID that is known to be of another cluster. */
  revisionOf(id: string): bigint | undefined {
    const [, cluster, marks, revision] = /^(\w+)-([\w.]*)-([1-9]\d{0,14})$/.exec(id) ?? [], own = this.#marks;
    const contradicts = (mark: string): boolean =>
      !own.includes(mark) && own.some((one) => one.slice(0, 4) === mark.slice(0, 4));
    return cluster === this.#clusterId && !marks.split(".").some(contradicts) ? BigInt(revision) : undefined;
  }
}

/** A page of the state, as any number of messages. Each lacks its `stateMessageEnd`. */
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

/** Whether the same request may succeed later, or on another member. After a compaction it gets the state again. */
export function isTransient(error: RpcError): boolean {
  const { status } = problemOf(error);
  return status === 410 || status >= 429;
}

export function endText(error: RpcError): string {
  return `event: ${isTransient(error) ? "interrupted" : "failed"}\ndata: ${JSON.stringify(problemOf(error))}\n\n`;
}

/** Joins the changes of each revision into one event: a client that resumed inside a transaction would lose its rest. */
export class Revisions {
  readonly #positions: Positions;
  /** That of the open event; 0: there is none. */
  #revision = 0n;

  constructor(positions: Positions) {
    this.#positions = positions;
  }

  change({ type, kv }: Event): string {
    const text = type === EventType.DELETE ? `{${bytesJson("key", kv!.key)},${deletionJson(kv!)}}` : entryJson(kv!);
    return this.before(kv!.modRevision) + text;
  }

  /** What precedes an entry of this revision. */
  before(revision: bigint): string {
    if (revision === this.#revision) return ",";
    const end = this.end();
    this.#revision = revision;
    return `${end}data: {"entries":[`;
  }

  end(): string {
    return this.#revision === 0n ? "" : `],"revision":${this.#revision}}\n${this.#positions.end(this.#revision)}`;
  }
}

export function deletionJson({ modRevision }: KeyValue): string {
  return `"deleted":true,"modRevision":${modRevision}`;
}

/** A keelson.v1.WatchResponse as events. */
export function encodeResponse(positions: Positions, bytes: Uint8Array): Uint8Array {
  const { message } = fromBinary(WatchResponseSchema, bytes);
  if (message.case !== "response") {
    // A heartbeat has no revision while the watcher is behind, and before the cluster's first write since it began.
    const revision = message.case === "heartbeat" ? message.value.revision : 0n;
    return utf8(revision ? positions.event("progress", revision) : HEARTBEAT);
  }
  const { events, compactRevision, cancelReason } = message.value, revisions = new Revisions(positions);
  if (compactRevision > 0) return utf8(endText(ApiError.COMPACTED));
  if (cancelReason !== "") return utf8(endText(cancellationOf(cancelReason)));
  return utf8(events.map((event) => revisions.change(event)).join("") + revisions.end());
}

/** A reason without a status is that of a limit on watchers. */
function cancellationOf(reason: string): RpcError {
  const { status, message } = parseGoError(reason);
  return new RpcError(message === reason ? Code.RESOURCE_EXHAUSTED : Code[status as keyof typeof Code], message);
}
