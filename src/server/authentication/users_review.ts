/**
 * Warns of access that the users file may not mean: doubtful prefixes, grants that it does not declare, and declared
 * ones that were taken away. All follow from the file and the replicated state, so a restart hides none.
 */

import { type Condition, conditionOf } from "../../base/conditions/condition.ts";
import type { Logger } from "../../io/log.ts";
import type { Declarations, Provisioner, Review } from "../../member/mod.ts";

/** A condition names this many doubts or grants. The server log has all of them. */
const NAMED_MAX = 5;

export class UsersReview {
  readonly #log: Logger;
  #declared: Declarations | undefined;
  #authRevision = 0;
  #review: Review = { doubts: [], refusals: [], undeclared: [], missing: [] };

  constructor(log: Logger) {
    this.#log = log;
  }

  get conditions(): Condition[] {
    const { doubts, refusals, undeclared, missing } = this.#review;
    const named = undeclared.slice(0, NAMED_MAX);
    const moreCount = ({ length }: readonly unknown[]) => length > NAMED_MAX ? length - NAMED_MAX : undefined;
    return [
      refusals.length > 0 &&
      conditionOf("USERS_FILE_REFUSED", { doubts: refusals.slice(0, NAMED_MAX), moreCount: moreCount(refusals) }),
      doubts.length > 0 &&
      conditionOf("USERS_FILE_DOUBTFUL", { doubts: doubts.slice(0, NAMED_MAX), moreCount: moreCount(doubts) }),
      named.length > 0 && conditionOf("GRANTS_UNDECLARED", {
        grants: named.map(({ text }) => text),
        commands: named.map(({ command }) => `\`${command}\``),
        moreCount: moreCount(undeclared),
      }),
      missing.length > 0 && conditionOf("GRANTS_MISSING"),
    ].filter((one) => one !== false);
  }

  /** Compares the file with the member's users and roles, if either has changed, and logs what it newly finds. */
  update(declared: Declarations, provisioner: Provisioner): void {
    const { authRevision } = provisioner;
    if (declared === this.#declared && authRevision === this.#authRevision) return;
    const before = this.#review;
    const { doubts, refusals, undeclared, missing } = this.#review = provisioner.review(declared);
    if (hasNew(doubts, before.doubts)) this.#log.warn("--auth-users-file has doubtful prefixes", { doubts });
    if (hasNew(refusals, before.refusals)) {
      this.#log.error("--auth-users-file is refused for its doubtful new prefixes", { doubts: refusals });
    }
    const commands = undeclared.map(({ command }) => command);
    if (hasNew(commands, before.undeclared.map(({ command }) => command))) {
      this.#log.warn("users and roles have grants that --auth-users-file does not declare; they stay until revoked", {
        grants: undeclared.map(({ text }) => text),
        commands,
      });
    }
    if (hasNew(missing, before.missing)) {
      this.#log.warn("grants of --auth-users-file were taken away; they are not granted again", { grants: missing });
    }
    this.#declared = declared;
    this.#authRevision = authRevision;
  }
}

function hasNew(texts: readonly string[], before: readonly string[]): boolean {
  return !new Set(texts).isSubsetOf(new Set(before));
}
