/** A server whose exchanges the test responds to, and frames that many tests send. */
import { concatBytes } from "../../../../src/base/bytes.ts";
import {
  exchangeApplication,
  type Http2Exchange,
  type Http2ServerOptions,
} from "../../../../src/transport/rpc/http2/mod.ts";
import { FrameType } from "../../../../src/transport/rpc/common/mod.ts";
import { frame, makeServer, uint32 } from "../peer.ts";

/** A server that keeps its exchanges, so that the test can respond to them. */
export function makePlain(
  options: Pick<Http2ServerOptions, "budget" | "concurrentStreamsMax" | "keepaliveIntervalMs" | "pingIntervalMinMs"> =
    {},
) {
  const exchanges: Http2Exchange[] = [];
  const application = exchangeApplication((exchange) => exchanges.push(exchange));
  return { exchanges, ...makeServer({ application, ...options }) };
}

export function setting(id: number, value: number): Uint8Array {
  return frame(FrameType.SETTINGS, 0, 0, concatBytes([Uint8Array.of(0, id), uint32(value)]));
}

export function windowUpdate(id: number, increment: number): Uint8Array {
  return frame(FrameType.WINDOW_UPDATE, 0, id, uint32(increment));
}
