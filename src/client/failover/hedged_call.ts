/**
 * Hedged requests. If the calls of one transport can reach different members, a slow call looks the same as one at a
 * silent member. Canceling it would waste the member's work and the call's place in a queue. So a copy is sent while
 * the call continues, and the first response wins.
 */

import { isInterruption } from "../error.ts";
import type { CallListener, TransportCall } from "../transport.ts";

export interface HedgedCall extends TransportCall {
  /**
   * Sends the request again while the original attempt continues, and cancels the previous copy, if any. This property
   * becomes undefined once an attempt has begun to receive its response, since it is then too late to hedge.
   */
  hedge?(): void;
}

/** Opens a repeatable unary call that can be hedged. `onOvertaken` is called if a copy responds first. */
export function openHedged(
  open: (listener: CallListener, isCopy: boolean) => TransportCall,
  listener: CallListener,
  onOvertaken: () => void,
): HedgedCall {
  let request: Uint8Array;
  let copy: TransportCall | undefined;
  const attempt = (isCopy: boolean): TransportCall => {
    const win = (): CallListener => {
      if (call.hedge && copy) {
        (isCopy ? first : copy).cancel();
        if (isCopy) onOvertaken();
      }
      call.hedge = undefined;
      return listener;
    };
    return open({
      ...listener,
      onProgress: () => win().onProgress?.(),
      onMessage: (message) => win().onMessage(message),
      onEnd(error) {
        // Ignore an interruption of the hedged copy: a busy member may refuse it, and still complete the first attempt.
        const isIgnored = isCopy && call.hedge && error && isInterruption(error);
        if (!isIgnored) win().onEnd(error);
      },
    }, isCopy);
  };
  const first = attempt(false);
  const call: HedgedCall = {
    ...first,
    send: (message) => first.send(request = message),
    cancel() {
      first.cancel();
      copy?.cancel();
    },
    hedge() {
      copy?.cancel();
      copy = attempt(true);
      copy.send(request);
      copy.end();
    },
  };
  return call;
}
