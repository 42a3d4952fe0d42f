/**
 * Ends simple tokens. A logout is a Raft entry. It returns only when no member can propose another write with the
 * token: each member has either applied the logout, or must catch up before it trusts any simple token for a write (see
 * TRUSTED_TOKENS_MS).
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { within } from "../../io/clock.ts";
import { type Outcome, withLoginFields } from "../../state/apply/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import { type Common, type MemberError, TRUSTED_TOKENS_MS } from "../common/mod.ts";
import type { TokenExchange } from "./exchange.ts";
import { isHashedKey } from "./names.ts";

/** The longest wait for peers to confirm a logout. The margin allows for clocks that run at different rates. */
const CONFIRMATION_MS_MAX = 1.25 * TRUSTED_TOKENS_MS;
const CONFIRMATION_INTERVAL_MS = 50;

export interface LogoutsParts
  extends Pick<Common, "clock" | "tasks" | "keyspace" | "membership" | "memberId" | "propose"> {
  /**
   * Whether the peer supported logouts when it was last connected. Undefined if it has not been connected since this
   * start.
   */
  readonly knowsLogouts: (id: bigint) => boolean | undefined;
}

/** Why a logout is refused: the member with this ID would still accept the token. */
export interface LogoutObstacle {
  readonly olderMemberId: bigint;
}

export class Logouts {
  readonly #parts: LogoutsParts;
  readonly #exchange: TokenExchange;

  constructor(parts: LogoutsParts, exchange: TokenExchange) {
    this.#parts = parts;
    this.#exchange = exchange;
  }

  /**
   * Whether a peer is known to run etcd, or a release without logouts and hashed logins (login entries that hold only a
   * digest of the token's secret).
   */
  get hasOlderPeer(): boolean {
    return this.#findPeer((knowsLogouts) => knowsLogouts === false) !== undefined;
  }

  async end(key: string, loginIndex: number): Promise<Outcome | MemberError | LogoutObstacle> {
    const { propose, keyspace } = this.#parts;
    const obstacle = this.#obstacleTo(key);
    if (obstacle !== undefined) return obstacle;
    const body = withLoginFields(EMPTY_BYTES, { endedToken: key, loginIndex });
    const result = await new Promise<Outcome | MemberError>((resolve) =>
      propose(RaftOperation.AUTHENTICATE, body, (outcome, error) => resolve(outcome ?? error!))
    );
    // Retry after a leader change, since applying a logout twice does no harm.
    if (result === "leader_changed") return await this.end(key, loginIndex);
    if (typeof result === "string" || result.error !== undefined) return result;
    return await this.#awaitPeers(keyspace.auth.logoutIndex) ?? this.#obstacleTo(key) ?? result;
  }

  /**
   * Finds a peer that would ignore the logout. A peer of unknown release does not count if the login was hashed,
   * because etcd never accepts such a token.
   */
  #obstacleTo(key: string): LogoutObstacle | undefined {
    const id = this.#findPeer((knows) => knows === false || (knows === undefined && !isHashedKey(key)));
    return id === undefined ? undefined : { olderMemberId: id };
  }

  #findPeer(matches: (knowsLogouts: boolean | undefined) => boolean): bigint | undefined {
    const { membership, memberId, knowsLogouts } = this.#parts;
    return membership.list().find(({ id }) => id !== memberId && matches(knowsLogouts(id)))?.id;
  }

  async #awaitPeers(index: number): Promise<MemberError | undefined> {
    const { clock, tasks } = this.#parts;
    const endMs = clock.monotonicMs() + CONFIRMATION_MS_MAX;
    while (!tasks.isStopped) {
      await within(clock, CONFIRMATION_INTERVAL_MS, this.#exchange.fetchChanges());
      if (this.#exchange.haveAllApplied(index) || clock.monotonicMs() >= endMs) return undefined;
      await new Promise<void>((resolve) => clock.after(CONFIRMATION_INTERVAL_MS, resolve));
    }
    return "stopped";
  }
}
