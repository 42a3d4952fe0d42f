import {
  type Impairment,
  IMPAIRMENT_CODES,
  type ImpairmentCode,
  IMPAIRMENTS,
} from "../../base/conditions/impairments.ts";

/** The impairments that this member has now, and their effects. Each is set by the one part that detects it. */
export class Impairments {
  readonly codes = new Set<ImpairmentCode>();
  /** The rows of the current impairments, in the order of the table. It is empty on a healthy member. */
  active: readonly Impairment[] = [];
  /** The impairment for which clients should move to another member. */
  outage: Impairment | undefined;
  /** Whether gRPC connections are turned away. */
  turnsAway = false;
  readonly #listeners: ((isNew: boolean) => void)[] = [];
  #doOthersServe = false;

  has(code: ImpairmentCode): boolean {
    return this.codes.has(code);
  }

  set(code: ImpairmentCode, isOn: boolean): void {
    if (isOn === this.has(code)) return;
    if (!this.codes.delete(code)) this.codes.add(code);
    this.active = IMPAIRMENT_CODES.filter((each) => this.has(each)).map((each) => IMPAIRMENTS[each]);
    this.noteOthers(this.#doOthersServe);
  }

  /** Records whether another member leads, so that clients are better served elsewhere. */
  noteOthers(doServe: boolean): void {
    const outage = this.active.find(({ isOutage }) => isOutage);
    const isNew = outage !== this.outage;
    const turnsAway = outage?.turnsAway === "always" || (outage?.turnsAway !== undefined && doServe);
    this.#doOthersServe = doServe;
    if (!isNew && turnsAway === this.turnsAway) return;
    this.outage = outage;
    this.turnsAway = turnsAway;
    for (const listener of this.#listeners) listener(isNew);
  }

  /** Calls `listener` as soon as `outage` or `turnsAway` changes. `isNew` says whether `outage` has. */
  onOutage(listener: (isNew: boolean) => void): void {
    this.#listeners.push(listener);
  }
}
