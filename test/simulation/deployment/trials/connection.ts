/** One gRPC connection that retries nothing, and whose calls can send and read as slowly as a trial wants. */

import { concatBytes, readUint32 } from "../../../../src/base/bytes.ts";
import { EtcdError, statusNamed } from "../../../../src/client/error.ts";
import { Http2ClientConnection } from "../../../../src/client/grpc/connection.ts";
import { targetOf } from "../../../../src/client/grpc/mod.ts";
import type { Http2ClientStream, StreamEnd, StreamListener } from "../../../../src/client/grpc/stream.ts";
import { type Init, type Method, Watch, type WatchResponse } from "../../../../src/client/messages/mod.ts";
import { enveloped, type Headers, PREFIX_SIZE } from "../../../../src/client/transport.ts";
import type { Site } from "../site.ts";

const CALL_TIMEOUT_MS = 60_000;

export class Call<Request, Response> implements StreamListener {
  readonly stream: Http2ClientStream;
  readonly responses: Response[] = [];
  readonly startMs: number;
  readonly ended: Promise<void>;
  endMs = Infinity;
  error: EtcdError | undefined;
  /** The retry delay that came with the error; NaN if none did. */
  pushbackMs = NaN;
  readonly #site: Site;
  readonly #method: Method<Request, Response>;
  #trailers: ReadonlyMap<string, string> = new Map();
  #unread: Uint8Array[] = [];
  #missingSize = PREFIX_SIZE;
  #onEnd = (): void => {};
  #onResponse = (): void => {};

  constructor(site: Site, http2: Http2ClientConnection, method: Method<Request, Response>, headers: Headers) {
    this.#site = site;
    this.#method = method;
    this.startMs = site.nowMs;
    this.ended = new Promise((resolve) => this.#onEnd = resolve);
    this.stream = http2.open(method.path, headers, this);
  }

  get isOpen(): boolean {
    return this.endMs === Infinity;
  }

  /** No handler has seen it, and gRPC libraries would retry it. */
  get isRefusedStream(): boolean {
    return this.error?.message.includes("REFUSED_STREAM") === true;
  }

  bytesOf(request: Init<Request>): Uint8Array {
    return enveloped(this.#method.request.encode(request));
  }

  /** Sends a message, and resolves to the next response or to the error that ends the call. */
  async ask(request: Init<Request>, isLast = false): Promise<Response | EtcdError> {
    const count = this.responses.length;
    const timer = this.#site.lab.time.after(CALL_TIMEOUT_MS, () => this.cancel());
    this.stream.write(this.bytesOf(request), isLast);
    if (this.isOpen) await (isLast ? this.ended : new Promise<void>((resolve) => this.#onResponse = resolve));
    timer.cancel();
    return this.error ?? this.responses[count];
  }

  cancel(): void {
    this.stream.cancel();
    this.#end(new EtcdError("CANCELED", "the client has given up"));
  }

  onHeaders(headers: ReadonlyMap<string, string>): void {
    this.#trailers = headers;
  }

  onData(bytes: Uint8Array): void {
    this.#unread.push(bytes.slice());
    for (this.#missingSize -= bytes.length; this.#missingSize <= 0;) {
      const all = concatBytes(this.#unread);
      const size = PREFIX_SIZE + readUint32(all, 1);
      const isWhole = all.length >= size;
      this.#unread = [isWhole ? all.subarray(size) : all];
      this.#missingSize = size - all.length + (isWhole ? PREFIX_SIZE : 0);
      if (!isWhole) return;
      this.responses.push(this.#method.response.decode(all.subarray(PREFIX_SIZE, size)));
      this.#onResponse();
    }
  }

  onClose({ error }: StreamEnd): void {
    const status = this.#trailers.get("grpc-status");
    const text = this.#trailers.get("grpc-message") ?? "";
    this.pushbackMs = Number(this.#trailers.get("grpc-retry-pushback-ms"));
    if (status === undefined) this.#end(new EtcdError("UNAVAILABLE", error?.message ?? "no status"));
    else this.#end(status === "0" ? undefined : new EtcdError(statusNamed(Number(status)), decodeURIComponent(text)));
  }

  #end(error: EtcdError | undefined): void {
    if (!this.isOpen) return;
    this.error = error;
    this.endMs = this.#site.nowMs;
    this.#onEnd();
    this.#onResponse();
  }
}

export class Connection {
  readonly http2: Http2ClientConnection;
  /** Of the user who makes its next calls. */
  token: string | undefined;
  readonly #site: Site;

  /** `firstWindowSize`: what the member may send on a call whose stream is paused from the start. */
  constructor(site: Site, address: string, firstWindowSize = Infinity) {
    const headers: Headers = [["content-type", "application/grpc"], ["te", "trailers"]];
    this.#site = site;
    this.http2 = new Http2ClientConnection(
      targetOf(`${address}:2379`, undefined),
      headers,
      { firstWindowSize },
      () => {},
    );
  }

  open<Request, Response>(method: Method<Request, Response>, headers: Headers = []): Call<Request, Response> {
    const all: Headers = this.token === undefined ? headers : [...headers, ["token", this.token]];
    const call = new Call(this.#site, this.http2, method, all);
    if (this.http2.isEnding) {
      call.onClose({ kind: "lost", isUnseen: true, error: new Error("the connection is closed") });
    }
    return call;
  }

  call<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    headers?: Headers,
  ): Promise<Response | EtcdError> {
    return this.open(method, headers).ask(request, true);
  }

  /** A stream with one watcher, and the response to its creation. */
  async watch(key: Uint8Array): Promise<[Call<unknown, WatchResponse>, WatchResponse | EtcdError]> {
    const call = this.open(Watch.watch);
    return [call as Call<unknown, WatchResponse>, await call.ask({ create_request: { key } })];
  }

  close(): void {
    this.http2.close();
  }
}
