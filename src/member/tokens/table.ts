import { assert } from "../../base/assert.ts";
import { copyOfText } from "../../base/bytes.ts";
import type { Clock } from "../../io/clock.ts";
import type { Crypto } from "../../io/crypto.ts";
import type { AppliedLogin, TokenListener } from "../../state/apply/mod.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import type { MemberOptions } from "../common/mod.ts";
import { digestOf, hashedKeyOf, isHashedKey } from "./names.ts";

/** The default TTL of a simple token (etcd's value). */
const TOKEN_TTL_MS = 300_000;
/** Above this count, the least recently used tokens are dropped, and their clients log in again. */
const TOKENS_MAX = 1_000_000;
/**
 * How many times per TTL the new expiry of a token in constant use is published to peers and the token file. The
 * traffic between peers is proportional to it.
 */
const PUBLICATIONS_PER_TTL = 10;
/**
 * The longest interval between publications. Even with a TTL of years, peers must learn which tokens are in use, or
 * they would drop those at TOKENS_MAX.
 */
const PUBLISH_INTERVAL_MS_MAX = 30_000;
/**
 * The number of logouts that are remembered. Once one is forgotten, new rows are accepted only from a peer or a file
 * whose table had already applied that logout.
 */
const LOGOUTS_MAX = 16_384;
/** The most token rows that one `read` returns. Encoding or merging this many takes about a millisecond. */
const ROWS_PER_READ = 2048;

/** A row as it is sent and saved. */
export type SharedRow = readonly [key: string, username: string, remainingMs: number, authRevision: number];

/** Rows, with the TTL and logout index of the table that they were read from. */
export interface Rows {
  readonly rows: readonly SharedRow[];
  readonly ttlMs: number;
  /** No logout up to this index has ended any of these tokens. It is missing in the files of release 0.6.0. */
  readonly logoutIndex?: number;
}

export interface Changes extends Rows {
  /** The position from which to read next. */
  readonly next: number;
  readonly hasMore: boolean;
}

interface Row {
  /** The token's key in the table, which is derived from a digest. names.ts describes its two forms. */
  readonly key: string;
  readonly username: string;
  /** The token itself, known only once a client has presented it to this process. */
  token: string | undefined;
  /** The expiry time, on the monotonic clock. */
  expiresMs: number;
  /** No change of users up to this auth revision has revoked the token. */
  authRevision: number;
  /** No logout up to this index has ended the token. A later one that this member applies removes the row. */
  logoutIndex: number;
  /** The token's expiry time as last published to peers and the token file. */
  publishedMs: number;
  /** Set if the login has no timestamp. The token may have expired long ago, so the row is neither sent nor saved. */
  isLocal: boolean;
  /** The position of the row's latest occurrence in the list of publications. */
  position: number;
  isRenewed: boolean;
}

/**
 * The simple tokens that this member knows. A changed row is published: it is appended to a list, which peers and the
 * file each read from their own position.
 */
export class TokenTable implements TokenListener {
  readonly ttlMs: number;
  /** Each use renews a token. Its new expiry is published once the last published use is this old. */
  readonly publishIntervalMs: number;
  /** Called after a login was applied, with `hashedKeyOf` its token, and the time that the token has left. */
  onLogin: (hashedKey: string, remainingMs: number) => void = () => {};
  /**
   * Called after a logout was applied, with the token's key and the log index of its login. It is called even if the
   * token has no row any more, since a stream that uses the token may still be open.
   */
  onLogout: (key: string, loginIndex: number) => void = () => {};
  readonly #clock: Clock;
  readonly #crypto: Crypto;
  readonly #keyspace: Keyspace;
  readonly #byKey = new Map<string, Row>();
  /** Rows by their plain token, which spares each request a SHA-256. */
  readonly #byToken = new Map<string, Row>();
  /**
   * Token rows in the order in which they were published to peers and the token file. A row is appended again at each
   * publication, so the rows that expire first are near the start.
   */
  #publications: Row[] = [];
  #firstPosition = 0;
  /** The rows of renewed tokens whose new expiry is still to be published to peers and the token file. */
  #renewed: Row[] = [];
  /** The log indexes of the latest logouts, by the keys of their tokens. */
  readonly #logouts = new Map<string, number>();
  /** The index of the last logout that was dropped from `#logouts`. */
  #forgottenLogoutIndex = 0;

