import { formatDuration } from "../../base/text/duration.ts";
import { idText, quorumOf } from "../../cluster/membership/mod.ts";
import type { Store } from "../../state/mvcc/mod.ts";
import type { IntegrityParts, KvHash } from "./parts.ts";
import { areContradictory, type PositionedStore, type StatePosition } from "./position.ts";

/** Attempts of one comparison, and the pause between them. Members can be compared only after the same compaction. */
export const STATE_COMPARISONS_MAX = 10;
export const STATE_COMPARISON_PAUSE_MS = 500;

/** How a state compares with those of the other members. */
export type Judgement =
  | { readonly kind: "same" }
  /** A quorum of peers, `members`, agrees on other data. */
  | { readonly kind: "different"; readonly members: readonly bigint[]; readonly hash: KvHash; readonly ownHash: KvHash }
  /** All peers have responded but no quorum holds the same data, or a member cannot take part in the comparison. */
  | { readonly kind: "disputed"; readonly reason: string }
  /** Too few peers responded, or they were at other revisions. `members` lists the responders if they are a quorum. */
  | { readonly kind: "unknown"; readonly reason: string; readonly members: readonly bigint[] };

type MajorityParts = Pick<IntegrityParts, "tasks" | "peerIds" | "hash" | "ask">;

/**
 * The members' positions (applied index and revisions) seen in all attempts of a comparison. Under load, a
 * contradiction may show only across attempts.
 */
interface Sightings {
  readonly store: Store;
  readonly own: StatePosition[];
  readonly others: Map<bigint, StatePosition[]>;
}

/**
 * Compares a state with those of all other members, by hashes of all revisions up to the state's newest.
 *
 * The quorum must consist of other members alone, since a state that was copied from one of them agrees with that one
 * whatever it holds. So with three members all have to respond before one is declared wrong, and before it serves
 * again.
 */
export class Majority {
  readonly #parts: MajorityParts;

  constructor(parts: MajorityParts) {
    this.#parts = parts;
  }

