/** Detects a prefix that the user probably does not intend. The commands and the console share these rules. */

import { bytesFromLatin1, concatBytes, equalBytes, latin1, prefixEnd, startsWith } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { type Init, Namespaces, type RangeRequest, type RangeResponse } from "../messages/mod.ts";
import { Layout } from "./layout.ts";
import type { Summary } from "./plan.ts";
import { callPatiently, type Cluster, ifOffered } from "./requests.ts";
import type { Source } from "./source.ts";
import { readTenants } from "./tenants.ts";

const SLASH = 0x2f;
/** The maximum number of tenants or folders that a warning lists. */
const NAMED_MAX = 3;
/** How many keys before and after `PREFIX/` are searched for a sibling folder, such as `/acme2/` for `/acme`. */
const SIBLING_KEYS_MAX = 100n;

/** Matches an empty segment, as in `/t//`, but not the slashes of a URL. */
const EMPTY_SEGMENT = /(?<!:)\/\//;
/** Matches white space at either end of the prefix or of a segment. */
const STRAY_SPACE = /(?:^|\/)[ \t\r\n]|[ \t\r\n](?:\/|$)/;
/** Matches a prefix that ends where a segment does: in "/", or in ":" or "." if it does not use slashes. */
const CLOSED = /\/$|^[^/]*[:.]$/;

type RangeReader = (range: Init<RangeRequest>) => Promise<RangeResponse>;

export class PrefixCheck {
  readonly #prefix: Uint8Array;
  #layout: Layout | undefined;
  #isTenant = false;
  /** The Latin-1 prefixes of the tenants under the prefix that have keys or will get some. */
  readonly #covered = new Set<string>();
  /** The first recorded key that lies in a folder below the prefix. */
  #nested: string | undefined;
  /** The Latin-1 prefixes of the folders directly below the prefix in which a key is to be deleted. */
  readonly #pruned = new Set<string>();
  /** The first key that is to be created and has an empty segment. */
  #misnamed: string | undefined;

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

  /** Like `in`, for a prefix that selects no keys itself. Only the tenants of the recorded keys count. */
  static async ofKeysIn(cluster: Cluster, prefix: Uint8Array): Promise<PrefixCheck> {
    const check = await PrefixCheck.in(cluster, prefix);
    check.#covered.clear();
    return check;
  }

  /** Records a key that the command changes or exports. */
  add(key: Uint8Array, { isDeleted = false, isCreated = false } = {}): void {
    const tenant = this.#layout?.tenantOf(key);
    const folder = this.#folderOf(key);
    if (tenant !== undefined) this.#covered.add(tenant);
    if (isCreated && EMPTY_SEGMENT.test(latin1(key))) this.#misnamed ??= keyText(key);
    if (folder === "") return;
    this.#nested ??= keyText(key);
    if (isDeleted) this.#pruned.add(folder);
  }

