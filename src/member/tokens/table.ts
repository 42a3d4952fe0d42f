import { assert } from "../../base/assert.ts";
import { base64, copyOfText, utf8 } from "../../base/bytes.ts";
import type { Clock } from "../../io/clock.ts";
import type { Crypto } from "../../io/crypto.ts";
import type { AppliedLogin } from "../../state/apply/mod.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import type { MemberOptions } from "../core/mod.ts";
import { stampOf } from "./login_stamp.ts";

/** etcd's default. */
const TOKEN_TTL_MS = 300_000;
/** Above this, the least recently used tokens are dropped, and their clients log in again. */
const TOKENS_MAX = 1_000_000;
/** How often in one TTL a token in constant use is published. The traffic between peers is proportional to it. */
const PUBLICATIONS_PER_TTL = 10;
/** Bytes of a token's SHA-256 that identify it (frozen). A token has 91 random bits. */
const DIGEST_SIZE = 15;
/** Encoding or merging this many rows takes about a millisecond. */
const ROWS_PER_READ = 2048;

/** A row as it is sent and saved. */
export type SharedRow = readonly [digest: string, username: string, remainingMs: number, authRevision: number];

export interface Changes {
  readonly rows: readonly SharedRow[];
  /** The position from which to read next. */
  readonly next: number;
  readonly hasMore: boolean;
}

interface Row {
  readonly digest: string;
  readonly username: string;
  /** Known once a client has presented it to this process. */
  token: string | undefined;
  /** On the monotonic clock. */
  expiresMs: number;
  /** No change of users up to this auth revision has revoked the token. */
  authRevision: number;
  /** `expiresMs` at the last publication. */
  publishedMs: number;
  /** Its login has no stamp, so the token may have expired long before this member applied it. It is neither sent nor saved. */
  isLocal: boolean;
  /** Of its latest occurrence in the list of publications. */
  position: number;
  isRenewed: boolean;
}

/** The simple tokens that this member knows. Peers and the file follow its changes, each from its own position. */
export class TokenTable {
  readonly ttlMs: number;
  /** A renewal is published once the previous one is this old. */
  readonly publishIntervalMs: number;
  /** Called after a login was applied, with the time that its token has left. */
  onLogin: (token: string, remainingMs: number) => void = () => {};
  readonly #clock: Clock;
  readonly #crypto: Crypto;
  readonly #keyspace: Keyspace;
  readonly #byDigest = new Map<string, Row>();
  /** Spares each request a SHA-256. */
  readonly #byToken = new Map<string, Row>();
  /** A row is appended whenever it is published, so the rows that expire first are near the start. */
  #publications: Row[] = [];
  #firstPosition = 0;
  /** Rows whose expiry has risen since their last publication. */
  #renewed: Row[] = [];

  constructor(options: Pick<MemberOptions, "clock" | "crypto" | "tokenTtlMs">, keyspace: Keyspace) {
    this.ttlMs = options.tokenTtlMs ?? TOKEN_TTL_MS;
    this.publishIntervalMs = this.ttlMs / PUBLICATIONS_PER_TTL;
    this.#clock = options.clock;
    this.#crypto = options.crypto;
    this.#keyspace = keyspace;
  }

  get count(): number {
    return this.#byDigest.size;
  }

  get endPosition(): number {
    return this.#firstPosition + this.#publications.length;
  }

