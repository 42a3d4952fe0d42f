/** Detects a prefix that the user probably does not intend. The commands and the console share these rules. */

import { bytesFromLatin1, concatBytes, equalBytes, latin1, prefixEnd, startsWith } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { type Init, Namespaces, type RangeRequest, type RangeResponse } from "../messages/mod.ts";
import { Layout } from "./layout.ts";
import type { Summary } from "./plan.ts";
import { callPatiently, type Cluster, ifOffered } from "./requests.ts";
import { readTenants } from "./tenants.ts";

const SLASH = 0x2f;
/** The maximum number of tenants that a warning lists. */
const NAMED_MAX = 3;
/** How many keys before and after `PREFIX/` are searched for a sibling folder, such as `/acme2/` for `/acme`. */
const SIBLING_KEYS_MAX = 100n;

/** Matches an empty segment, as in `/t//`, but not the slashes of a URL. */
const EMPTY_SEGMENT = /(?<!:)\/\//;
/** Matches white space at either end of the prefix or of a segment. */
const STRAY_SPACE = /(?:^|\/)[ \t\r\n]|[ \t\r\n](?:\/|$)/;

type RangeReader = (range: Init<RangeRequest>) => Promise<RangeResponse>;

export class PrefixCheck {
  readonly #prefix: Uint8Array;
  #layout: Layout | undefined;
  #isTenant = false;
  /** The Latin-1 prefixes of the tenants under the prefix that have keys or will get some. */
  readonly #covered = new Set<string>();
  /** The first recorded key that lies in a folder below the prefix. */
  #nested: string | undefined;
  /** Whether a key in such a folder is to be deleted. */
  #deletesFolder = false;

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
  add(key: Uint8Array, { isDeleted = false } = {}): void {
    const prefix = this.#prefix, tenant = this.#layout?.tenantOf(key);
    if (tenant !== undefined) this.#covered.add(tenant);
    if (key.indexOf(SLASH, prefix.length) <= prefix.length) return;
    this.#nested ??= keyText(key);
    this.#deletesFolder ||= isDeleted;
  }

  /** Records the existing keys on either side of `PREFIX/`, for a command that affects all keys but lists none. */
  async addSiblings(read: RangeReader): Promise<this> {
    if (!this.#isOpenEnded) return this;
    const prefix = this.#prefix, folder = concatBytes([prefix, Uint8Array.of(SLASH)]);
    for (const [key, range_end] of [[prefix, folder], [prefixEnd(folder), prefixEnd(prefix)]]) {
      for (const kv of (await read({ key, range_end, keys_only: true, limit: SIBLING_KEYS_MAX })).kvs) this.add(kv.key);
    }
    return this;
  }

  /** Returns a warning if the prefix looks wrong. `isHarmless` means that no existing key is changed or disclosed. */
  doubt(isHarmless: boolean): string | undefined {
    if (this.#isTenant) return undefined;
    const text = keyText(this.#prefix), name = latin1(this.#prefix), ofTenants = this.tenantsDoubt();
    if (ofTenants !== undefined) return ofTenants;
    if (STRAY_SPACE.test(name)) return `The prefix "${text}" has white space around it, or around a segment.`;
    if (EMPTY_SEGMENT.test(name)) return `The prefix ${text} has an empty segment, as with an unset shell variable.`;
    // The prefix may match this key by accident, as "/team1" matches "/team10/config".
    if (this.#isOpenEnded && this.#nested !== undefined) {
      return `The prefix ${text} does not end in "/", so it also matches ${this.#nested}.`;
    }
    return text === "/" && !isHarmless ? 'The prefix is "/", as it would be with an unset shell variable.' : undefined;
  }

  /**
   * Returns a warning for a plan that moves keys from `original` to this prefix. `original` is empty if the keys had
   * none. `/t/$UNSET` looks like any other prefix, so only the plan shows that it names the parent of the intended one.
   */
  renameDoubt(original: Uint8Array, { update, unchanged, delete: deleted }: Readonly<Summary>): string | undefined {
    const [from, to] = [original, this.#prefix].map(latin1), text = keyText(this.#prefix);
    if (from !== "" && from.endsWith("/") !== to.endsWith("/")) {
      return `Only one of the prefixes ${
        keyText(original)
      } and ${text} ends in "/", so the keys would get other names.`;
    }
    const doubt = this.doubt(false), kept = update + unchanged;
    if (doubt !== undefined || this.#isTenant || deleted === 0) return doubt;
    const isShallower = to.split("/").length < from.split("/").length;
    const isParent = from.startsWith(to) || (this.#deletesFolder && (kept === 0 || (isShallower && deleted > kept)));
    if (!isParent) return undefined;
    return `The prefix ${text} may lack its last segment, as with an unset shell variable: ` +
      `the file lacks ${deleted} of its keys, which would be deleted.`;
  }

  /** Returns a warning if the prefix covers several tenants. */
  tenantsDoubt(): string | undefined {
    const text = keyText(this.#prefix), { size } = this.#covered;
    if (this.#isTenant || size <= 1) return undefined;
    const named = [...this.#covered].sort().slice(0, NAMED_MAX).map((one) => keyText(bytesFromLatin1(one)));
    return `The prefix ${text} covers ${size} tenants: ${named.join(", ")}${size > NAMED_MAX ? ", ..." : "."}`;
  }

  /** Returns a warning or note for standard error if a new namespace's prefix looks wrong. Otherwise "". */
  async namespaceCaution(read: RangeReader, isEach: boolean): Promise<string> {
    // With `each`, the prefix is meant to cover many folders.
    if (!isEach) await this.addSiblings(read);
    const doubt = this.doubt(isEach);
    if (doubt === undefined) return this.note;
    return `Warning: ${doubt}${this.#nested === undefined ? "" : " That key now belongs to this namespace."}\n`;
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
