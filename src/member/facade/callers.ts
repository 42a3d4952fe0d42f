import { type AuthError, NO_USER, type Requester } from "../../state/auth/mod.ts";
import { type Call, PROXY_METADATA } from "../../transport/rpc/call/mod.ts";
import { type Person, ProviderUnavailableError, type TokenClaims } from "../../io/tokens.ts";
import {
  type AccessOptions,
  ANONYMOUS,
  type Caller,
  type Core,
  type MemberError,
  type Patience,
  type Proof,
} from "../core/mod.ts";
import { type Guests, guestsOf } from "./guests.ts";
import type { SimpleTokens } from "../tokens/mod.ts";

export interface CallersParts extends Pick<Core, "clock" | "log" | "replica"> {
  readonly tokens: SimpleTokens;
  readonly access: AccessOptions;
}

/** What a call shows, and how long it waits for that to be checked. */
export type Credentials = Patience & Pick<Call, "metadata" | "certificate">;

/** Why a token could not be checked. It may well be valid. */
export type CallerError = MemberError | "provider_unavailable";

/** Finds out who calls, by a token or a certificate. */
export class Callers {
  readonly #parts: CallersParts;
  readonly #people: People;
  readonly #guests: Guests | undefined;

  constructor(parts: CallersParts) {
    this.#parts = parts;
    this.#people = new People(parts);
    this.#guests = parts.access.guestRole === undefined ? undefined : guestsOf(parts.access.guestRole);
  }

  /** Costs nothing while access control is disabled. A promise where what the call shows has to be looked at first. */
  callerOf(call: Credentials, guest: keyof Guests): Caller | Promise<Caller | CallerError> {
    const { replica, access: { certificateUser } } = this.#parts;
    if (!replica.keyspace.auth.isEnabled) return ANONYMOUS;
    const shown = shownToken(call);
    if (shown === undefined) {
      // A gateway shows its own certificate, for every client.
      const isOwn = call.metadata.get(GATEWAY_SIGN) === undefined;
      const named = isOwn && call.certificate ? certificateUser?.(call.certificate) : undefined;
      const username = named && call.metadata.get(PROXY_METADATA) !== undefined ? "" : named;
      if (!username && this.#guests !== undefined) return this.#guests[guest];
      // As in etcd, a certificate with an empty name is a user without any permission.
      if (username === undefined) return ANONYMOUS;
      return new CertifiedCaller(this.#parts, username);
    }
    const token = withoutScheme(shown);
    return this.#isSimple(token) ? this.#simple(token, call) : this.#signed(token);
  }

  #isSimple(token: string): boolean {
    const { signedTokens, providerTokens } = this.#parts.access;
    return signedTokens === undefined && (providerTokens === undefined || !SIGNED_TOKEN.test(token));
  }

  /** Those of members and of a provider look alike: only the key that has signed one tells whose it is. */
  #signed(token: string): Caller | Promise<Caller | CallerError> {
    const { signedTokens, providerTokens } = this.#parts.access;
    const claims = signedTokens?.known(token);
    if (claims !== undefined) return new SignedTokenCaller(this.#parts, claims);
    const person = providerTokens?.known(token);
    return person === undefined ? this.#verified(token) : this.#people.callerOf(person);
  }

  async #verified(token: string): Promise<Caller | CallerError> {
    const { signedTokens, providerTokens } = this.#parts.access;
    const claims = await signedTokens?.verify(token);
    try {
      const person = claims === undefined ? await providerTokens?.verify(token) : undefined;
      return person === undefined ? new SignedTokenCaller(this.#parts, claims) : this.#people.callerOf(person);
    } catch (error) {
      if (error instanceof ProviderUnavailableError) return "provider_unavailable";
      throw error;
    }
  }

  #simple(token: string, call: Patience): Caller | Promise<Caller | CallerError> {
    const caller = new SimpleTokenCaller(this.#parts, token);
    return this.#parts.tokens.whenDecided(token, call)?.then((error) => error ?? caller) ?? caller;
  }

  /** Keeps the simple tokens of these streams valid while they are open. */
  keepTokensOf(streams: Iterable<Pick<Call, "metadata">>): void {
    this.#parts.tokens.ofOpenStreams = function* () {
      for (const stream of streams) {
        const shown = shownToken(stream);
        if (shown !== undefined) yield withoutScheme(shown);
      }
    };
  }
}

/** The token that a call shows, as it stands there. */
export function shownToken({ metadata }: Pick<Call, "metadata">): string | undefined {
  return metadata.get("token") ?? metadata.get("authorization");
}

