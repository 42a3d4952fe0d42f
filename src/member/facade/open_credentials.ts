import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Privilege } from "../../base/privileges.ts";
import type { Timer } from "../../io/clock.ts";
import type { Person, Signer, TokenClaims } from "../../io/tokens.ts";
import type { AuthStore } from "../../state/auth/mod.ts";
import { type Caller, type Common, usersNamed } from "../common/mod.ts";
import type { Closable } from "../tokens/mod.ts";

/** The interval at which the credentials of open calls are checked. */
export const CREDENTIAL_REVIEW_MS = 1000;

/** Why a call may not continue. */
export type CredentialEnd =
  /** Its OIDC token has expired, or the key of its token was withdrawn. */
  | "token_ended"
  /** Its user has logged in with a password, and has since got a different one or been deleted. */
  | "invalid_auth_token"
  /** Its user has lost a permission that it requires, or its certificate or OIDC token no longer maps to a user. */
  | "permission_denied";

/** A waiter for a lock or an election writes its own key, and reads the range of the whole queue. */
export interface QueueAccess {
  readonly ownKey: Uint8Array;
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** What a lasting call depends on, besides the key that has signed its token. */
export interface CredentialUse {
  /** Whether the expiry of an OIDC token ends the call. As in etcd, that of any other credential does not. */
  readonly endsAtExpiry: boolean;
  /** What the caller must remain, or keep. A watch has "nothing", because `WatchRights` reviews its users. */
  readonly requires: "nothing" | "user" | Privilege | QueueAccess;
  /** Ends the call. It is called again at each review until the call has closed. */
  readonly end: (reason: CredentialEnd) => void;
}

interface Open {
  readonly use: CredentialUse;
  /** The keys of the call's tokens. A page's stream has several tokens if it was changed with a newer one. */
  readonly signers: Set<Signer>;
  /** The earliest expiry that ends the call, in wall-clock milliseconds. */
  untilMs: number;
  hasEnded: boolean;
  readonly user: OpenUser | undefined;
}

/** The user of a call, as of the auth revision at which the call began. */
interface OpenUser {
  readonly usernames: readonly string[];
  readonly authRevision: number;
  readonly usesPassword: boolean;
}

/**
 * Ends the lasting calls whose credential has ended. Two kinds of revocation are handled elsewhere: a logout in
 * member/tokens, and that of a certificate in transport/tls, which closes its connections.
 */
export class OpenCredentials {
  readonly #parts: Pick<Common, "clock" | "replica" | "tasks">;
  readonly #calls = new Map<Closable, Open>();
  #timer: Timer | undefined;

  constructor(parts: Pick<Common, "clock" | "replica" | "tasks">) {
    this.#parts = parts;
  }

  /** Makes an open call depend on the caller's credential, in addition to those with which it was added before. */
  add(call: Closable, caller: Caller, use: CredentialUse): void {
    const token = signedTokenOf(caller);
    const user = use.requires === "nothing" ? undefined : this.#userOf(caller);
    if (token === undefined && user === undefined) return;
    const open = this.#calls.get(call) ?? { use, signers: new Set<Signer>(), untilMs: Infinity, hasEnded: false, user };
    this.#calls.set(call, open);
    if (token?.signer !== undefined) open.signers.add(token.signer);
    if (use.endsAtExpiry && caller.proof === "oidc") open.untilMs = Math.min(open.untilMs, token!.untilMs);
    this.#timer ??= this.#parts.tasks.every(CREDENTIAL_REVIEW_MS, () => this.#review());
  }

  /** Whether a token of the call has ended, even if no review has noticed that yet. */
  hasTokenEnded(call: Closable): boolean {
    const open = this.#calls.get(call);
    return open !== undefined && hasTokenEnded(open, this.#parts.clock.wallMs());
  }

  #userOf(caller: Caller): OpenUser | undefined {
    const { auth } = this.#parts.replica.keyspace;
    if (!auth.isEnabled || caller.credential === undefined) return undefined;
    const requester = caller.identify();
    if (typeof requester === "string") return undefined;
    const { usernames = [requester.username], proof } = caller;
    // A certificate can name a user that does not exist. Its call then depends on no user.
    if (usersNamed(auth, usernames).length === 0) return undefined;
    return { usernames, authRevision: auth.revision, usesPassword: proof === "simple token" || proof === "jwt" };
  }

  #review(): void {
    const wallMs = this.#parts.clock.wallMs();
    for (const [call, open] of this.#calls) {
      if (call.isClosed) {
        this.#calls.delete(call);
        continue;
      }
      const reason = hasTokenEnded(open, wallMs) ? "token_ended" : this.#checkUser(open);
      if (reason !== undefined) open.use.end(reason);
    }
    if (this.#calls.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #checkUser({ user, use }: Open): CredentialEnd | undefined {
    const { auth } = this.#parts.replica.keyspace;
    if (user === undefined || !auth.isEnabled || user.authRevision === auth.revision) return undefined;
    const names = usersNamed(auth, user.usernames);
    if (names.length === 0) return user.usesPassword ? "invalid_auth_token" : "permission_denied";
    if (user.usesPassword && !auth.hasKeptPassword(names[0], user.authRevision)) return "invalid_auth_token";
    return names.some((name) => meets(auth, name, use)) ? undefined : "permission_denied";
  }
}

function meets(auth: AuthStore, username: string, { requires }: CredentialUse): boolean {
  const requester = { username, authRevision: auth.revision };
  if (requires === "nothing" || requires === "user") return true;
  if (typeof requires === "string") return auth.checkPrivilege(requester, requires) === undefined;
  const { ownKey, key, rangeEnd } = requires;
  return (auth.checkWrite(requester, ownKey, EMPTY_BYTES) ?? auth.checkRead(requester, key, rangeEnd)) === undefined;
}

function signedTokenOf({ proof, credential }: Caller): Person | TokenClaims | undefined {
  return proof === "oidc" || proof === "jwt" ? credential as Person | TokenClaims | undefined : undefined;
}

/** The result stays true even if the key comes back or the clock is set back, since the call has begun to end. */
function hasTokenEnded(open: Open, wallMs: number): boolean {
  return open.hasEnded ||= wallMs >= open.untilMs || open.signers.values().some((signer) => signer.isWithdrawn());
}
