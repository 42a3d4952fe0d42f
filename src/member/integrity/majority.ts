import { formatDuration } from "../../base/duration.ts";
import type { Clock } from "../../io/clock.ts";
import { idText, type Membership, quorumOf } from "../../cluster/membership/mod.ts";
import type { Store } from "../../state/mvcc/mod.ts";
import type { KvHash, PeerHashError } from "./corruption.ts";
import type { KvHashSettle } from "./kv_hash.ts";
import { areContradictory, type Position, type PositionedStore } from "./position.ts";

/** Tries of one comparison, and the pause between them. Members can be compared only after the same compaction. */
export const STATE_COMPARISONS_MAX = 10;
export const STATE_COMPARISON_PAUSE_MS = 500;

/** A quorum of other members agrees on other data. */
export interface Difference {
  readonly kind: "different";
  readonly members: readonly bigint[];
  /** Theirs and this member's, each with the revision that it covers. */
  readonly hash: KvHash;
  readonly ownHash: Pick<KvHash, "hash" | "hashRevision">;
}

/** How a state compares with those of the other members. */
export type Judgement =
  | { readonly kind: "same" }
  | Difference
  /** All have responded and no quorum agrees, or a member cannot take part. */
  | { readonly kind: "disputed"; readonly reason: string }
  /** Too few have responded, or they were at other revisions. `members` have responded, if they are a quorum; else empty. */
  | { readonly kind: "unknown"; readonly reason: string; readonly members: readonly bigint[] };

type HashAnswer = KvHash | PeerHashError | "other_program";

export interface MajorityParts {
  readonly clock: Clock;
  readonly membership: Membership;
  readonly memberId: bigint;
  /** Hashes all revisions of a store, as its rows are now. */
  readonly hashRows: (store: Store, settle: KvHashSettle) => void;
  /** The same of another member, up to a revision. */
  readonly askHashRows: (to: bigint, revision: number) => Promise<HashAnswer>;
  readonly askPosition: (to: bigint) => Promise<Position | undefined>;
}

/** The positions seen during the tries of one comparison. Under load only those of different tries may contradict. */
interface Sightings {
  readonly store: Store;
  readonly own: Position[];
  readonly others: Map<bigint, Position[]>;
}

/**
 * Compares a state with those of all other members, by hashes of all revisions up to the state's newest.
 *
 * The quorum must consist of other members alone, since a state that was copied from one of them agrees with that one whatever
 * it holds. So with three members all have to respond before one is declared wrong, and before it serves again.
 */
export class Majority {
  readonly #parts: MajorityParts;

  constructor(parts: MajorityParts) {
    this.#parts = parts;
  }

  /** Whether enough members respond for a comparison to have a result. Hashes nothing. */
  async canJudge(): Promise<boolean> {
    const others = this.#others;
    return others.length > 0 && (await this.#positionsOf(others)).length >= agreeingMin(others);
  }

  /**
   * A state that is judged "same" while entries are in flight may only be the beginning of the others'. This shows that it lacks
   * none of their revisions. `catchUp` resolves to a state that holds everything committed before the call.
   */
  async isComplete(catchUp: () => Promise<PositionedStore>): Promise<boolean> {
    const others = this.#others;
    const positions = await this.#positionsOf(others);
    const { position: own } = await catchUp();
    return positions.filter((other) => !areContradictory(own, other)).length >= agreeingMin(others);
  }

  /** `prepare` is called before each try, and brings the state to where the cluster is. */
  async judge(prepare: () => Promise<PositionedStore>): Promise<Judgement> {
    const { clock } = this.#parts;
    let seen: Sightings | undefined;
    for (let count = 1;; count++) {
      const { store, position } = await prepare();
      if (seen?.store !== store) seen = { store, own: [], others: new Map() };
      seen.own.push(position);
      const judgement = await this.#judgeOnce(seen);
      if (judgement.kind !== "unknown") return judgement;
      if (count === STATE_COMPARISONS_MAX) {
        const forMs = STATE_COMPARISON_PAUSE_MS * STATE_COMPARISONS_MAX;
        return { ...judgement, reason: `${judgement.reason}, for ${formatDuration(forMs)}` };
      }
      await new Promise<void>((resolve) => void clock.after(STATE_COMPARISON_PAUSE_MS, resolve));
    }
  }

  get #others(): bigint[] {
    const { membership, memberId } = this.#parts;
    return membership.list().map(({ id }) => id).filter((id) => id !== memberId);
  }

