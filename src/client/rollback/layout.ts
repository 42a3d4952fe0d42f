/**
 * Groups the keys of a prefix by tenant and permission. The server reports the groups, because the client knows neither
 * limits nor permissions.
 */

import { latin1 } from "../../base/bytes.ts";
import { type CheckPlanResponse, Namespaces } from "../messages/mod.ts";
import { callPatiently, type Cluster, ifOffered } from "./requests.ts";

export class Layout {
  readonly #prefixSize: number;
  /** The namespaces' prefixes as sorted Latin-1 strings, relative to the plan's prefix. */
  readonly #scopes: readonly string[];
  /** The keys at which the user's write permission begins or ends, in the same form as `#scopes`. */
  readonly #boundaries: readonly string[];
  readonly #isEach: readonly boolean[];

  /** Without a response from the server, all keys form one group. */
  constructor(prefix: Uint8Array, { scopes = [], boundaries = [] }: Partial<CheckPlanResponse> = {}) {
    this.#prefixSize = prefix.length;
    this.#scopes = scopes.map(({ prefix }) => latin1(prefix));
    this.#isEach = scopes.map(({ each }) => each);
    this.#boundaries = boundaries.map((key) => latin1(key));
  }

  /** Fetches the layout. Resolves to undefined if the server lacks CheckPlan. Rejects with EtcdError. */
  static async read(cluster: Cluster, prefix: Uint8Array): Promise<Layout | undefined> {
    const response = await ifOffered(callPatiently(cluster, Namespaces.checkPlan, { prefix }));
    return response && new Layout(prefix, response);
  }

  /**
   * Returns the Latin-1 prefix of the key's tenant, or undefined if it has none or one tenant covers the whole plan.
   */
  tenantOf(key: Uint8Array): string | undefined {
    if (this.#scopes.length === 0) return undefined;
    const text = latin1(key);
    const name = text.slice(this.#prefixSize);
    const at = countUpTo(this.#scopes, name) - 1;
    const scope = this.#scopes[at];
    if (at < 0 || !name.startsWith(scope)) return undefined;
    const childEnd = this.#isEach[at] ? name.indexOf("/", scope.length) + 1 : 0;
    return text.slice(0, this.#prefixSize + (childEnd || scope.length));
  }

  /** Returns an ID that is equal for keys with the same tenant and the same permission. */
  partOf(key: Uint8Array): string {
    return `${countUpTo(this.#boundaries, latin1(key.subarray(this.#prefixSize)))} ${this.tenantOf(key) ?? ""}`;
  }
}

function countUpTo(sorted: readonly string[], text: string): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle] <= text) low = middle + 1;
    else high = middle;
  }
  return low;
}
