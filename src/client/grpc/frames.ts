/** The bytes of HTTP/2's frames (RFC 9113, section 4). */

import { concatBytes, writeUint32 } from "../../base/bytes.ts";
import { CLIENT_WINDOW_SIZE } from "./limits.ts";
import {
  CLIENT_PREFACE,
  DEFAULT_WINDOW_SIZE,
  ErrorCode,
  Flag,
  FRAME_HEADER_SIZE,
  FrameType,
  Setting,
} from "../../transport/rpc/common/mod.ts";

export function frameBytes(type: number, flags: number, id: number, body: Uint8Array): Uint8Array {
  const frame = new Uint8Array(FRAME_HEADER_SIZE + body.length);
  writeUint32(frame, 0, body.length << 8 | type);
  frame[4] = flags;
  writeUint32(frame, 5, id);
  frame.set(body, FRAME_HEADER_SIZE);
  return frame;
}

/** Returns the client's preface, its SETTINGS, and a WINDOW_UPDATE that enlarges the connection's window. */
export function greetingBytes(streamWindowSize: number, isSoleEndpoint = false): Uint8Array {
  const settings = [
    ...isSoleEndpoint ? [[Setting.SOLE_ENDPOINT, 1]] : [],
    [Setting.ENABLE_PUSH, 0],
    [Setting.INITIAL_WINDOW_SIZE, streamWindowSize],
  ];
  const body = concatBytes(settings.flatMap(([setting, value]) => [uint32(setting).subarray(2), uint32(value)]));
  return concatBytes([
    CLIENT_PREFACE,
    frameBytes(FrameType.SETTINGS, 0, 0, body),
    frameBytes(FrameType.WINDOW_UPDATE, 0, 0, uint32(CLIENT_WINDOW_SIZE - DEFAULT_WINDOW_SIZE)),
  ]);
}

export function uint32(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  writeUint32(bytes, 0, value);
  return bytes;
}

export function unpadded(flags: number, body: Uint8Array): Uint8Array {
  if ((flags & Flag.PADDED) === 0) return body;
  if (body[0] >= body.length) throw new Error("a frame is shorter than its padding");
  return body.subarray(1, body.length - body[0]);
}

export function resetName(code: number): string {
  return Object.entries(ErrorCode).find(([, value]) => value === code)?.[0] ?? String(code);
}
