/** One HTTP/1.1 client connection, which serves one call at a time. */

import { PEER_HTTP_IDLE_CONNECTION_MS } from "./limits.ts";
import type { Clock } from "../../../io/clock.ts";
import { type ByteStream, type ByteStreamListener, TlsError } from "../../../io/net.ts";
import { refusalText } from "../../../io/net_error_text.ts";
import {
  BodyReader,
  HeadReader,
  Input,
  type InputReader,
  MalformedError,
  Output,
  type OutputGroup,
  type OutputListener,
  parseResponseHead,
  Watchdog,
} from "../../../transport/http1/mod.ts";
import { BodySender } from "./body_sender.ts";
import type { CallCarrier, ClientCall } from "./client_call.ts";

/** What a connection needs of its client. */
export interface ConnectionClient {
  readonly clock: Clock;
  readonly outputs: OutputGroup;
  /** Offers a connection for later calls. Returns false if the client does not want it. */
  keep(connection: ClientConnection): boolean;
  connectionClosed(connection: ClientConnection): void;
  /** Drops the idle connections to the same address. */
  dropIdle(): void;
  /** Retries a GET whose reused connection was lost before any byte of the response arrived. */
  repeat(call: ClientCall): void;
}

type State = "idle" | "head" | "body" | "closed";

const SWITCHING_PROTOCOLS = 101;

export class ClientConnection implements ByteStreamListener, InputReader, OutputListener, CallCarrier {
  readonly openedMs: number;
  readonly #client: ConnectionClient;
  readonly #stream: ByteStream;
  readonly #output: Output;
  readonly #input: Input;
  /** The timeout for the next expected event: the response's head, a piece of its body, or the next call. */
  readonly #patience: Watchdog;
  #state: State = "idle";
  #call: ClientCall | undefined;
  #sender: BodySender | undefined;
  #isRequestSent = false;
  /** The number of calls that this connection has completed. */
  #callCount = 0;
  /** Whether any byte of the response has arrived. */
  #hasResponded = false;
  #isKeptAlive = false;
  #headReader = new HeadReader();
  #body: BodyReader | undefined;

  constructor(client: ConnectionClient, stream: ByteStream) {
    this.openedMs = client.clock.monotonicMs();
    this.#client = client;
    this.#stream = stream;
    this.#output = new Output(stream, client.outputs, this);
    this.#input = new Input(stream, this);
    this.#patience = new Watchdog(client.clock, () => this.#onSilence());
    stream.listen(this);
  }

  begin(call: ClientCall): void {
    const { to: { host }, request: { method, path, headers, body, patience } } = call;
    this.#call = call;
    call.carrier = this;
    this.#state = "head";
    this.#hasResponded = false;
    this.#isRequestSent = false;
    this.#patience.stop();
    const output = this.#output;
    output.writeMs = patience.writeMs;
    const size = body === undefined ? 0 : body instanceof Uint8Array ? body.length : body.size;
    let length = "";
    if (size === undefined) length = "Transfer-Encoding: chunked\r\n";
    else if (method === "POST" || size > 0) length = `Content-Length: ${size}\r\n`;
    output.text(`${method} ${path} HTTP/1.1\r\nHost: ${host}\r\n`);
    output.fields(headers);
    output.text(`${length}\r\n`);
    if (body === undefined || body instanceof Uint8Array) {
      if (size !== 0) output.give(body!);
      output.awaitDrain(0);
    } else {
      void this.#send(call, new BodySender(body, output));
    }
  }

