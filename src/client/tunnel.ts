/**
 * `fetch` for a response stream, through a WebSocket. Over plain HTTP a browser opens at most six connections to a
 * server, for all its tabs together, and each stream holds one; WebSockets do not count. The protocol is described in
 * `base/tunnel`.
 */

import { TUNNEL_PROTOCOL, TUNNEL_WINDOW_SIZE } from "../base/tunnel.ts";

/** The timeout of the WebSocket handshake, which a proxy may leave hanging. */
const OPEN_MS_MAX = 5000;

export interface TunnelRequest {
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly body: Uint8Array<ArrayBuffer>;
  readonly signal: AbortSignal;
}

/** Resolves to undefined, with nothing sent, if the server, a proxy or the page's policy allows no WebSocket. */
export function fetchThroughTunnel(url: URL, { headers, body, signal }: TunnelRequest): Promise<Response | undefined> {
  let socket: WebSocket;
  try {
    signal.throwIfAborted();
    socket = new WebSocket(url.href.replace(/^http/, "ws"), TUNNEL_PROTOCOL);
  } catch {
    return Promise.resolve(undefined);
  }
  socket.binaryType = "arraybuffer";
  return new Promise((resolve, reject) => {
    const close = () => socket.close();
    const timer = setTimeout(close, OPEN_MS_MAX);
    let isOpen = false;
    let unacknowledged = 0;
    let output: ReadableStreamDefaultController<Uint8Array> | undefined;
    const stream = new ReadableStream<Uint8Array>({
      start: (controller) => void (output = controller),
      // Asks the server for more data. The stream calls this only when its reader has consumed all queued chunks.
      pull() {
        if (unacknowledged < TUNNEL_WINDOW_SIZE || socket.readyState !== WebSocket.OPEN) return;
        unacknowledged = 0;
        socket.send("+");
      },
      cancel() {
        output = undefined;
        close();
      },
    });
    signal.addEventListener("abort", close, { once: true });
    socket.onopen = () => {
      clearTimeout(timer);
      isOpen = true;
      socket.send(JSON.stringify(headers));
      socket.send(body);
    };
    socket.onmessage = ({ data }: MessageEvent<string | ArrayBuffer>) => {
      if (typeof data === "string") return resolve(new Response(stream, { status: Number(data) }));
      unacknowledged += data.byteLength;
      output?.enqueue(new Uint8Array(data));
    };
    // If the page's policy forbids the socket, Chromium reports an error and never a close.
    socket.onerror = socket.onclose = () => {
      socket.onclose = null;
      clearTimeout(timer);
      signal.removeEventListener("abort", close);
      output?.close();
      if (isOpen) reject(new Error("the connection was lost"));
      else resolve(undefined);
    };
  });
}
