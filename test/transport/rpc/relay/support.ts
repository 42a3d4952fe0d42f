import type { Method, StreamCall } from "../../../../src/transport/rpc/call/call.ts";
import type { UnaryMethod } from "../../../../src/transport/rpc/call/local.ts";
import { DEFAULT_FRAME_SIZE, FrameType } from "../../../../src/transport/rpc/common/mod.ts";
import { type GrpcPeer, message } from "../grpc/peer.ts";
import { frame, uint32 } from "../peer.ts";

export const PATH = "/t.T/Call";

export function unary(handle: UnaryMethod["handle"]): Method {
  return { kind: "unary", path: PATH, handle };
}

export function stream(handle: (call: StreamCall) => void): Method {
  return { kind: "bidi_streaming", path: PATH, handle };
}

/** The bytes differ by position, so that a shift is noticed. */
export function pattern(size: number): Uint8Array {
  return new Uint8Array(size).map((_, i) => (size + i) % 251);
}

export function bodyOf(content: Uint8Array) {
  return {
    size: content.length,
    position: 0,
    closedCount: 0,
    read(target: Uint8Array): number {
      const part = content.subarray(this.position, this.position + target.length);
      target.set(part);
      this.position += part.length;
      return part.length;
    },
    close(): void {
      this.closedCount++;
    },
  };
}

/** Sends the only message of a call in as many frames as it takes. */
export function sendLarge(peer: GrpcPeer, id: number, content: Uint8Array): number {
  const bytes = message(content);
  for (let at = 0; at < bytes.length; at += DEFAULT_FRAME_SIZE) {
    peer.data(id, bytes.subarray(at, at + DEFAULT_FRAME_SIZE), at + DEFAULT_FRAME_SIZE >= bytes.length);
  }
  return id;
}

/** Opens the windows of a stream and of its connection. */
export function grant(peer: GrpcPeer, id: number, size: number): void {
  peer.send(...[0, id].map((each) => frame(FrameType.WINDOW_UPDATE, 0, each, uint32(size))));
}
