import { SignJWT } from "jose";
import type { Clock } from "../../io/clock.ts";
import { type SignedTokens, type TokenClaims, VerifyOnlyError } from "../../io/tokens.ts";
import type { JwtKeys } from "./keys.ts";
import { KnownTokens } from "./known_tokens.ts";
import { Signers } from "./signers.ts";
import { verifyToken } from "./verify.ts";

/** The interval at which the JWT key files are checked for changes. */
export const JWT_KEYS_LOOK_MS = 1000;

/** The JWTs that members sign themselves, in etcd's format. */
export class JwtTokens implements SignedTokens {
  readonly #readKeys: () => JwtKeys;
  readonly #ttlMs: number;
  readonly #clock: Clock;
  readonly #known = new KnownTokens<TokenClaims>();
  readonly #signers = new Signers(() => this.#currentKeys().verify);
  #keys: JwtKeys;
  #lookedMs: number;

  /** `readKeys` returns the current keys. It must return the same object until they change. */
  constructor(readKeys: () => JwtKeys, ttlMs: number, clock: Clock) {
    this.#readKeys = readKeys;
    this.#ttlMs = ttlMs;
    this.#clock = clock;
    this.#keys = readKeys();
    this.#lookedMs = clock.monotonicMs();
  }

  async sign(username: string, authRevision: number, binding?: object): Promise<string> {
    const { method, sign } = this.#currentKeys();
    if (sign === undefined) throw new VerifyOnlyError();
    const exp = Math.floor((this.#clock.wallMs() + this.#ttlMs) / 1000);
    return await new SignJWT({ username, revision: authRevision, exp, keelson: binding })
      .setProtectedHeader({ alg: method, typ: "JWT" }).sign(sign);
  }

  known(token: string): TokenClaims | undefined {
    return this.#known.get(token, this.#currentKeys(), this.#clock.wallMs());
  }

  async verify(token: string): Promise<TokenClaims | undefined> {
    const keys = this.#currentKeys();
    const options = { currentDate: new Date(this.#clock.wallMs()) };
    const verified = await verifyToken(token, keys.verify, options).catch(() => undefined);
    if (verified === undefined) return undefined;
    const { username, revision, exp, keelson: binding } = verified.payload;
    if (typeof username !== "string" || typeof revision !== "number" || !(revision >= 0)) return undefined;
    const untilMs = exp === undefined ? Infinity : exp * 1000;
    const signer = this.#signers.of(verified.key);
    const claims = { username, authRevision: Math.floor(revision), untilMs, binding: binding ?? undefined, signer };
    this.#known.add(token, keys, claims);
    return claims;
  }

  /**
   * The key files are checked only at intervals: every call needs the keys, and a check costs 10% of a small request.
   */
  #currentKeys(): JwtKeys {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#lookedMs >= JWT_KEYS_LOOK_MS) {
      this.#lookedMs = nowMs;
      this.#keys = this.#readKeys();
    }
    return this.#keys;
  }
}
