/**
 * Checks options objects, since plain JavaScript can pass anything. An unknown property is allowed, unless its name
 * shows that the caller expects an effect: a misspelled option, or an option of another etcd client.
 */

import { isTypo } from "../base/text/typo.ts";
import { isInteger, isRecord, wrongType } from "./arguments.ts";

export type Rule = readonly [expected: string, accepts: (given: unknown) => boolean];

export const BOOLEAN: Rule = ["true or false", (given) => typeof given === "boolean"];
export const COUNT: Rule = ["an integer of at least 0", (given) => isInteger(given) && Number(given) >= 0];
export const STRING: Rule = ["a string", (given) => typeof given === "string"];
export const FUNCTION: Rule = ["a function", (given) => typeof given === "function"];
export const SECONDS: Rule = [
  "a number of seconds above 0",
  (given) => typeof given !== "object" && typeof given !== "boolean" && Number(given) > 0 && Number(given) < Infinity,
];
/** Accepts any value. It is for options that are validated where they are used. */
export const ANY: Rule = ["", () => true];

/** Normalizes an option's name by dropping case, separators and prefixes, so `isSerializable` equals `serializable`. */
export function stemOf(name: string): string {
  return name.replace(/^(?:is|has|with|if)(?=[A-Z_])/, "").replace(/[-_]/g, "").toLowerCase();
}

export class OptionSet {
  readonly #rules: Readonly<Record<string, Rule>>;
  readonly #mistakes: Readonly<Record<string, string>>;

  /** `mistakes` maps space-separated names of unsupported options to the advice for a caller who passes one. */
  constructor(rules: Readonly<Record<string, Rule>>, mistakes: Readonly<Record<string, string>> = {}) {
    this.#rules = rules;
    this.#mistakes = mistakes;
  }

  with(rules: Readonly<Record<string, Rule>>, mistakes: Readonly<Record<string, string>> = {}): OptionSet {
    return new OptionSet({ ...this.#rules, ...rules }, { ...this.#mistakes, ...mistakes });
  }

  /** Validates an options object, and throws a TypeError if it is invalid. Undefined and null options are ignored. */
  check(options: unknown): void {
    if (options === undefined) return;
    if (!isRecord(options)) throw wrongType("the options", "an object", options);
    if ("aborted" in options && "reason" in options) throw new TypeError("pass a signal as { signal }");
    if ("id" in options && "revoke" in options) throw new TypeError("pass a lease as { lease }");
    for (const [name, given] of Object.entries(options)) {
      if (given === undefined || given === null) continue;
      if (Object.hasOwn(this.#rules, name)) {
        const [expected, accepts] = this.#rules[name];
        if (!accepts(given)) throw wrongType(`the option ${name}`, expected, given);
      } else if (given !== false) {
        const advice = this.#adviceFor(stemOf(name), options);
        if (advice !== undefined) throw new TypeError(`there is no option ${name} here: ${advice}`);
      }
    }
  }

  #adviceFor(stem: string, options: object): string | undefined {
    const meant = Object.keys(this.#rules).find((name) => isTypo(stem, stemOf(name)));
    if (meant !== undefined) return meant in options ? undefined : `did you mean ${meant}?`;
    return Object.entries(this.#mistakes).find(([names]) => names.split(" ").map(stemOf).includes(stem))?.[1];
  }
}

export const CALL: OptionSet = new OptionSet({
  signal: ["an AbortSignal", (given) => typeof (given as AbortSignal).addEventListener === "function"],
  requiresLeader: BOOLEAN,
  waitsForReady: BOOLEAN,
}, { "timeout timeoutMs deadline abortSignal": "pass { signal: AbortSignal.timeout(ms) }" });

const RANGE_MISTAKE = {
  "rangeEnd end from to fromKey range": "the first argument selects the keys, as a prefix, { key } or { from, to }",
};
/** The options of calls on many keys. `prefix: true` is tolerated, because a string already means a prefix there. */
export const ON_KEYS: OptionSet = CALL.with({
  prefix: ["left out, since the first argument selects the keys", (given) => given === true],
}, { ...RANGE_MISTAKE, "exact": "pass { key } as the first argument" });
export const ON_KEY: OptionSet = CALL.with({}, {
  ...RANGE_MISTAKE,
  "prefix recursive recurse all": "for a prefix, use list or deleteAll",
});

/** Advice for unsupported options that callers may pass to any write. */
export const CONDITIONAL: Readonly<Record<string, string>> = {
  "when if condition revision rev modRevision createRevision version cas match expected prevValue prevExist":
    "use update, or a transaction with a condition",
  "exists notExists absent nx xx": "use update, or a transaction with a condition on version(key)",
  "prevKv previous": "read the key in the same transaction",
  "dryRun": "use list or get to see what a write would change",
};
export const PARTIAL: Readonly<Record<string, string>> = {
  "limit count max filter where except exclude keep value lease": "list the keys, and delete those that you select",
};
export const UNSUPPORTED_READ: Readonly<Record<string, string>> = {
  "sort sortBy sortOrder sortTarget order orderBy reverse descending offset skip filter":
    "use call(KV.range, request) for the other fields of a range request",
  "countOnly": "use count",
  "minModRevision maxModRevision minCreateRevision maxCreateRevision": "use call(KV.range, request)",
  "rev atRevision fromRevision": "did you mean revision?",
};
