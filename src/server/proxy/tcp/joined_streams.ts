import type { Clock, Timer } from "../../../io/clock.ts";
import type { ByteStream, ByteStreamListener } from "../../../io/net.ts";

/** How long one side may take to read its remaining data after the other side has closed. */
const GATEWAY_LINGER_MS = 10_000;

/** Pipes data and end-of-stream in both directions, and closes each stream once the other has closed. */
export function joinStreams(client: ByteStream, server: ByteStream, clock: Clock): void {
  const near = new Side(client, clock);
  const far = new Side(server, clock);
  near.other = far;
  far.other = near;
  client.listen(near);
  server.listen(far);
}

/** One of the two streams: what it sends is written to the other one. */
class Side implements ByteStreamListener {
  readonly #stream: ByteStream;
  readonly #clock: Clock;
  other!: Side;
  /** The stream holds a write that its peer has not taken yet. */
  #isBlocked = false;
  /** The timeout for this stream's last write. It is set once the other stream has closed. */
  #lingering: Timer | undefined;

  constructor(stream: ByteStream, clock: Clock) {
    this.#stream = stream;
    this.#clock = clock;
  }

  onData(bytes: Uint8Array): void {
    if (!this.other.#write(bytes)) this.#stream.pause();
  }

  onEnd(): void {
    this.other.#stream.end();
  }

  onDrain(): void {
    this.#isBlocked = false;
    if (this.#lingering !== undefined) this.#stream.destroy();
    else this.other.#stream.resume();
  }

  onClose(): void {
    this.#lingering?.cancel();
    this.other.#leave();
  }

  /** Writes a copy, since the other stream's buffer is valid only until this returns. */
  #write(bytes: Uint8Array): boolean {
    this.#isBlocked = !this.#stream.write(bytes.slice());
    return !this.#isBlocked;
  }

  /**
   * Closes this stream after its last write, or after a timeout, so that a peer that never reads cannot keep it open.
   */
  #leave(): void {
    if (this.#isBlocked) this.#lingering ??= this.#clock.after(GATEWAY_LINGER_MS, () => this.#stream.destroy());
    else this.#stream.destroy();
  }
}
