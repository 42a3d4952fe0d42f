/**
 * Detects repeated requests by their `idempotency-key`. When a connection is lost before the response, browsers (and
 * Deno) silently resend the request, even a write. So pages set this header on requests that must not execute twice.
 *
 * The duplicate may reach another member, or the same one after a restart. So a member gives its clients a prefix for
 * their keys, `for:MEMBER.PROCESS.COUNT:`, which names the one process that decides about such a key. If that process
 * cannot be asked, or may have forgotten the key, the request is refused with an unknown outcome. COUNT is the number
 * of keys that the process had recorded when it issued the prefix.
 *
 * A key without a prefix is checked only by the member that it reaches. A gRPC proxy passes every key on to a member.
 */

import { copyOfText } from "../../../base/bytes.ts";

/** How many of the most recent idempotency keys are remembered. */
export const SEEN_REQUESTS_MAX = 65_536;
/** The length of the longest key. A longer one is truncated. */
export const IDEMPOTENCY_KEY_SIZE_MAX = 96;

const PREFIX = /^for:([0-9a-f]{1,16})\.(\w+)\.(\d+):/;

/** The member whose process checks keys, and its way to its peers. */
export interface ClaimingMember {
  readonly id: bigint;
  /** A random word that differs at each start. */
  readonly process: string;
  readonly relay: {
    onClaim(claim: (key: string) => boolean): void;
    onProxyClaim(claim: (key: string) => Promise<Claim>): void;
    send(to: bigint, key: string): Promise<boolean>;
    noteIssuedPrefix(): void;
  };
}

export interface Claim {
  /** False if an earlier request had the same key, or may have had it. */
  readonly isFirst: boolean;
  /** The prefix for the client's next keys. Only a member issues one. */
  readonly prefix?: string;
}

export class SeenRequests {
  readonly #member: ClaimingMember | undefined;
  readonly #keys = new Set<string>();
  #forgottenCount = 0;

  constructor(member?: ClaimingMember) {
    this.#member = member;
    member?.relay.onClaim((key) => key.length <= IDEMPOTENCY_KEY_SIZE_MAX && this.#claimOwn(member, key));
    member?.relay.onProxyClaim((key) => this.claim(copyOfText(key.slice(0, IDEMPOTENCY_KEY_SIZE_MAX))));
  }

  /** Records `key` in the process that it names, or else in this one. */
  async claim(key: string): Promise<Claim> {
    const member = this.#member;
    if (member === undefined) return { isFirst: this.#record(key) };
    const isFirst = await this.#claimAtOwner(member, key);
    member.relay.noteIssuedPrefix();
    return { isFirst, prefix: `for:${member.id.toString(16)}.${member.process}.${this.#recordedCount}:` };
  }

  get #recordedCount(): number {
    return this.#forgottenCount + this.#keys.size;
  }

  #claimAtOwner(member: ClaimingMember, key: string): boolean | Promise<boolean> {
    const [, ownerText] = PREFIX.exec(key) ?? [];
    if (ownerText === undefined) return this.#record(key);
    const owner = BigInt(`0x${ownerText}`);
    return owner === member.id ? this.#claimOwn(member, key) : member.relay.send(owner, key);
  }

  /** Refuses a key that names another process, or that may have been recorded and forgotten since. */
  #claimOwn(member: ClaimingMember, key: string): boolean {
    const [, , issuer, count] = PREFIX.exec(key) ?? [];
    return issuer === member.process && Number(count) >= this.#forgottenCount && this.#record(key);
  }

  /** Returns false if `key` has been recorded before. */
  #record(key: string): boolean {
    if (this.#keys.has(key)) return false;
    this.#keys.add(key);
    if (this.#keys.size > SEEN_REQUESTS_MAX) {
      const [oldest] = this.#keys;
      this.#keys.delete(oldest);
      this.#forgottenCount++;
    }
    return true;
  }
}
