import type { RpcError } from "../transport/rpc/call/mod.ts";

/**
 * What a handler returns for a request that it has proposed. Unlike a promise, it delivers the response while the entry
 * is applied. So responses leave in the order of their entries, and a header's revision and a slow call's phases are
 * those of that entry.
 */
export class PendingResponse<Response> {
  #result: Response | RpcError | undefined = undefined;
  #listener: ((result: Response | RpcError) => void) | undefined = undefined;

  settle(result: Response | RpcError): void {
    if (this.#listener === undefined) this.#result = result;
    else this.#listener(result);
  }

  onSettled(listener: (result: Response | RpcError) => void): void {
    if (this.#result === undefined) this.#listener = listener;
    else listener(this.#result);
  }
}
