/**
 * `Bun.connect` cannot be canceled: after our timeout its socket stays until the kernel gives up, which takes two
 * minutes. A member that dials a dead machine again and again would hold hundreds of descriptors. So while such an
 * attempt is pending, the target must first accept a connection of node:net, which can be canceled.
 */

import type { Dial } from "./address.ts";
import { dial as dialWithNode } from "./node_net.ts";

/** The last attempt that has timed out and is still pending, by target. */
const abandoned = new Map<string, Promise<unknown>>();

export function withDialLimit(dial: Dial): Dial {
  return async (to, signal) => {
    const target = JSON.stringify(to);
    if (abandoned.has(target)) {
      (await dialWithNode(to, signal)).destroy();
      abandoned.delete(target);
      signal.throwIfAborted();
    }
    const attempt = dial(to, signal);
    const abandon = (): void => void abandoned.set(target, attempt);
    signal.addEventListener("abort", abandon);
    try {
      return await attempt;
    } finally {
      signal.removeEventListener("abort", abandon);
      if (abandoned.get(target) === attempt) abandoned.delete(target);
    }
  };
}