  async #send(call: ClientCall, sender: BodySender): Promise<void> {
    this.#sender = sender;
    try {
      const isSent = await sender.run();
      if (this.#sender === sender) this.#sender = undefined;
      if (isSent && this.#call === call) this.#output.awaitDrain(0);
    } catch (error) {
      if (this.#call === call) this.#fail("EBODY", `its body could not be read: ${(error as Error).message}`, error);
    }
  }

  drop(): void {
    this.#stream.destroy();
    this.#close();
  }

  /** Fails the call at hand, if any, and drops the connection. */
  fail(code: string, what: string): void {
    this.#fail(code, what);
  }

  // --- ByteStreamListener

  onData(bytes: Uint8Array): void {
    this.#input.receive(bytes);
  }

  onEnd(): void {
    if (this.#state === "body" && this.#body!.isUntilClose) this.#complete(true);
    else this.#lose("ECONNRESET", "the server closed the connection");
  }

  onDrain(): void {
    this.#output.drained();
  }

  onClose(error?: Error & { code?: string }): void {
    if (this.#state === "closed") return;
    // With TLS 1.3 a server refuses our certificate only after we consider the connection open.
    const text = error instanceof TlsError ? refusalText(error) : error?.message ?? "the connection was closed";
    this.#lose(error?.code ?? "ECONNRESET", text, error);
  }

  // --- OutputListener

  onDrained(): void {
    if (this.#sender !== undefined) {
      this.#sender.onDrained();
      return;
    }
    this.#isRequestSent = true;
    if (this.#state === "head") this.#patience.start(this.#call!.request.patience.responseMs);
  }

  onEnded(): void {}

  onWriteTimeout(): void {
    this.#fail("ETIMEDOUT", "the server does not take the request");
  }

  #onSilence(): void {
    this.#fail("ETIMEDOUT", this.#state === "head" ? "no response in time" : "the response has stalled");
  }

  // --- InputReader

  get isReading(): boolean {
    return this.#state !== "closed" && (this.#state !== "body" || !this.#call!.isPaused);
  }

  take(bytes: Uint8Array, at: number): number {
    try {
      while (at < bytes.length && this.isReading) {
        if (this.#state === "head") at = this.#takeHead(bytes, at);
        else if (this.#state === "body") at = this.#takeBody(bytes, at);
        else this.#refuseSurplus();
      }
      return at;
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      this.#fail("EPROTO", `the response is not HTTP/1.1: ${error.message}`, error);
      return bytes.length;
    }
  }

  #takeHead(bytes: Uint8Array, at: number): number {
    this.#hasResponded = true;
    const end = this.#headReader.read(bytes, at);
    if (end < 0) return bytes.length;
    const head = parseResponseHead(this.#headReader.take(bytes, at, end));
    if (head.status === SWITCHING_PROTOCOLS) throw new MalformedError("unexpected protocol upgrade");
    // An interim response such as "100 Continue": the real one follows.
    if (head.status < 200) return end;
    const call = this.#call!;
    this.#isKeptAlive = head.isKeptAlive;
    this.#body = new BodyReader(head.framing, head.size);
    this.#state = "body";
    this.#patience.stop();
    if (!call.isPaused) this.#patience.start(call.request.patience.idleMs);
    call.head(head.status, head.headers);
    if (this.#call === call && this.#body.isDone) this.#complete(end === bytes.length);
    return end;
  }

  #takeBody(bytes: Uint8Array, at: number): number {
    const body = this.#body!;
    const call = this.#call!;
    const next = body.read(bytes, at);
    this.#patience.progress();
    if (body.dataEnd > body.dataStart) call.data(bytes.subarray(body.dataStart, body.dataEnd));
    if (this.#call === call && body.isDone) this.#complete(next === bytes.length);
    return next;
  }

  /** Throws the MalformedError for bytes that the server has sent without a request. */
  #refuseSurplus(): never {
    throw new MalformedError("bytes without a request");
  }

  /**
   * Ends the call successfully, and keeps the connection for reuse or drops it. `isClean` says that no stray byte
   * followed the response, which is a condition for reuse.
   */
  #complete(isClean: boolean): void {
    const call = this.#call!;
    this.#release();
    this.#callCount++;
    this.#state = "idle";
    const isReusable = isClean && this.#isKeptAlive && this.#isRequestSent && this.#client.keep(this);
    if (isReusable) {
      this.#patience.start(PEER_HTTP_IDLE_CONNECTION_MS);
      this.#input.resume();
    } else {
      this.drop();
    }
    call.end();
  }

  // --- CallCarrier

  pauseChanged(): void {
    if (this.#state !== "body") return;
    const { isPaused, request: { patience } } = this.#call!;
    if (isPaused) {
      this.#patience.stop();
      this.#input.pause();
    } else {
      this.#patience.start(patience.idleMs);
      this.#input.resume();
    }
  }

  abandon(): void {
    this.drop();
  }

  #release(): void {
    this.#sender?.stop();
    this.#sender = undefined;
    this.#patience.stop();
    if (this.#call !== undefined) this.#call.carrier = undefined;
    this.#call = undefined;
    this.#body = undefined;
  }

  #fail(code: string, what: string, cause?: unknown): void {
    const call = this.#call;
    this.drop();
    call?.fail(code, what, false, cause);
  }

  /**
   * Handles the loss of the connection by failing its call. A GET on a reused connection is retried instead if no
   * response has begun, since the server may have closed the idle connection before the call was sent.
   */
  #lose(code: string, what: string, cause?: unknown): void {
    const call = this.#call;
    const mayRepeat = call !== undefined && call.request.method === "GET" && this.#callCount > 0 && !this.#hasResponded;
    if (!mayRepeat) {
      this.#fail(code, what, cause);
      return;
    }
    this.drop();
    this.#client.repeat(call);
  }

  #close(): void {
    if (this.#state === "closed") return;
    // If a reused connection ends without any response, drop the idle connections to that address too. They are
    // probably dead as well, and each would cost a timeout.
    if (this.#state === "head" && this.#callCount > 0 && !this.#hasResponded) this.#client.dropIdle();
    this.#state = "closed";
    this.#release();
    this.#output.close();
    this.#client.connectionClosed(this);
  }
}