function withoutScheme(shown: string): string {
  return shown.startsWith(BEARER) ? shown.slice(BEARER.length) : shown;
}

/** What grpc-gateway makes of its client's `Accept`: by this etcd tells its calls, too. */
const GATEWAY_SIGN = "grpcgateway-accept";
const BEARER = "Bearer ";
/** Three parts, as a simple token never has. */
const SIGNED_TOKEN = /^[^.]*\.[^.]*\.[^.]*$/;

type CallerParts = Pick<CallersParts, "clock" | "replica" | "tokens">;

class SimpleTokenCaller implements Caller {
  readonly credential: string;
  readonly #parts: CallerParts;

  constructor(parts: CallerParts, token: string) {
    this.#parts = parts;
    this.credential = token;
  }

  get proof(): Proof {
    return "simple token";
  }

  identify(): Requester | AuthError {
    const { tokens, replica: { keyspace: { auth } } } = this.#parts;
    if (!auth.isEnabled) return NO_USER;
    const username = tokens.userOf(this.credential);
    return username === undefined ? "invalid_auth_token" : auth.requesterOf(username);
  }
}

class SignedTokenCaller implements Caller {
  readonly credential: TokenClaims | undefined;
  readonly #parts: CallerParts;

  constructor(parts: CallerParts, claims: TokenClaims | undefined) {
    this.#parts = parts;
    this.credential = claims;
  }

  get proof(): Proof {
    return "jwt";
  }

  identify(): Requester | AuthError {
    const { clock, replica: { keyspace: { auth } } } = this.#parts;
    if (!auth.isEnabled) return NO_USER;
    const claims = this.credential;
    if (claims === undefined || clock.wallMs() >= claims.untilMs) return "invalid_auth_token";
    // Whatever changed since, it may be this user's password. etcd overlooks that where no key is concerned.
    return claims.authRevision < auth.revision ? "auth_old_revision" : claims;
  }
}

/**
 * The users that people of an identity provider are. A person is a user here only where there is a user of that name, of their own
 * or of one of their groups. So an entry of the log names its user as etcd's do, and every member finds the same permissions when it
 * applies the entry, whether or not it has ever heard of the provider. The permissions of several groups count together, as each
 * request is made on behalf of a group that may make it.
 */
class People {
  readonly #parts: Pick<CallersParts, "clock" | "log" | "replica">;
  /** Looked up once after every change of users and roles. */
  readonly #found = new WeakMap<Person, FoundUsers>();

  constructor(parts: Pick<CallersParts, "clock" | "log" | "replica">) {
    this.#parts = parts;
  }

  callerOf(person: Person): Caller {
    let last = "";
    const identify = (may = ({ username }: Requester) => username === last): Requester | AuthError => {
      const found = this.#identify(person, may);
      if (typeof found !== "string") last = found.username;
      return found;
    };
    return { proof: "oidc", credential: person, usernames: person.usernames, identify };
  }

  #identify(person: Person, may: (requester: Requester) => boolean): Requester | AuthError {
    const { clock, replica: { keyspace: { auth } } } = this.#parts;
    if (!auth.isEnabled) return NO_USER;
    if (clock.wallMs() >= person.untilMs) return "invalid_auth_token";
    let found = this.#found.get(person);
    if (found?.authRevision !== auth.revision) this.#found.set(person, found = this.#find(person));
    const { users } = found;
    if (users.length === 0) return "permission_denied";
    return (users.length > 1 ? users.find(may) : undefined) ?? users[0];
  }

  /** A person with a user of their own is no other user. */
  #find({ usernames }: Person): FoundUsers {
    const { log, replica: { keyspace: { auth } } } = this.#parts;
    const known = usernames.filter((name) => auth.user(name) !== undefined);
    if (known.length === 0) log.warn("OIDC token is valid, but no matching user exists", { users: usernames });
    const names = known[0] === usernames[0] ? known.slice(0, 1) : known;
    const authRevision = auth.revision;
    return { authRevision, users: names.map((username) => ({ username, authRevision })) };
  }
}

/** The users that a person is, as of a revision of users and roles. */
interface FoundUsers {
  readonly authRevision: number;
  readonly users: readonly Requester[];
}

class CertifiedCaller implements Caller {
  /** The user that the certificate names. */
  readonly credential: string;
  readonly #parts: CallerParts;

  constructor(parts: CallerParts, username: string) {
    this.#parts = parts;
    this.credential = username;
  }

  get proof(): Proof {
    return "certificate";
  }

  identify(): Requester {
    const { auth } = this.#parts.replica.keyspace;
    return auth.isEnabled ? { username: this.credential, authRevision: auth.revision } : NO_USER;
  }
}