  /** Records the existing keys on either side of `PREFIX/`, for a command that affects all keys but lists none. */
  async addSiblings(read: RangeReader): Promise<this> {
    if (!this.#isOpenEnded) return this;
    const prefix = this.#prefix;
    const folder = concatBytes([prefix, Uint8Array.of(SLASH)]);
    for (const [key, range_end] of [[prefix, folder], [prefixEnd(folder), prefixEnd(prefix)]]) {
      for (const kv of (await read({ key, range_end, keys_only: true, limit: SIBLING_KEYS_MAX })).kvs) this.add(kv.key);
    }
    return this;
  }

  /** Returns a warning if the prefix looks wrong. `isHarmless` means that no existing key is changed or disclosed. */
  doubt(isHarmless: boolean): string | undefined {
    return this.doubts(isHarmless)[0];
  }

  /** Like `doubt`, but returns every doubt, the most serious first. */
  doubts(isHarmless: boolean): string[] {
    return [this.#reachDoubt(isHarmless), this.#spellingDoubt()].filter((doubt) => doubt !== undefined);
  }

  /** Returns a warning if the prefix reaches beyond one tenant or folder. */
  #reachDoubt(isHarmless: boolean): string | undefined {
    if (this.#isTenant) return undefined;
    const text = keyText(this.#prefix);
    const ofTenants = this.tenantsDoubt();
    if (ofTenants !== undefined) return ofTenants;
    // The prefix may match this key by accident, as "/team1" matches "/team10/config".
    if (this.#isOpenEnded && this.#nested !== undefined) {
      return `The prefix ${text} does not end in "/", so it also matches ${this.#nested}.`;
    }
    return text === "/" && !isHarmless ? 'The prefix is "/", as it would be with an unset shell variable.' : undefined;
  }

  /** Returns a warning if the prefix looks mistyped. Keys may really have such names. */
  #spellingDoubt(): string | undefined {
    if (this.#isTenant) return undefined;
    const text = keyText(this.#prefix);
    const name = latin1(this.#prefix);
    if (EMPTY_SEGMENT.test(name)) return `The prefix ${text} has an empty segment, as with an unset shell variable.`;
    return STRAY_SPACE.test(name) ? `The prefix "${text}" has white space around it, or around a segment.` : undefined;
  }

  /** Returns a warning for a plan that moves keys from `original` to this prefix. It is empty if they had none. */
  renameDoubt(original: Uint8Array): string | undefined {
    const [from, to] = [original, this.#prefix].map(keyText);
    if (from !== "" && from.endsWith("/") !== to.endsWith("/")) {
      return `Only one of the prefixes ${from} and ${to} ends in "/", so the keys would get other names.`;
    }
    return this.doubt(false);
  }

  /**
   * Returns a warning if pruning to the keys of `source` seems to delete other tenants. `/t/$UNSET` looks like any
   * other prefix, so only the plan shows that it names the parent of the intended one: renamed keys then match no
   * existing key. If the file has that prefix itself, or a few keys match, several whole folders are deleted. If its
   * keys were written with the same variable, they have an empty segment.
   */
  async pruneDoubt(source: Source, summary: Readonly<Summary>, isRenamed: boolean): Promise<string | undefined> {
    if (this.#misnamed !== undefined && summary.delete > 0) {
      return `The new key ${this.#misnamed} has an empty segment, as with an unset shell variable, and other keys ` +
        "would be deleted.";
    }
    const matchCount = summary.update + summary.unchanged;
    if (this.#isTenant || summary.delete <= matchCount) return undefined;
    const doubt = `The prefix ${keyText(this.#prefix)} may lack its last segment, as with an unset shell variable.`;
    if (isRenamed && matchCount === 0) return `${doubt} The file has none of its keys, so all would be deleted.`;
    const whole = new Set(this.#pruned);
    for await (const page of source()) for (const { key } of page) whole.delete(this.#folderOf(key));
    if (whole.size <= 1) return undefined;
    return `${doubt} Most of its keys would be deleted, with ${whole.size} whole folders: ${namesText(whole)}`;
  }

  /** Returns a warning if the prefix covers several tenants. */
  tenantsDoubt(subject: string = `The prefix ${keyText(this.#prefix)}`): string | undefined {
    const { size } = this.#covered;
    if (this.#isTenant || size <= 1) return undefined;
    return `${subject} covers ${size} tenants: ${namesText(this.#covered)}`;
  }

  /** Returns a warning or note for standard error if a new namespace's prefix looks wrong. Otherwise "". */
  async namespaceCaution(read: RangeReader, isEach: boolean): Promise<string> {
    // With `each`, the prefix is meant to cover many folders.
    if (!isEach) await this.addSiblings(read);
    const doubt = this.doubt(isEach);
    if (doubt === undefined) return this.note;
    return `Warning: ${doubt}${this.#nested === undefined ? "" : " That key now belongs to this namespace."}\n`;
  }

  /** A note for standard error if the prefix ends inside a segment, and so may match unintended keys. Otherwise "". */
  get note(): string {
    const text = keyText(this.#prefix);
    if (!this.#isOpenEnded) return "";
    return `Note: the prefix ${text} does not end in "/", so it also matches ${text}-copy/ and the like.\n`;
  }

  /** Whether the prefix ends inside a segment. */
  get #isOpenEnded(): boolean {
    return this.#prefix.length > 0 && !CLOSED.test(latin1(this.#prefix));
  }

  /** Returns the Latin-1 prefix of the folder directly below the prefix that holds `key`, or "" if there is none. */
  #folderOf(key: Uint8Array): string {
    const end = key.indexOf(SLASH, this.#prefix.length);
    return end > this.#prefix.length ? latin1(key.subarray(0, end + 1)) : "";
  }
}

/** Lists the first few of some Latin-1 prefixes, as the end of a sentence. */
function namesText(prefixes: ReadonlySet<string>): string {
  const named = [...prefixes].sort().slice(0, NAMED_MAX).map((one) => keyText(bytesFromLatin1(one)));
  return named.join(", ") + (prefixes.size > NAMED_MAX ? ", ..." : ".");
}
