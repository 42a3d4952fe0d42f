/**
 * The protocol between a member and its archiver process: lines of JSON over the archiver's standard input and output.
 * So the archiver needs neither a port nor credentials, whatever the member requires of clients.
 */

import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import type { ArchiverMetrics, MemberStatus } from "../../backup/mod.ts";
import { parseJson } from "../../base/text/json_text.ts";
import type { LogFields, LogLevel } from "../../io/log.ts";

/** The archiver's messages. The member responds to each one that has an `id`, with the same `id`. */
export type FromArchiver =
  | { readonly kind: "status"; readonly id: number; readonly waitMs: number }
  /** Asks the member to provide its database as a file at `path`. */
  | { readonly kind: "database"; readonly id: number; readonly path: string }
  | {
    readonly kind: "figures";
    readonly figures: ArchiverMetrics;
    readonly failureCount: number;
    readonly isFailing: boolean;
  }
  | { readonly kind: "log"; readonly level: LogLevel; readonly message: string; readonly fields?: LogFields };

export type ToArchiver =
  | { readonly kind: "answer"; readonly id: number; readonly value?: MemberResponse; readonly error?: string }
  /** Tells the archiver to store the remaining entries and exit. */
  | { readonly kind: "stop" };

/** The member's status. IDs are decimal strings, because JSON numbers cannot hold 64 bits. */
export interface MemberResponse extends Omit<MemberStatus, "clusterId" | "memberId" | "connection"> {
  readonly clusterId: string;
  readonly memberId: string;
}

export function send(output: Writable, message: FromArchiver | ToArchiver): void {
  output.write(`${JSON.stringify(message)}\n`);
}

/** Calls `onMessage` with each message. Anything else on the channel is passed over. */
export function receive<Message>(input: Readable, onMessage: (message: Message) => void): void {
  createInterface({ input }).on("line", (line) => {
    const message = parseJson(line);
    if (message !== undefined) onMessage(message as Message);
  });
}
