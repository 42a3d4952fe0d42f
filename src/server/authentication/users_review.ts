/**
 * Warns of access that the users file may not mean: doubtful prefixes, grants that it does not declare, and declared
 * ones that were taken away. All follow from the file, the ledger and the replicated state, so a restart hides none.
 */

import { type Condition, conditionOf } from "../../base/conditions/condition.ts";
import type { Logger } from "../../io/log.ts";
import type { Declarations, Ledger, Provisioner, UndeclaredGrant } from "../../member/mod.ts";

/** A condition names this many doubts or grants. The server log has all of them. */
const NAMED_MAX = 5;

export class UsersReview {
  readonly #log: Logger;
  #declared: Declarations | undefined;
  #ledger: Ledger | undefined;
  #authRevision = 0;
  #missing: readonly string[] = [];
  #doubts: readonly string[] = [];
  #grants: readonly UndeclaredGrant[] = [];

  constructor(log: Logger) {
    this.#log = log;
  }

  get conditions(): Condition[] {
    const doubts = this.#doubts;
    const named = this.#grants.slice(0, NAMED_MAX);
    const moreCount = ({ length }: readonly unknown[]) => length > NAMED_MAX ? length - NAMED_MAX : undefined;
    return [
      doubts.length > 0 &&
      conditionOf("USERS_FILE_DOUBTFUL", { doubts: doubts.slice(0, NAMED_MAX), moreCount: moreCount(doubts) }),
      named.length > 0 && conditionOf("GRANTS_UNDECLARED", {
        grants: named.map(({ text }) => text),
        commands: named.map(({ command }) => `\`${command}\``),
        moreCount: moreCount(this.#grants),
      }),
      this.#missing.length > 0 && conditionOf("GRANTS_MISSING"),
    ].filter((one) => one !== false);
  }

  /** Compares the file with the member's users and roles, if either has changed, and logs what it newly finds. */
  update(declared: Declarations, ledger: Ledger, provisioner: Provisioner): void {
    const { authRevision } = provisioner;
    if (declared === this.#declared && ledger === this.#ledger && authRevision === this.#authRevision) return;
    const doubts = provisioner.prefixDoubts(declared);
    const grants = provisioner.undeclaredGrants(declared);
    if (hasNew(doubts, this.#doubts)) {
      this.#log.warn("--auth-users-file has doubtful prefixes; they apply as written", { doubts });
    }
    const commands = grants.map(({ command }) => command);
    if (hasNew(commands, this.#grants.map(({ command }) => command))) {
      this.#log.warn("users and roles have grants that --auth-users-file does not declare; they stay until revoked", {
        grants: grants.map(({ text }) => text),
        commands,
      });
    }
    const missing = provisioner.missingItems(declared);
    if (hasNew(missing, this.#missing)) {
      this.#log.warn("grants of --auth-users-file were taken away; they are not granted again", { grants: missing });
    }
    this.#declared = declared;
    this.#ledger = ledger;
    this.#missing = missing;
    this.#authRevision = authRevision;
    this.#doubts = doubts;
    this.#grants = grants;
  }
}

function hasNew(texts: readonly string[], before: readonly string[]): boolean {
  return !new Set(texts).isSubsetOf(new Set(before));
}
