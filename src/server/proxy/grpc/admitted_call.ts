/**
 * An upstream call whose response needs space in the client's memory budget. The response's size is known only when its
 * first bytes arrive.
 *
 * If there is no space, a Range call is cancelled, and retried once there is space: a member counts the proxy as one
 * client, so responses that are left unread there delay those of the proxy's other clients. Any other call may have
 * changed something, so its stream is paused instead. A retried Range reserves memory in an earlier budget stage
 * (`Use.REPEAT`) than a paused response (`Use.RESULT`). Otherwise they could deadlock: the member may delay the Range
 * until paused responses are read, while those wait for the memory that the Range has reserved.
 */

import { EtcdError } from "../../../client/mod.ts";
import { KV } from "../../../client/messages/mod.ts";
import { type MemoryBudget, Reservation, Use } from "../../../transport/admission/mod.ts";
import { RESPONSE_DROPPED, RESULT_TOO_LARGE } from "../../../transport/rpc/call/mod.ts";
import { PROXY_CALL_COST, PROXY_WINDOW_SIZE } from "./limits.ts";
import { asUpstreamError } from "./passed_on.ts";
import type { Upstream, UpstreamCall } from "./upstream.ts";

const TOO_LARGE = asUpstreamError(RESULT_TOO_LARGE);
const DROPPED = asUpstreamError(RESPONSE_DROPPED);

export class AdmittedCall {
  readonly #upstream: Upstream;
  readonly #budget: MemoryBudget;
  readonly #call: UpstreamCall;
  #cancel = (): void => {};
  /** The memory reserved for the response. */
  #held: Reservation | undefined;
  #isRepeated = false;

  /** Starts a call to the cluster. The memory of its response is charged to `budget` until `close`. */
  constructor(upstream: Upstream, budget: MemoryBudget, call: Omit<UpstreamCall, "admit">) {
    this.#upstream = upstream;
    this.#budget = budget;
    const isRange = call.path === KV.range.path;
    this.#call = { ...call, admit: (size) => isRange ? this.#admitRange(size) : this.#admitOnce(size) };
    this.#begin();
  }

  /** Cancels the call, unless it is over. */
  close(): void {
    this.#cancel();
    this.#held?.end();
  }

  #begin(): void {
    this.#cancel = this.#upstream.call(this.#call);
  }

  #admitRange(size: number): EtcdError | undefined {
    if (size <= PROXY_CALL_COST || this.#held?.tryExpect(size)) return undefined;
    const held = this.#replace(Use.REPEAT);
    // A result that has outgrown its reservation once may continue to grow, so reserve up to twice its size.
    const wait = held.expect(this.#isRepeated ? Math.max(size, Math.min(2 * size, held.sizeMax)) : size);
    if (wait === undefined) return held.isOver ? TOO_LARGE : undefined;
    this.#isRepeated = true;
    this.#cancel();
    void wait.then(() => held.isOver || this.#begin());
    return undefined;
  }

  #admitOnce(size: number): EtcdError | Promise<void> | undefined {
    if (size <= PROXY_CALL_COST) return undefined;
    const held = this.#replace(Use.RESULT);
    // One HTTP/2 flow-control window of data arrives even if the stream is paused. So that much memory is reserved at
    // once, even beyond the client's share of the budget.
    held.isOwed = true;
    if (!held.tryExpect(Math.min(size, PROXY_WINDOW_SIZE))) {
      this.#budget.noteRefusal?.();
      return DROPPED;
    }
    held.isOwed = false;
    const wait = held.expect(size);
    return held.isOver ? DROPPED : wait;
  }

  #replace(use: Use): Reservation {
    this.#held?.end();
    return this.#held = new Reservation(this.#budget, use);
  }
}
