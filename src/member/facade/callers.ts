import { type AuthError, NO_USER, type Requester, ROOT } from "../../state/auth/mod.ts";
import type { Call } from "../../transport/rpc/call/mod.ts";
import type { Incarnation } from "../../cluster/membership/mod.ts";
import { type Person, ProviderUnavailableError, type TokenClaims } from "../../io/tokens.ts";
import {
  type AccessOptions,
  ANONYMOUS,
  type Caller,
  type CallOptions,
  type Common,
  type MemberError,
  type Patience,
  type Proof,
  usersNamed,
} from "../common/mod.ts";
import type { SetupTokens, SimpleTokens } from "../tokens/mod.ts";
import { confinesCallers } from "./confinement.ts";
import { isBoundTo } from "./jwt_binding.ts";
import { UnidentifiedCaller } from "./unidentified.ts";

export interface CallersParts extends Pick<Common, "clock" | "log" | "replica" | "linearizableRead"> {
  readonly history: () => Incarnation;
  readonly tokens: SimpleTokens;
  readonly access: AccessOptions;
}

/** A call's token and certificate, and how long the call can wait for their verification. */
export type Credentials = Patience & Pick<Call, "metadata" | "certificate">;

/** Why a token could not be checked. It may well be valid. */
export type CallerError = MemberError | "provider_unavailable";

/**
 * What an RPC allows a caller without a credential: to read the public keys ("reader"), to set up authentication
 * with a setup token ("setup"), or nothing ("other").
 */
export type GuestUse = "reader" | "setup" | "other";

/** Authenticates callers by token or client certificate. */
export class Callers {
  readonly #parts: CallersParts;
  readonly #setupTokens: SetupTokens;
  readonly #people: People;
  readonly #guests: Readonly<Record<GuestUse, Caller>>;
  /** The caller of a call that began with a token while authentication was disabled. etcd later finds it invalid. */
  readonly #ignored: Caller;

