import { assert } from "../../src/base/assert.ts";
import type { LocalMessage } from "../../src/transport/rpc/call/local.ts";

/** Reads a message whose bytes are all in this thread's memory, and closes it. */
export function wholeMessage(message: LocalMessage): Uint8Array {
  if (message instanceof Uint8Array) return message;
  try {
    const bytes = new Uint8Array(message.size);
    for (let offset = 0; offset < bytes.length;) {
      const size = message.read(bytes.subarray(offset));
      assert(size > 0, "the bytes of the message are at hand");
      offset += size;
    }
    return bytes;
  } finally {
    message.close();
  }
}