  constructor(options: Pick<MemberOptions, "clock" | "crypto" | "tokenTtlMs">, keyspace: Keyspace) {
    this.ttlMs = options.tokenTtlMs ?? TOKEN_TTL_MS;
    this.publishIntervalMs = Math.min(this.ttlMs / PUBLICATIONS_PER_TTL, PUBLISH_INTERVAL_MS_MAX);
    this.#clock = options.clock;
    this.#crypto = options.crypto;
    this.#keyspace = keyspace;
  }

  get count(): number {
    return this.#byKey.size;
  }

  get endPosition(): number {
    return this.#firstPosition + this.#publications.length;
  }

  addLogin({ token, username, secretDigest, wallMs, ttlMs, isReplay, isWaitedFor }: AppliedLogin): void {
    const nowMs = this.#clock.monotonicMs();
    const { revision, logoutIndex } = this.#keyspace.auth;
    const key = secretDigest === undefined ? digestOf(this.#crypto, token) : token;
    const hashedKey = secretDigest === undefined ? hashedKeyOf(this.#crypto, token) : token;
    if (!Number.isFinite(wallMs) || !Number.isFinite(ttlMs)) {
      if (isReplay) return;
      // As in etcd, the TTL begins now.
      if (!this.#byKey.has(key)) this.#add(key, username, nowMs + this.ttlMs, revision, logoutIndex).isLocal = true;
      return this.onLogin(hashedKey, this.ttlMs);
    }
    const remainingMs = Math.min(ttlMs!, this.ttlMs) - (isWaitedFor ? 0 : this.ageOf(wallMs!));
    const row: SharedRow = [key, username, remainingMs, revision];
    if (remainingMs > 0) this.merge({ rows: [row], ttlMs: this.ttlMs, logoutIndex }, nowMs);
    this.onLogin(hashedKey, remainingMs);
  }

  addLogout(key: string, loginIndex: number): void {
    this.#logouts.delete(key);
    this.#logouts.set(key, this.#keyspace.auth.logoutIndex);
    if (this.#logouts.size > LOGOUTS_MAX) {
      const [[oldestKey, index]] = this.#logouts;
      this.#logouts.delete(oldestKey);
      this.#forgottenLogoutIndex = index;
    }
    const row = this.#byKey.get(key);
    if (row !== undefined) this.#remove(row);
    this.onLogout(key, loginIndex);
  }

  /**
   * Returns the age of a wall-clock time. A future time shows that a clock is wrong, and counts as being as far in the
   * past as it is ahead.
   */
  ageOf(wallMs: number): number {
    return Math.abs(this.#clock.wallMs() - wallMs);
  }

  /** Finds a well-formed token's row by its digest, and caches it for `use`. Returns false if there is no such row. */
  recognize(token: string): boolean {
    if (this.#byToken.has(token)) return true;
    const row = this.#byKey.get(hashedKeyOf(this.#crypto, token)) ?? this.#byKey.get(digestOf(this.#crypto, token));
    // Copy the token, since a slice would keep its much longer header block in memory.
    if (row !== undefined) this.#byToken.set(row.token = copyOfText(token), row);
    return row !== undefined;
  }

  /** Renews a token, and returns its user. Undefined if it is expired, revoked or not recognized. */
  use(token: string): string | undefined {
    const row = this.#byToken.get(token);
    const nowMs = this.#clock.monotonicMs();
    if (row === undefined || !this.#isValid(row, nowMs)) return undefined;
    row.expiresMs = nowMs + this.ttlMs;
    this.#markRenewed(row);
    return row.username;
  }

  /** Returns a token's key in the table, or undefined unless `recognize` has found the token. */
  keyOf(token: string): string | undefined {
    return this.#byToken.get(token)?.key;
  }

  /** Merges rows that were read from another table at `readMs` or later. The shorter of the tables' TTLs applies. */
  merge({ rows, ttlMs, logoutIndex: stated }: Rows, readMs: number): void {
    const logoutIndex = stated ?? 0;
    const nowMs = this.#clock.monotonicMs();
    const baseMs = readMs - Math.max(0, ttlMs - this.ttlMs);
    assert(readMs <= nowMs, "a row gains no time on its way");
    const knowsLaterLogouts =
      logoutIndex >= Math.max(this.#forgottenLogoutIndex, this.#keyspace.auth.skippedLogoutIndex);
    for (const [key, username, remainingMs, authRevision] of rows) {
      // Skip a hashed login in a file of release 0.6.0, which would have ignored a logout of its token.
      if (stated === undefined && isHashedKey(key)) continue;
      const row = this.#byKey.get(key);
      const expiresMs = baseMs + Math.min(remainingMs, ttlMs);
      if (row === undefined) {
        const mayBeValid = expiresMs > nowMs && knowsLaterLogouts && !this.#logouts.has(key);
        if (mayBeValid) this.#add(key, username, expiresMs, authRevision, logoutIndex);
        continue;
      }
      const wasValid = this.#isValid(row, nowMs);
      row.authRevision = Math.max(row.authRevision, authRevision);
      row.logoutIndex = Math.max(row.logoutIndex, logoutIndex);
      // Members compute slightly different expiries for the same login or use, so a small increase is not published.
      row.expiresMs = Math.max(row.expiresMs, expiresMs);
      if (expiresMs > row.publishedMs + this.publishIntervalMs / 10) this.#markRenewed(row);
      // Publish a row that has become valid, since readers skipped it while it was invalid.
      if (!wasValid && this.#isValid(row, nowMs)) this.#publish(row);
    }
  }

  /** Returns the next batch of valid rows published at `position` or later. Position 0 begins the whole table. */
  read(position: number): Changes {
    const nowMs = this.#clock.monotonicMs();
    const rows: SharedRow[] = [];
    let next = Math.max(position, this.#firstPosition);
    for (; next < this.endPosition && rows.length < ROWS_PER_READ; next++) {
      const row = this.#publications[next - this.#firstPosition];
      if (row.position !== next || row.isLocal || !this.#isValid(row, nowMs)) continue;
      assert(row.key !== row.token, "a row leaves the process without its token");
      rows.push([row.key, row.username, Math.floor(row.expiresMs - nowMs), row.authRevision]);
    }
    return {
      rows,
      ttlMs: this.ttlMs,
      logoutIndex: this.#keyspace.auth.logoutIndex,
      next,
      hasMore: next < this.endPosition,
    };
  }

  /**
   * Publishes the new expiry of renewed tokens to peers and the token file. A token is held back until its last
   * published use is at least `ageMs` old.
   */
  publishRenewals(ageMs: number): void {
    const dueMs = this.#clock.monotonicMs() + this.ttlMs - ageMs;
    this.#renewed = this.#renewed.filter((row) => {
      if (row.publishedMs > dueMs) return true;
      if (this.#byKey.get(row.key) === row) this.#publish(row);
      return row.isRenewed = false;
    });
  }

  /** Ends the tokens whose logins have no timestamp. */
  expireLocal(): void {
    for (const row of this.#byKey.values()) if (row.isLocal) row.expiresMs = -Infinity;
  }

  /**
   * Drops tokens, the least recently published first, until the next one expires after `endMs` and at most TOKENS_MAX
   * remain.
   */
  dropExpired(endMs: number): void {
    let count = 0;
    for (const row of this.#publications) {
      if (row.position === this.#firstPosition + count) {
        if (row.expiresMs > endMs && this.count <= TOKENS_MAX) break;
        // A token that was used since its last publication goes to the end of the list.
        if (row.isRenewed && row.expiresMs > Math.max(endMs, row.publishedMs)) this.#publish(row);
        else this.#remove(row);
      }
      count++;
    }
    this.#publications.splice(0, count);
    this.#firstPosition += count;
  }

  /** Whether a token is valid. It also advances the row's auth revision, so that the next check is one comparison. */
  #isValid(row: Row, nowMs: number): boolean {
    const { auth } = this.#keyspace;
    if (nowMs >= row.expiresMs || row.logoutIndex < auth.skippedLogoutIndex) return false;
    if (row.authRevision >= auth.revision) return true;
    if (!auth.keepsTokens(row.username, row.authRevision)) return false;
    row.authRevision = auth.revision;
    return true;
  }

  #add(key: string, username: string, expiresMs: number, authRevision: number, logoutIndex: number): Row {
    const row: Row = {
      key,
      username,
      token: undefined,
      expiresMs,
      authRevision,
      logoutIndex,
      publishedMs: expiresMs,
      isLocal: false,
      position: 0,
      isRenewed: false,
    };
    this.#byKey.set(key, row);
    this.#publish(row);
    return row;
  }

  #remove(row: Row): void {
    this.#byKey.delete(row.key);
    if (row.token !== undefined) this.#byToken.delete(row.token);
    row.position = -1;
  }

  #markRenewed(row: Row): void {
    if (row.isRenewed) return;
    row.isRenewed = true;
    this.#renewed.push(row);
  }

  #publish(row: Row): void {
    row.publishedMs = row.expiresMs;
    row.position = this.endPosition;
    this.#publications.push(row);
  }
}