  constructor(parts: CallersParts, setupTokens: SetupTokens) {
    this.#parts = parts;
    this.#setupTokens = setupTokens;
    this.#people = new People(parts);
    const { guestRole } = parts.access;
    const proof = guestRole === undefined ? "none" : "guest";
    const other = new UnidentifiedCaller(parts, proof, "user_empty");
    this.#guests = { reader: new UnidentifiedCaller(parts, proof, "user_empty", guestRole), setup: other, other };
    this.#ignored = {
      ...ANONYMOUS,
      identify: () => parts.replica.keyspace.auth.isEnabled ? "invalid_auth_token" : NO_USER,
    };
  }

  /** Identifies a caller. `options` are those of the call's metadata. Returns a promise if verification has to wait. */
  callerOf(call: Credentials, use: GuestUse, options: CallOptions): Caller | Promise<Caller | CallerError> {
    if (!this.#parts.replica.keyspace.auth.isEnabled) return this.#whileDisabled(call, use, options);
    const { shownToken, token } = options;
    if (shownToken === undefined) return this.#certified(call, options) ?? this.#guests[use];
    if (!this.#isSimple(token)) return this.#signed(token, call);
    // Fast path: a token that is known to be valid needs only this one lookup.
    if (this.#parts.tokens.userOf(token) !== undefined) return new SimpleTokenCaller(this.#parts, token);
    return this.#unlessRefused(this.#simple(token, call));
  }

  /** While authentication is disabled, any token but a setup token proves nothing, and is ignored as in etcd. */
  #whileDisabled(call: Credentials, use: GuestUse, options: CallOptions): Caller {
    const { access, replica } = this.#parts;
    if (!confinesCallers(access, replica.keyspace.auth, replica.membership)) {
      return options.token === "" ? ANONYMOUS : this.#ignored;
    }
    if (use === "setup" && this.#setupTokens.isValid(options.token)) return ANONYMOUS;
    const certified = this.#certified(call, options);
    return certified?.credential === ROOT || certified?.refusal !== undefined ? certified : this.#guests[use];
  }

  /** Identifies a caller by its certificate, unless a gateway or proxy presents its own certificate for all clients. */
  #certified({ certificate }: Credentials, { isFromGateway, isFromProxy }: CallOptions): Caller | undefined {
    if (certificate === undefined || isFromGateway) return undefined;
    const { certificateUser, guestRole } = this.#parts.access;
    const username = certificateUser?.(certificate);
    if (username && !isFromProxy) return new CertifiedCaller(this.#parts, username);
    if (username === undefined || guestRole !== undefined) return undefined;
    // The certificate is a proxy's, or has an empty name. As in etcd, the caller gets "permission denied", which health
    // checks that read a key treat as success.
    return new UnidentifiedCaller(this.#parts, "certificate", "permission_denied");
  }

  /** If the caller's token names no user now, returns a caller that stays unidentified for the whole call. */
  #unlessRefused(caller: Caller | Promise<Caller | CallerError>): Caller | Promise<Caller | CallerError> {
    if (caller instanceof Promise) {
      return caller.then<Caller | CallerError>((found) =>
        typeof found === "string" ? found : this.#unlessRefused(found)
      );
    }
    const user = caller.identify();
    if (typeof user !== "string") return caller;
    const refused = new UnidentifiedCaller(this.#parts, caller.proof, user);
    refused.usernames = caller.usernames;
    return refused;
  }

  #isSimple(token: string): boolean {
    const { signedTokens, providerTokens } = this.#parts.access;
    return signedTokens === undefined && (providerTokens === undefined || !SIGNED_TOKEN.test(token));
  }

  /**
   * Identifies the caller of a JWT. The cluster's own tokens and OIDC tokens are told apart only by their signing key.
   */
  #signed(token: string, call: Patience): Caller | Promise<Caller | CallerError> {
    const { signedTokens, providerTokens } = this.#parts.access;
    const claims = signedTokens?.known(token);
    if (claims !== undefined) return this.#claimed(claims, call);
    const person = providerTokens?.known(token);
    if (person === undefined) return this.#unlessRefused(this.#verified(token, call));
    const caller = this.#people.callerOf(person);
    return this.#people.usersOf(person).length === 0 ? this.#unlessRefused(caller) : caller;
  }

  /**
   * Identifies the caller of a verified JWT. If its auth revision is ahead, either this member lags or the token is
   * from before a restore. A linearizable read tells which.
   */
  #claimed(claims: TokenClaims, call: Patience): Caller | Promise<Caller | CallerError> {
    if (claims.authRevision <= this.#parts.replica.keyspace.auth.revision) return this.#current(claims);
    return new Promise((resolve) =>
      this.#parts.linearizableRead((error) => resolve(error ?? this.#current(claims)), call)
    );
  }

  #current(claims: TokenClaims): Caller {
    const parts = this.#parts;
    // Refuse a token from another auth revision, since its user's password may have changed. etcd checks this only for
    // requests on keys.
    if (claims.authRevision !== parts.replica.keyspace.auth.revision) {
      return new UnidentifiedCaller(parts, "jwt", "auth_old_revision");
    }
    return isBoundTo(parts.history(), claims)
      ? new SignedTokenCaller(parts, claims)
      : new UnidentifiedCaller(parts, "jwt", "invalid_auth_token");
  }

  async #verified(token: string, call: Patience): Promise<Caller | CallerError> {
    const { signedTokens, providerTokens } = this.#parts.access;
    const claims = await signedTokens?.verify(token);
    if (claims !== undefined) return await this.#claimed(claims, call);
    try {
      const person = await providerTokens?.verify(token);
      return person === undefined ? new SignedTokenCaller(this.#parts, undefined) : this.#people.callerOf(person);
    } catch (error) {
      if (error instanceof ProviderUnavailableError) return "provider_unavailable";
      throw error;
    }
  }

  #simple(token: string, call: Patience): Caller | Promise<Caller | CallerError> {
    const caller = new SimpleTokenCaller(this.#parts, token);
    return this.#parts.tokens.whenDecided(token, call)?.then((error) => error ?? caller) ?? caller;
  }
}

/** A JWT has three dot-separated parts, which a simple token never has. */
const SIGNED_TOKEN = /^[^.]*\.[^.]*\.[^.]*$/;

type CallerParts = Pick<CallersParts, "clock" | "replica" | "tokens" | "access">;

/** Returns the user or the error for a token, if authentication has been disabled since its call began. */
function whileDisabled({ access }: Pick<CallersParts, "access">): Requester | AuthError {
  return access.protection === undefined ? NO_USER : "invalid_auth_token";
}

/** Implements `Caller.pin`: returns a caller that stays the same user even if its token expires. */
function pinUser(parts: CallerParts, caller: Caller): Caller {
  const user = caller.identify();
  const { proof, credential, isConfined } = caller;
  const { keyspace } = parts.replica;
  if (typeof user === "string" || user === NO_USER) return caller;
  const identify = () => keyspace.auth.isEnabled ? keyspace.auth.requesterOf(user.username) : whileDisabled(parts);
  return { proof, credential, isConfined, identify };
}

class SimpleTokenCaller implements Caller {
  readonly credential: string;
  readonly refusal: undefined = undefined;
  readonly #parts: CallerParts;