  async #judgeOnce(seen: Sightings): Promise<Judgement> {
    const { hashRows, askHashRows } = this.#parts;
    const others = this.#others;
    if (others.length === 0) return { kind: "disputed", reason: "there is no other member to compare with" };
    const own = await new Promise<Parameters<KvHashSettle>[0]>((resolve) => hashRows(seen.store, resolve));
    if (own === undefined) return { kind: "unknown", reason: "a compaction interrupted the comparison", members: [] };
    const answers = await Promise.all(others.map((id) => askHashRows(id, own.hashRevision)));
    const foreign = others.find((_, i) => answers[i] === "other_program");
    if (foreign !== undefined) {
      return { kind: "disputed", reason: `member ${idText(foreign)} runs a program that cannot take part in a repair` };
    }
    // A member that counts revisions differently may never be comparable, or may agree up to the revision that was hashed.
    const answered = others.filter((_, i) => answers[i] !== undefined);
    const contradicting = await this.#contradicting(answered, seen);
    const hashes = answers.map((answer, i) => {
      if (typeof answer !== "object" || answer.compactRevision !== own.compactRevision) return undefined;
      return answer.hash === own.hash && contradicting.includes(others[i]) ? undefined : answer;
    });
    if (hashes.filter((answer) => answer?.hash === own.hash).length >= agreeingMin(others)) return { kind: "same" };
    const quorum = quorumOf(others.length + 1);
    const agreed = findAgreed(others, hashes, quorum);
    if (agreed !== undefined) return { kind: "different", ...agreed, ownHash: own };

    const differing = others.filter((id, i) => contradicting.includes(id) || (hashes[i] ?? own).hash !== own.hash);
    const agreedElsewhere = differing.length >= quorum ? await this.#compareOthers(differing, quorum) : undefined;
    if (agreedElsewhere !== undefined) return { kind: "different", ...agreedElsewhere, ownHash: own };

    const elsewhere = others.filter((_, i) => hashes[i] === undefined);
    const members = answered.length >= quorum ? answered : [];
    const silent = others.find((id) => !answered.includes(id));
    if (silent !== undefined) return { kind: "unknown", reason: `member ${idText(silent)} reports no hash`, members };
    const open = differing.length >= quorum ? elsewhere[0] : elsewhere.find((id) => !contradicting.includes(id));
    if (open === undefined) return { kind: "disputed", reason: "no quorum of members holds the same data" };
    return { kind: "unknown", reason: `member ${idText(open)} is not at the same revision`, members };
  }

  /** Those of these members whose position proves that their data is not this member's. */
  async #contradicting(ids: readonly bigint[], seen: Sightings): Promise<bigint[]> {
    await Promise.all(ids.map(async (id) => {
      const position = await this.#parts.askPosition(id);
      if (position !== undefined) seen.others.set(id, [...seen.others.get(id) ?? [], position]);
    }));
    return ids.filter((id) =>
      seen.others.get(id)?.some((other) => seen.own.some((own) => areContradictory(own, other)))
    );
  }

  /** Leaves out members that do not respond. */
  async #positionsOf(ids: readonly bigint[]): Promise<Position[]> {
    const positions = await Promise.all(ids.map((id) => this.#parts.askPosition(id)));
    return positions.filter((position) => position !== undefined);
  }

  /** Compares other members with one another, at a revision that all of them have. */
  async #compareOthers(ids: readonly bigint[], quorum: number): Promise<Agreed | undefined> {
    const { askHashRows } = this.#parts;
    const revisions = (await this.#positionsOf(ids)).map(({ revision }) => revision);
    if (revisions.length < quorum) return undefined;
    const revision = Math.min(...revisions);
    return findAgreed(ids, await Promise.all(ids.map((id) => askHashRows(id, revision))), quorum);
  }
}

type Agreed = Pick<Difference, "members" | "hash">;

/** The hash that a quorum of these members reports, if there is one. */
function findAgreed(ids: readonly bigint[], answers: readonly HashAnswer[], quorum: number): Agreed | undefined {
  for (const hash of answers) {
    if (typeof hash !== "object") continue;
    const members = ids.filter((_, i) => {
      const other = answers[i];
      return typeof other === "object" && other.hash === hash.hash && other.compactRevision === hash.compactRevision;
    });
    if (members.length >= quorum) return { members, hash };
  }
  return undefined;
}

/** How many other members must hold the same data. In a cluster of two, the other one is all there is to agree with. */
function agreeingMin(others: readonly bigint[]): number {
  return Math.min(quorumOf(others.length + 1), others.length);
}
