import { Budget } from "../../../../src/transport/admission/budget.ts";
import { concatBytes, utf8 } from "../../../../src/base/bytes.ts";
import { withLane } from "../../../../src/http/server/held_stream.ts";
import type { Waker } from "../../../../src/io/threads.ts";
import type { ByteStream } from "../../../../src/io/net.ts";
import type { Method } from "../../../../src/transport/rpc/call/call.ts";
import { Http2Server } from "../../../../src/transport/rpc/http2/mod.ts";
import { GrpcRouter, type GrpcRouterOptions } from "../../../../src/transport/rpc/grpc/mod.ts";
import { FrameType } from "../../../../src/transport/rpc/common/mod.ts";
import { relayTo } from "../../../harness/relay.ts";
import { ManualClock } from "../clock.ts";
import { clocks, dataOf, type Fields, type Frame, RawPeer, requestCost, requestFields, resetCode } from "../peer.ts";

export const GRPC: Fields = [["te", "trailers"], ["content-type", "application/grpc"]];

/** What an open call without further metadata counts in the server's budget; others like it count HTTP2_STREAM_COST. */
export const CALL_COST: number = requestCost(requestFields("/", GRPC));

/** A message with its prefix. */
export function message(content: string | Uint8Array, flags = 0): Uint8Array {
  const bytes = typeof content === "string" ? utf8(content) : content;
  const prefix = Uint8Array.of(flags, bytes.length >>> 24, bytes.length >>> 16, bytes.length >>> 8, bytes.length);
  return concatBytes([prefix, bytes]);
}

export function messagesIn(data: Uint8Array): { flags: number; content: Uint8Array }[] {
  const messages = [];
  for (let position = 0; position < data.length;) {
    const size = new DataView(data.buffer, data.byteOffset + position).getUint32(1);
    messages.push({ flags: data[position], content: data.slice(position + 5, position + 5 + size) });
    position += 5 + size;
  }
  return messages;
}

export interface Answer {
  /** All header and trailer fields together. */
  fields: Record<string, string>;
  isTrailersOnly: boolean;
  messages: { flags: number; content: Uint8Array }[];
  isEnded: boolean;
  reset: number | undefined;
}

export class GrpcPeer extends RawPeer {
  #nextId = 1;

  open(path: string, more: Fields = []): number {
    const id = this.#nextId;
    this.#nextId += 2;
    this.request(id, requestFields(path, [...GRPC, ...more]));
    return id;
  }

  /** A whole call with one message. */
  call(path: string, content: string | Uint8Array, more: Fields = []): number {
    const id = this.open(path, more);
    this.data(id, message(content), true);
    return id;
  }

  /** What has come for a call so far. */
  async answer(id: number): Promise<Answer> {
    await this.settled();
    const frames = this.frames.filter((one) => one.id === id);
    const fields: Record<string, string> = {};
    for (const one of frames) if (one.type === FrameType.HEADERS) Object.assign(fields, this.#fieldsOf(one));
    return {
      fields,
      isTrailersOnly: frames.filter((one) => one.type === FrameType.HEADERS).length === 1 &&
        fields["grpc-status"] !== undefined,
      messages: messagesIn(dataOf(frames, id)),
      isEnded: frames.some((one) => one.type <= FrameType.HEADERS && (one.flags & 1) === 1),
      reset: resetCode(frames, id),
    };
  }

  /** Blocks must be decoded once and in order, whichever call is asked about first. */
  readonly #decoded = new Map<Frame, Record<string, string>>();

  #fieldsOf(wanted: Frame): Record<string, string> {
    for (const one of this.frames) {
      if (one.type === FrameType.HEADERS && !this.#decoded.has(one)) this.#decoded.set(one, this.decode(one.payload));
    }
    return this.#decoded.get(wanted)!;
  }

  async status(id: number): Promise<[code: number, message: string]> {
    const { fields } = await this.answer(id);
    return [Number(fields["grpc-status"]), decodeURIComponent(fields["grpc-message"] ?? "")];
  }
}

type ServeOptions = Omit<GrpcRouterOptions, "clock"> & { budget?: Budget };

export function serve(methods: Method[], options: ServeOptions = {}) {
  const clock = new ManualClock();
  const router = new GrpcRouter(methods, { clock, ...options });
  const server = new Http2Server({ application: router, clock, budget: options.budget });
  clocks.set(server, clock);
  return { clock, router, server, peer: new GrpcPeer(server) };
}

/** `coreBudget` is that of the thread on which the methods run. */
export function serveThroughRing(methods: Method[], options: ServeOptions & { readonly waker?: Waker } = {}) {
  const clock = new ManualClock();
  const coreBudget = new Budget();
  const relay = relayTo(methods, { clock, budget: coreBudget, ringSize: 4096, waker: options.waker });
  const router = new GrpcRouter(relay.methods(methods), { clock, ...options });
  const server = new class extends Http2Server {
    override serve(stream: ByteStream): void {
      const share = this.budget.share(stream.remoteAddress);
      super.serve(withLane(relay, stream, share), undefined, share);
    }
  }({ application: router, clock, budget: options.budget });
  clocks.set(server, clock);
  const connect = (): GrpcPeer =>
    new class extends GrpcPeer {
      override async settled() {
        await clock.settle();
        return await super.settled();
      }
    }(server);
  return { clock, router, server, peer: connect(), connect, coreBudget };
}
