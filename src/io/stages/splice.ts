import type { ByteStream, ByteStreamListener } from "../net.ts";

/**
 * Passes the input of each stream on to the other, and pauses it while the other is blocked. If one closes, the other is
 * destroyed. `onClose` is called once `socket` has closed. Both streams must implement `keepCopy`.
 */
export function splice(socket: ByteStream, shared: ByteStream, onClose: (error: Error | undefined) => void): void {
  socket.listen(forwarding(socket, shared, onClose));
  shared.listen(forwarding(shared, socket, () => {}));
}

function forwarding(source: ByteStream, target: ByteStream, onClose: (error?: Error) => void): ByteStreamListener {
  return {
    onData(bytes) {
      if (target.write(bytes)) return;
      // The source reuses its buffer once this call returns.
      target.keepCopy!();
      source.pause();
    },
    onEnd: () => target.end(),
    onDrain: () => target.resume(),
    onClose(error) {
      target.destroy();
      onClose(error);
    },
  };
}
