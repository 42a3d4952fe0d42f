/**
 * Simple tokens. A token that is in use stays valid on every member, through restarts, failovers and snapshots.
 *
 * A login is an entry of the WAL, but a use is not, and etcd's database has no place for tokens. So each member keeps a
 * table outside the replicated state, fetches the changes of its peers' tables, and saves its own as a cache. A row
 * states three facts: when the token expires, the auth revision up to which nothing has revoked it, and the index up to
 * which no logout has ended it. All only rise, so rows merge in any order.
 *
 * It knows nothing of passwords, permissions or signed tokens.
 *
 * Invariants
 * 1. Members never exchange revocations or logouts: each learns them from its own Raft log. If a member has skipped
 *    such entries by loading a database, it accepts only rows that were confirmed valid after the last of them. So an
 *    old row from a file, or from a peer that was cut off, cannot revive a token.
 * 2. Only a use extends a token's life. Sending, saving or loading a row does not, and neither does applying its login
 *    late. The time of a login that etcd has proposed is unknown, so its token follows etcd's rules.
 * 3. Rows and entries have only a digest of a token. The exception is a login's entry while a peer runs etcd.
 * 4. A member reports an unknown token as invalid only when it has heard from its peers, or tried to. It never asks
 *    them about one token, so their work does not grow with the number of invalid ones.
 *
 * Read: names, table, page, file, exchange, open_calls, logouts, tokens; setup_tokens.
 */
export type { LogoutObstacle } from "./logouts.ts";
export type { Closable, TokenUse } from "./open_calls.ts";
export { TokenTable } from "./table.ts";
export { SimpleTokens } from "./tokens.ts";
export { SetupTokens } from "./setup_tokens.ts";