  /** The users who have a valid token. */
  get usernames(): Set<string> {
    const nowMs = this.#clock.monotonicMs();
    return new Set(this.#byDigest.values().filter((row) => this.#isValid(row, nowMs)).map(({ username }) => username));
  }

  addLogin({ token, username, request, isReplay, isWaitedFor }: AppliedLogin): void {
    const nowMs = this.#clock.monotonicMs(), { revision } = this.#keyspace.auth, stamp = stampOf(request);
    if (stamp === undefined) {
      if (isReplay) return;
      // As in etcd, the TTL begins now.
      const digest = this.#digestOf(token);
      if (!this.#byDigest.has(digest)) this.#add(digest, username, nowMs + this.ttlMs, revision).isLocal = true;
      return this.onLogin(token, this.ttlMs);
    }
    const remainingMs = Math.min(stamp.ttlMs, this.ttlMs) - (isWaitedFor ? 0 : this.ageOf(stamp.wallMs));
    if (remainingMs > 0) this.merge([[this.#digestOf(token), username, remainingMs, revision]], this.ttlMs, nowMs);
    this.onLogin(token, remainingMs);
  }

  /** The time since a reading of a wall clock. One in the future shows that a clock is wrong, and counts as equally old. */
  ageOf(wallMs: number): number {
    return Math.abs(this.#clock.wallMs() - wallMs);
  }

  /** Makes a token known to `use`. False if it has no row. */
  recognize(token: string): boolean {
    if (this.#byToken.has(token)) return true;
    const row = this.#byDigest.get(this.#digestOf(token));
    // The token may be a slice of a much longer header block.
    if (row !== undefined) this.#byToken.set(row.token = copyOfText(token), row);
    return row !== undefined;
  }

  /** Renews a token, and returns its user. Undefined if it is expired, revoked or not recognized. */
  use(token: string): string | undefined {
    const row = this.#byToken.get(token), nowMs = this.#clock.monotonicMs();
    if (row === undefined || !this.#isValid(row, nowMs)) return undefined;
    row.expiresMs = nowMs + this.ttlMs;
    this.#markRenewed(row);
    return row.username;
  }

  /** Takes rows that were read at `readMs` or later, from a table whose TTL was `ttlMs`. The shorter TTL applies. */
  merge(rows: readonly SharedRow[], ttlMs: number, readMs: number): void {
    const nowMs = this.#clock.monotonicMs(), baseMs = readMs - Math.max(0, ttlMs - this.ttlMs);
    assert(readMs <= nowMs, "a row gains no time on its way");
    for (const [digest, username, remainingMs, authRevision] of rows) {
      const row = this.#byDigest.get(digest), expiresMs = baseMs + Math.min(remainingMs, ttlMs);
      if (row === undefined) {
        if (expiresMs > nowMs) this.#add(digest, username, expiresMs, authRevision);
        continue;
      }
      const wasValid = this.#isValid(row, nowMs);
      row.authRevision = Math.max(row.authRevision, authRevision);
      // Members date one login or use slightly differently, which is not worth a publication.
      row.expiresMs = Math.max(row.expiresMs, expiresMs);
      if (expiresMs > row.publishedMs + this.publishIntervalMs / 10) this.#markRenewed(row);
      // Readers have skipped it while it was invalid.
      if (!wasValid && this.#isValid(row, nowMs)) this.#publish(row);
    }
  }

  /** Some of the valid rows that were published at `position` or later. Position 0 begins the whole table. */
  read(position: number): Changes {
    const nowMs = this.#clock.monotonicMs(), rows: SharedRow[] = [];
    let next = Math.max(position, this.#firstPosition);
    for (; next < this.endPosition && rows.length < ROWS_PER_READ; next++) {
      const row = this.#publications[next - this.#firstPosition];
      if (row.position !== next || row.isLocal || !this.#isValid(row, nowMs)) continue;
      assert(row.digest !== row.token, "a row leaves the process without its token");
      rows.push([row.digest, row.username, Math.floor(row.expiresMs - nowMs), row.authRevision]);
    }
    return { rows, next, hasMore: next < this.endPosition };
  }

  /** Publishes the renewals of tokens whose last published use is at least `ageMs` old. */
  publishRenewals(ageMs: number): void {
    const dueMs = this.#clock.monotonicMs() + this.ttlMs - ageMs;
    this.#renewed = this.#renewed.filter((row) => {
      if (row.publishedMs > dueMs) return true;
      if (this.#byDigest.get(row.digest) === row) this.#publish(row);
      return row.isRenewed = false;
    });
  }

  /** Ends the tokens whose logins have no stamp. */
  expireLocal(): void {
    for (const row of this.#byDigest.values()) if (row.isLocal) row.expiresMs = -Infinity;
  }

  /** Drops the tokens that expire by `endMs`, as far as they are the least recently published, and those above the limit. */
  dropExpired(endMs: number): void {
    let count = 0;
    for (const row of this.#publications) {
      if (row.position === this.#firstPosition + count) {
        if (row.expiresMs > endMs && this.count <= TOKENS_MAX) break;
        this.#byDigest.delete(row.digest);
        if (row.token !== undefined) this.#byToken.delete(row.token);
      }
      count++;
    }
    this.#publications.splice(0, count);
    this.#firstPosition += count;
  }

  /** Also raises the row's auth revision to the current one, so that the next check is one comparison. */
  #isValid(row: Row, nowMs: number): boolean {
    const { auth } = this.#keyspace;
    if (nowMs >= row.expiresMs) return false;
    if (row.authRevision >= auth.revision) return true;
    if (!auth.keepsTokens(row.username, row.authRevision)) return false;
    row.authRevision = auth.revision;
    return true;
  }

  #add(digest: string, username: string, expiresMs: number, authRevision: number): Row {
    const row: Row = {
      digest,
      username,
      token: undefined,
      expiresMs,
      authRevision,
      publishedMs: expiresMs,
      isLocal: false,
      position: 0,
      isRenewed: false,
    };
    this.#byDigest.set(digest, row);
    this.#publish(row);
    return row;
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

  #digestOf(token: string): string {
    return base64(this.#crypto.sha256(utf8(token)).subarray(0, DIGEST_SIZE));
  }
}
