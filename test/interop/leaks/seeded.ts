/** Permission checks that a changed executable skips, to show that the search can find a leak. */
import type { SeededFault } from "../../runner/mod.ts";

export interface SeededLeak extends SeededFault {
  /** What the search must report. */
  readonly report: RegExp;
}

const PREVIOUS_VALUE = /"prevKv":true.*twin \d discloses /s;

/** There is one leak for each way in which the search notices one, and for each option that returns further data. */
export const SEEDED_LEAKS: readonly SeededLeak[] = [
  // The response has no private text, so only the difference between the twins shows this leak.
  skipRead(
    "comparison",
    "comparison.key, comparison.rangeEnd",
    /^(?!.* discloses ).*\/Txn .*"compare".*only twin \d: /s,
  ),
  skipRead("range", "operation.range.key, operation.range.rangeEnd", /twin \d discloses /),
  skipRead("put", "key, EMPTY_BYTES", PREVIOUS_VALUE),
  skipRead("delete", "key, rangeEnd", PREVIOUS_VALUE),
  {
    name: "lease",
    file: "member/facade/state_leases.ts",
    before: "this.#checkKeys(caller, keys)",
    after: "this.#checkKeys(caller, keys.slice(0, 1))",
    report: /\/LeaseTimeToLive .*twin \d discloses /s,
  },
];

function skipRead(name: string, range: string, report: RegExp): SeededLeak {
  return {
    name,
    file: "state/apply/access.ts",
    before: `auth.checkRead(requester, ${range})`,
    after: "undefined",
    report,
  };
}
