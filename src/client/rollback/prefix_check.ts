/** Detects a prefix that selects more keys than the user probably intends. The commands that take a prefix share it. */

import { bytesFromLatin1, concatBytes, equalBytes, latin1, prefixEnd, startsWith } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { type Init, Namespaces, type RangeRequest, type RangeResponse } from "../messages/mod.ts";
import { Layout } from "./layout.ts";
import { callPatiently, type Cluster, ifOffered } from "./requests.ts";
import { readTenants } from "./tenants.ts";

const SLASH = 0x2f;
/** The maximum number of tenants that a warning lists. */
const NAMED_MAX = 3;
/** How many keys before and after `PREFIX/` are searched for a sibling folder, such as `/acme2/` for `/acme`. */
const SIBLING_KEYS_MAX = 100n;

export class PrefixCheck {
  readonly #prefix: Uint8Array;
  #layout: Layout | undefined;
  #isTenant = false;
  /** The Latin-1 prefixes of the tenants under the prefix that have keys or will get some. */
  readonly #covered = new Set<string>();
  #sibling: string | undefined;

  /** Creates a check that knows no tenants. `PrefixCheck.in` also loads them from a cluster. */
  constructor(prefix: Uint8Array) {
    this.#prefix = prefix;
  }

  /**
   * Creates a check of `prefix`, and reads from the cluster which tenants it covers. Empty tenants count only with
   * `coversFutureKeys`, as for a permission. Rejects with EtcdError.
   */
  static async in(cluster: Cluster, prefix: Uint8Array, { coversFutureKeys = false } = {}): Promise<PrefixCheck> {
    const check = new PrefixCheck(prefix);
    if (prefix.length === 0) return check;
    check.#layout = await Layout.read(cluster, prefix);
    const known = await ifOffered(readTenants((request) => callPatiently(cluster, Namespaces.usage, request), prefix));
    for (const tenant of known?.tenants.filter(({ is_parent }) => !is_parent) ?? []) {
      check.#isTenant ||= equalBytes(tenant.prefix, prefix);
      const isAffected = coversFutureKeys || tenant.usage!.keys > 0n;
      if (isAffected && startsWith(tenant.prefix, prefix)) check.#covered.add(latin1(tenant.prefix));
    }
    return check;
  }

  /** Records a key that the command changes or exports. */
  add(key: Uint8Array): void {
    const prefix = this.#prefix, tenant = this.#layout?.tenantOf(key);
    if (tenant !== undefined) this.#covered.add(tenant);
    // Remember a key that the prefix may match by accident, as "/team1" matches "/team10/config".
    if (this.#isOpenEnded && key.indexOf(SLASH, prefix.length) > prefix.length) this.#sibling ??= keyText(key);
  }

  /** Returns a warning if the prefix looks wrong. `isHarmless` means that no existing key is changed or disclosed. */
  doubt(isHarmless: boolean): string | undefined {
    if (this.#isTenant) return undefined;
    const text = keyText(this.#prefix), ofTenants = this.tenantsDoubt();
    if (ofTenants !== undefined) return ofTenants;
    if (this.#sibling !== undefined) {
      return `The prefix ${text} does not end in "/", so it also matches ${this.#sibling}.`;
    }
    return text === "/" && !isHarmless ? 'The prefix is "/", as it would be with an unset shell variable.' : undefined;
  }

  /** Returns a warning if the prefix covers several tenants. */
  tenantsDoubt(): string | undefined {
    const text = keyText(this.#prefix), { size } = this.#covered;
    if (this.#isTenant || size <= 1) return undefined;
    const named = [...this.#covered].sort().slice(0, NAMED_MAX).map((one) => keyText(bytesFromLatin1(one)));
    return `The prefix ${text} covers ${size} tenants: ${named.join(", ")}${size > NAMED_MAX ? ", ..." : "."}`;
  }

  /** Returns a warning if a new namespace's prefix lacks its final "/", with any sibling folder that it includes. */
  async namespaceCaution(
    read: (range: Init<RangeRequest>) => Promise<RangeResponse>,
    isEach: boolean,
  ): Promise<string> {
    const prefix = this.#prefix, folder = concatBytes([prefix, Uint8Array.of(SLASH)]);
    if (this.note === "" || isEach) return this.note;
    for (const [key, range_end] of [[prefix, folder], [prefixEnd(folder), prefixEnd(prefix)]]) {
      for (const kv of (await read({ key, range_end, keys_only: true, limit: SIBLING_KEYS_MAX })).kvs) this.add(kv.key);
    }
    const doubt = this.doubt(true);
    return doubt === undefined ? this.note : `Warning: ${doubt} That key now belongs to this namespace.\n`;
  }

  /** A note for standard error if the prefix does not end in "/", and so may match unintended keys. Otherwise "". */
  get note(): string {
    const text = keyText(this.#prefix);
    if (!this.#isOpenEnded) return "";
    return `Note: the prefix ${text} does not end in "/", so it also matches ${text}-copy/ and the like.\n`;
  }

  get #isOpenEnded(): boolean {
    return this.#prefix.length > 0 && this.#prefix.at(-1) !== SLASH;
  }
}
