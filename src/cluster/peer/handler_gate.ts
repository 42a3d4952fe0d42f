import type { Message } from "../raft/mod.ts";
import type { PeerRequest, PeerResponse, TransportHandler } from "./transport.ts";

/** Forwards the transport's events to the member until `close`, so that a stopped member gets no more of them. */
export class HandlerGate implements TransportHandler {
  readonly #handler: TransportHandler;
  readonly #snapshots = new Set<Promise<void>>();
  #isClosed = false;

  constructor(handler: TransportHandler) {
    this.#handler = handler;
  }

  /**
   * Resolves once the member has finished all `receiveSnapshot` calls. The caller must end or fail their `pieces`
   * iterators, or this never resolves.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#snapshots);
  }

  receive(message: Message): void {
    if (!this.#isClosed) this.#handler.receive(message);
  }

  async receiveSnapshot(message: Message, pieces: AsyncIterable<Uint8Array>): Promise<void> {
    if (this.#isClosed) throw new Error("the member is stopped");
    const received = this.#handler.receiveSnapshot(message, pieces);
    this.#snapshots.add(received);
    try {
      await received;
    } finally {
      this.#snapshots.delete(received);
    }
  }

  respond(request: PeerRequest): Promise<PeerResponse> {
    if (!this.#isClosed) return this.#handler.respond(request);
    return Promise.resolve({ status: 503, contentType: "text/plain; charset=utf-8", body: new Uint8Array(0) });
  }

  reportUnreachable(id: bigint): void {
    if (!this.#isClosed) this.#handler.reportUnreachable(id);
  }

  reportGone(id: bigint): void {
    if (!this.#isClosed) this.#handler.reportGone(id);
  }

  isRemoved(id: bigint): boolean {
    return !this.#isClosed && this.#handler.isRemoved(id);
  }

  reportRemoved(): void {
    if (!this.#isClosed) this.#handler.reportRemoved();
  }
}