  /** Whether enough members respond for a comparison to have a result. Hashes nothing. */
  async canJudge(): Promise<boolean> {
    const others = this.#parts.peerIds();
    return others.length > 0 && (await this.#positionsOf(others)).length >= agreeingMin(others);
  }

  /**
   * Whether this member lacks none of its peers' revisions. Under load, a state that is judged "same" may be only a
   * prefix of theirs. `catchUp` must resolve to a state that holds everything committed before the call.
   */
  async isComplete(catchUp: () => Promise<PositionedStore>): Promise<boolean> {
    const others = this.#parts.peerIds();
    const positions = await this.#positionsOf(others);
    const { position: own } = await catchUp();
    return positions.filter((other) => !areContradictory(own, other)).length >= agreeingMin(others);
  }

  /**
   * Compares a store with the other members' data, and retries a limited number of times while the result is unknown.
   * `prepare` is called before each attempt, and returns the store once it has caught up with the cluster.
   */
  async judge(prepare: () => Promise<PositionedStore>): Promise<Judgement> {
    const { tasks } = this.#parts;
    let seen: Sightings | undefined;
    for (let count = 1;; count++) {
      tasks.throwIfStopped();
      const { store, position } = await prepare();
      if (seen?.store !== store) seen = { store, own: [], others: new Map() };
      seen.own.push(position);
      const judgement = await this.#judgeOnce(seen);
      if (judgement.kind !== "unknown") return judgement;
      if (count === STATE_COMPARISONS_MAX) {
        const forMs = STATE_COMPARISON_PAUSE_MS * STATE_COMPARISONS_MAX;
        return { ...judgement, reason: `${judgement.reason}, for ${formatDuration(forMs)}` };
      }
      await tasks.sleep(STATE_COMPARISON_PAUSE_MS);
    }
  }

  async #judgeOnce(seen: Sightings): Promise<Judgement> {
    const { hash, ask } = this.#parts;
    const others = this.#parts.peerIds();
    if (others.length === 0) return { kind: "disputed", reason: "there is no other member to compare with" };
    const own = await hash(seen.store, "hashRows");
    if (own === undefined) return { kind: "unknown", reason: "a compaction interrupted the comparison", members: [] };
    const responses = await Promise.all(others.map((id) => ask.hashRows(id, own.hashRevision)));
    const foreign = others.find((_, i) => responses[i] === "other_program");
    if (foreign !== undefined) {
      return { kind: "disputed", reason: `member ${idText(foreign)} runs a program that cannot take part in a repair` };
    }
    // Compare positions too. If a peer's revision differs after the same log entries, its hash may never be comparable,
    // or may match because the data differs only after the hashed revision.
    const responding = others.filter((_, i) => responses[i] !== undefined);
    const contradicting = await this.#contradicting(responding, seen);
    const hashes = responses.map((response, i) => {
      if (typeof response !== "object" || response.compactRevision !== own.compactRevision) return undefined;
      return response.hash === own.hash && contradicting.includes(others[i]) ? undefined : response;
    });
    if (hashes.filter((response) => response?.hash === own.hash).length >= agreeingMin(others)) return { kind: "same" };
    const quorum = quorumOf(others.length + 1);
    const differing = others.filter((id, i) => contradicting.includes(id) || (hashes[i] ?? own).hash !== own.hash);
    const agreed = groupByHash(others, hashes).find(({ members }) => members.length >= quorum) ??
      (differing.length >= quorum ? await this.#compareOthers(differing, quorum) : undefined);
    if (agreed !== undefined) return { kind: "different", ...agreed, ownHash: own };

    const elsewhere = others.filter((_, i) => hashes[i] === undefined);
    const members = responding.length >= quorum ? responding : [];
    const silent = others.find((id) => !responding.includes(id));
    if (silent !== undefined) return { kind: "unknown", reason: `member ${idText(silent)} reports no hash`, members };
    const open = differing.length >= quorum ? elsewhere[0] : elsewhere.find((id) => !contradicting.includes(id));
    if (open === undefined) return { kind: "disputed", reason: "no quorum of members holds the same data" };
    return { kind: "unknown", reason: `member ${idText(open)} is not at the same revision`, members };
  }

  /** Returns the members of `ids` whose position proves that their data differs from this member's. */
  async #contradicting(ids: readonly bigint[], seen: Sightings): Promise<bigint[]> {
    await Promise.all(ids.map(async (id) => {
      const position = await this.#parts.ask.position(id);
      if (position !== undefined) seen.others.set(id, [...seen.others.get(id) ?? [], position]);
    }));
    return ids.filter((id) =>
      seen.others.get(id)?.some((other) => seen.own.some((own) => areContradictory(own, other)))
    );
  }

  /** Asks members for their applied index, revision and compact revision. Omits those that do not respond. */
  async #positionsOf(ids: readonly bigint[]): Promise<StatePosition[]> {
    const positions = await Promise.all(ids.map((id) => this.#parts.ask.position(id)));
    return positions.filter((position) => position !== undefined);
  }

  /** Compares other members with one another, at a revision that all of them have. */
  async #compareOthers(ids: readonly bigint[], quorum: number): Promise<HashGroup | undefined> {
    const revisions = (await this.#positionsOf(ids)).map(({ revision }) => revision);
    if (revisions.length < quorum) return undefined;
    const revision = Math.min(...revisions);
    const hashes = await Promise.all(ids.map((id) => this.#parts.ask.hashRows(id, revision)));
    return groupByHash(ids, hashes).find(({ members }) => members.length >= quorum);
  }
}

export interface HashGroup {
  readonly hash: KvHash;
  readonly members: bigint[];
}

/** Groups the members that reported a hash by what they hold, in the order of their first members. */
export function groupByHash(ids: readonly bigint[], hashes: readonly (KvHash | string | undefined)[]): HashGroup[] {
  const groups = new Map<string, HashGroup>();
  for (const [i, hash] of hashes.entries()) {
    if (typeof hash !== "object") continue;
    const key = `${hash.compactRevision} ${hash.hash}`;
    groups.set(key, { hash, members: [...groups.get(key)?.members ?? [], ids[i]] });
  }
  return [...groups.values()];
}

/** How many other members must hold the same data. In a cluster of two, the other one is all there is to agree with. */
function agreeingMin(others: readonly bigint[]): number {
  return Math.min(quorumOf(others.length + 1), others.length);
}
