import type { BudgetShare } from "../../transport/admission/mod.ts";
import type { ByteStream, ByteStreamListener, StreamSecurity } from "../../io/net.ts";
import type { FrontClient, FrontRelay } from "../../transport/rpc/relay/mod.ts";

/**
 * Opens the connection's channel to the core thread (a relay lane), which ends with `stream` and its calls. Returns the stream
 * to be served in its place.
 */
export function withLane(relay: FrontRelay, stream: ByteStream, share: BudgetShare): ByteStream {
  const held: HeldStream = new HeldStream(stream, () => lane.closeWhenIdle());
  const lane = relay.connect(held, share);
  return held;
}

/**
 * A stream that two parties can pause: its listener, and the relay that forwards its calls to the core thread. It is
 * read only while neither has paused it.
 */
class HeldStream implements ByteStream, FrontClient {
  readonly remoteAddress: string;
  readonly security: StreamSecurity | undefined;
  readonly #stream: ByteStream;
  readonly #onClosed: () => void;
  #isPaused = false;
  #isHeld = false;
  #onReleased: (() => void) | undefined;

  /** `onClosed` runs after the listener's `onClose`. */
  constructor(stream: ByteStream, onClosed: () => void) {
    this.remoteAddress = stream.remoteAddress;
    this.security = stream.security;
    this.#stream = stream;
    this.#onClosed = onClosed;
  }

  listen(listener: ByteStreamListener): void {
    this.#stream.listen({
      onData: (bytes) => listener.onData(bytes),
      onEnd: () => listener.onEnd(),
      onDrain: () => listener.onDrain(),
      onClose: (error) => {
        listener.onClose(error);
        this.#onClosed();
      },
    });
  }

  write(bytes: Uint8Array): boolean {
    return this.#stream.write(bytes);
  }

  keepCopy(): number | undefined {
    return this.#stream.keepCopy?.();
  }

  end(): void {
    this.#stream.end();
  }

  destroy(): void {
    this.#stream.destroy();
  }

  reset(): void {
    this.#stream.reset?.();
  }

  pause(): void {
    this.#isPaused = true;
    this.#stream.pause();
  }

  resume(): void {
    this.#isPaused = false;
    if (!this.#isHeld) this.#stream.resume();
  }

  get isHeld(): boolean {
    return this.#isHeld;
  }

  isHeldUntil(onReleased: () => void): boolean {
    if (this.#isHeld) this.#onReleased = onReleased;
    return this.#isHeld;
  }

  hold(): void {
    this.#isHeld = true;
    this.#stream.pause();
  }

  release(): void {
    this.#isHeld = false;
    this.#onReleased?.();
    this.#onReleased = undefined;
    if (!this.#isPaused) this.#stream.resume();
  }
}