  constructor(parts: CallerParts, token: string) {
    this.#parts = parts;
    this.credential = token;
  }

  get proof(): Proof {
    return "simple token";
  }

  get isConfined(): boolean {
    return this.#parts.access.protection !== undefined;
  }

  identify(): Requester | AuthError {
    const { tokens, replica: { keyspace: { auth } } } = this.#parts;
    if (!auth.isEnabled) return whileDisabled(this.#parts);
    const username = tokens.userOf(this.credential);
    return username === undefined ? "invalid_auth_token" : auth.requesterOf(username);
  }

  pin(): Caller {
    return pinUser(this.#parts, this);
  }
}

class SignedTokenCaller implements Caller {
  readonly credential: TokenClaims | undefined;
  readonly refusal: undefined = undefined;
  readonly #parts: CallerParts;

  constructor(parts: CallerParts, claims: TokenClaims | undefined) {
    this.#parts = parts;
    this.credential = claims;
  }

  get proof(): Proof {
    return "jwt";
  }

  get isConfined(): boolean {
    return this.#parts.access.protection !== undefined;
  }

  identify(): Requester | AuthError {
    const { clock, replica: { keyspace: { auth } } } = this.#parts;
    if (!auth.isEnabled) return whileDisabled(this.#parts);
    const claims = this.credential;
    if (claims === undefined || clock.wallMs() >= claims.untilMs) return "invalid_auth_token";
    return claims.authRevision < auth.revision ? "auth_old_revision" : claims;
  }

  pin(): Caller {
    return pinUser(this.#parts, this);
  }
}

/**
 * Maps OIDC identities (persons) to users. A person acts as the user of the same name, or else as the users named after
 * its groups. So an entry of the log names its user as etcd's do, and every member finds the same permissions when it
 * applies the entry, whether or not it has ever heard of the provider. The permissions of several groups count
 * together, as each request is made on behalf of a group that may make it.
 */
class People {
  readonly #parts: CallersParts;
  /** Caches each person's users until the auth revision changes. */
  readonly #found = new WeakMap<Person, FoundUsers>();

  constructor(parts: CallersParts) {
    this.#parts = parts;
  }

  callerOf(person: Person): Caller {
    let last = "";
    const identify = (may = ({ username }: Requester) => username === last): Requester | AuthError => {
      const found = this.#identify(person, may);
      if (typeof found !== "string") last = found.username;
      return found;
    };
    const isConfined = this.#parts.access.protection !== undefined;
    const pin = () => this.callerOf({ ...person, untilMs: Infinity });
    return { proof: "oidc", credential: person, usernames: person.usernames, isConfined, identify, pin };
  }

  usersOf(person: Person): readonly Requester[] {
    let found = this.#found.get(person);
    const { revision } = this.#parts.replica.keyspace.auth;
    if (found?.authRevision !== revision) this.#found.set(person, found = this.#find(person));
    return found.users;
  }

  #identify(person: Person, may: (requester: Requester) => boolean): Requester | AuthError {
    const { clock, replica: { keyspace: { auth } } } = this.#parts;
    if (!auth.isEnabled) return whileDisabled(this.#parts);
    if (clock.wallMs() >= person.untilMs) return "invalid_auth_token";
    const users = this.usersOf(person);
    if (users.length === 0) return "permission_denied";
    return (users.length > 1 ? users.find(may) : undefined) ?? users[0];
  }

  #find({ usernames }: Person): FoundUsers {
    const { log, replica: { keyspace: { auth } } } = this.#parts;
    const names = usersNamed(auth, usernames);
    if (names.length === 0) log.warn("OIDC token is valid, but no matching user exists", { users: usernames });
    const authRevision = auth.revision;
    return { authRevision, users: names.map((username) => ({ username, authRevision })) };
  }
}

/** The users that a person maps to at one auth revision. */
interface FoundUsers {
  readonly authRevision: number;
  readonly users: readonly Requester[];
}

class CertifiedCaller implements Caller {
  /** The user that the certificate names. */
  readonly credential: string;
  readonly refusal: undefined = undefined;
  readonly #parts: CallerParts;

  constructor(parts: CallerParts, username: string) {
    this.#parts = parts;
    this.credential = username;
  }

  get proof(): Proof {
    return "certificate";
  }

  get isConfined(): boolean {
    return this.#parts.access.protection !== undefined && this.credential !== ROOT;
  }

  identify(): Requester | AuthError {
    const { auth } = this.#parts.replica.keyspace;
    if (auth.isEnabled) return auth.requesterOf(this.credential);
    return this.isConfined ? "permission_denied" : NO_USER;
  }
}
