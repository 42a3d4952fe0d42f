/** Connections that arrive before the member serves. They wait, as with etcd, so that their clients prefer other members. */

import { Buffer } from "node:buffer";
import { type Condition, isConflict, obstacleText } from "../base/conditions/condition.ts";
import { concatBytes, utf8 } from "../base/bytes.ts";
import type { ByteStream } from "../io/net.ts";
import { isFromBrowser } from "./access.ts";

/** Connections held before the member is ready to serve; more are dropped. */
const HTTP_EARLY_CONNECTIONS_MAX = 1024;
/** The one request that does not wait, because it asks why the member is not ready. */
const REPORT_REQUEST = /^GET \/readyz\?(?:verbose|format=json)\S* HTTP\/1\.[01]\r\n/;
/** A held member waits for its operator, so this would never get a response. */
const READINESS_REQUEST = /^GET \/readyz(?:\?\S*)? HTTP\/1\.[01]\r\n/;
const PROBE_REQUEST = /^GET \/(livez|readyz|health|metrics)(?:[?/]\S*)? HTTP\/1\.[01]\r\n/;
const PROBE_SIZE_MAX = 1024;

/** Serves a connection from which `head` has been read. */
type Serve = (stream: ByteStream, head: Uint8Array) => void;

export class EarlyConnections {
  /** Undefined while they are not known. */
  #conditions: readonly Condition[] | undefined;
  #metrics: string | undefined;
  readonly #held = new Map<ByteStream, { readonly head: Uint8Array; readonly serve: Serve }>();

  /** `metrics` is the page of `/metrics`, if waiting is this member's normal state. Probes then hear that it is alive, and not ready. */
  report(conditions: readonly Condition[], metrics?: string): void {
    this.#conditions = conditions;
    this.#metrics = metrics;
    // A probe may have arrived before these were known.
    for (const [stream, { head }] of this.#held) if (this.#tryRespond(stream, head)) this.#held.delete(stream);
  }

  /** Keeps the connection until `release` passes it to `serve`. */
  hold(stream: ByteStream, head: Uint8Array, serve: Serve): void {
    if (this.#tryRespond(stream, head)) return;
    if (this.#held.size >= HTTP_EARLY_CONNECTIONS_MAX) return stream.destroy();
    const held = { head: new Uint8Array(head), serve };
    this.#held.set(stream, held);
    // The head of a request may arrive in pieces.
    if (head.length >= PROBE_SIZE_MAX || Buffer.from(head).includes("\r\n\r\n")) stream.pause();
    stream.listen({
      onData: (bytes) => this.#held.delete(stream) && this.hold(stream, concatBytes([held.head, bytes]), serve),
      onEnd: () => stream.destroy(),
      onDrain() {},
      onClose: () => this.#held.delete(stream),
    });
  }

  #tryRespond(stream: ByteStream, head: Uint8Array): boolean {
    const conditions = this.#conditions;
    if (conditions === undefined) return false;
    const served = this.#metrics ? PROBE_REQUEST : conditions.some(isConflict) ? READINESS_REQUEST : REPORT_REQUEST;
    const request = match(served, head);
    if (request === null) return false;
    if (request[1] === "livez") respond(stream, "200 OK", "ok\n");
    else if (request[1] === "metrics") respond(stream, "200 OK", this.#metrics!);
    else {
      const isJson = /[?&]format=json[& ]/.test(request[0]);
      const text = isJson ? JSON.stringify({ conditions }) : `[-]startup failed: ${obstacleText(conditions)}`;
      respond(stream, "503 Service Unavailable", `${text}\n`, isJson ? "application/json" : undefined);
    }
    return true;
  }

  release(): void {
    for (const [stream, { head, serve }] of this.#held) {
      stream.resume();
      serve(stream, head);
    }
    this.#held.clear();
  }

  close(): void {
    for (const stream of this.#held.keys()) stream.destroy();
  }
}

/** Browsers wait too: the checks of origin and host are not in place yet. */
function match(request: RegExp, head: Uint8Array): RegExpExecArray | null {
  const text = Buffer.from(head).toString("latin1");
  const isServable = text.endsWith("\r\n\r\n") &&
    !isFromBrowser((name) => new RegExp(`^${name}:[ \\t]*(.*)`, "im").exec(text)?.[1]);
  return isServable ? request.exec(text) : null;
}

function respond(stream: ByteStream, status: string, text: string, type = "text/plain; charset=utf-8"): void {
  const body = utf8(text);
  const head = `HTTP/1.1 ${status}\r\nContent-Type: ${type}\r\n` +
    `Content-Length: ${body.length}\r\nConnection: close\r\n\r\n`;
  stream.listen({ onData: () => stream.destroy(), onEnd: () => stream.destroy(), onDrain() {}, onClose() {} });
  stream.write(concatBytes([utf8(head), body]));
  stream.resume();
  stream.end();
}
