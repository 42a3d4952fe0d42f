import type { Clock } from "../../../io/clock.ts";
import { Deadlines } from "./deadlines.ts";
import { MessageBuffers } from "./message_buffers.ts";

const DEFAULT_RECEIVE_MESSAGE_SIZE_MAX = 4 * 1024 * 1024;

export interface GrpcOptions {
  readonly clock: Clock;
  /** Largest message received, after decompression too. Default: grpc-go's 4 MiB. */
  readonly receiveMessageSizeMax?: number;
  /** The message of the UNAVAILABLE status that ends calls during a shutdown. Default: grpc-go's text. */
  readonly stopMessage?: string;
}

/** Objects that all calls of a server share. */
export class Shared {
  readonly deadlines: Deadlines;
  readonly buffers: MessageBuffers = new MessageBuffers();
  readonly receiveMessageSizeMax: number;
  readonly stopMessage: string;

  constructor(options: GrpcOptions) {
    this.deadlines = new Deadlines(options.clock);
    this.receiveMessageSizeMax = options.receiveMessageSizeMax ?? DEFAULT_RECEIVE_MESSAGE_SIZE_MAX;
    this.stopMessage = options.stopMessage ?? "transport is closing";
  }
}
