import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { failed, type Outcome, succeeded, withLoginFields } from "../../state/apply/mod.ts";
import { type AuthError, ROOT, type User } from "../../state/auth/mod.ts";
import { concatBytes, EMPTY_BYTES, equalBytes, latin1, utf8 } from "../../base/bytes.ts";
import { LOGIN_NAME_SIZE_MAX, PASSWORD_SIZE_MAX } from "../../base/limits.ts";
import { AuthenticateResponseSchema } from "../../gen/etcdserverpb/auth_pb.ts";
import { InternalAuthenticateRequestSchema } from "../../gen/etcdserverpb/raft_internal_pb.ts";
import type { Incarnation } from "../../cluster/membership/mod.ts";
import type { Crypto } from "../../io/crypto.ts";
import type { Entropy } from "../../io/entropy.ts";
import { VerifyOnlyError } from "../../io/tokens.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import {
  type AccessOptions,
  type Common,
  isPatient,
  type MemberError,
  OWN_SOURCE,
  type Patience,
  type Settle,
} from "../common/mod.ts";
import type { Requests } from "../loop/mod.ts";
import type { Closable, LogoutObstacle, SetupTokens, SimpleTokens, TokenUse } from "../tokens/mod.ts";
import type { CallerError } from "./callers.ts";
import { confinesCallers } from "./confinement.ts";
import { bindingOf } from "./jwt_binding.ts";
import { type PasswordClient, PasswordQueue } from "./password_queue.ts";
import { VerifiedPasswords } from "./verified_passwords.ts";

export interface LoginsParts extends Pick<Common, "clock" | "log" | "replica"> {
  readonly history: () => Incarnation;
  readonly crypto: Crypto;
  readonly entropy: Entropy;
  readonly requests: Requests;
  readonly tokens: SimpleTokens;
  readonly access: AccessOptions;
}

/** The errors of a login or a password hash, other than those of the auth store. */
export type LoginError = CallerError | "password_too_long" | "verify_only";

/** The outcome of a login, which may itself hold an error, or the reason why there is no outcome. */
export type LoginResult = Outcome | LoginError;

/** Stands in for the client when the member hashes a password for itself, as when it provisions users. */
const OWN_CLIENT: PasswordClient = { peer: "", isClosed: false, onCancel() {} };

/** The result for a call that was canceled while it waited. Its client has had its response already. */
const ABANDONED: MemberError = "timeout";

const TIMEOUTS: ReadonlySet<LoginError> = new Set<LoginError>([
  "timeout",
  "timeout_leader_failure",
  "timeout_connection_lost",
  "not_taken",
]);

/**
 * Hashes and verifies passwords, and issues tokens. No password reaches the WAL, which holds only password hashes and,
 * for a login, the user and a digest of the token's secret. While a peer runs etcd or a release that needs the secret
 * itself, a login's entry has it in plain text, as etcd's does (`SimpleTokens.loginFields`).
 */
export class Logins {
  readonly #parts: LoginsParts;
  readonly #setupTokens: SetupTokens;
  readonly #queue: PasswordQueue;
  readonly #verified = new VerifiedPasswords();
  /** The random key for the digests in `#verified`, generated at the first login. */
  #digestKey: Uint8Array | undefined;
  /** Passwords of unknown users are compared with this hash, so that they take as long to refuse as wrong ones. */
  readonly #dummyHash: string;
  #settingHash: Promise<Uint8Array> | undefined;

  constructor(parts: LoginsParts, setupTokens: SetupTokens) {
    this.#parts = parts;
    this.#setupTokens = setupTokens;
    this.#queue = new PasswordQueue(parts.access.passwords.concurrency ?? Infinity);
    this.#dummyHash = `$2a$${String(parts.access.bcryptCost ?? BCRYPT_COST).padStart(2, "0")}$${".".repeat(53)}`;
  }

  /**
   * The hash that a password is stored as, in base64 as etcd has it in the WAL. If it is the current password of
   * `username`, the current hash is kept: by that every member sees that the password has not changed, and the user's
   * watches continue.
   */
  async hash(
    password: string,
    username: string,
    client: PasswordClient = OWN_CLIENT,
  ): Promise<{ readonly hashed: string } | LoginError> {
    const bytes = utf8(password);
    if (bytes.length > PASSWORD_SIZE_MAX) return "password_too_long";
    const { replica, access: { passwords, bcryptCost = BCRYPT_COST } } = this.#parts;
    const choose = async () => {
      const current = latin1(replica.keyspace.auth.user(username)?.password ?? EMPTY_BYTES);
      // Keep the current hash only if it has the configured cost, so that setting the same password again applies a new
      // --bcrypt-cost.
      const isKept = Number(current.split("$")[2]) === bcryptCost && await passwords.verify(bytes, current);
      return { hashed: btoa(isKept ? current : await passwords.hash(bytes, bcryptCost)) };
    };
    return await this.#queue.run(client, choose) ?? ABANDONED;
  }

  /** Whether a password has this hash, which is in base64 as `hash` returns it. Only the member itself may ask. */
  async matches(password: string, hashed: string): Promise<boolean> {
    const { passwords } = this.#parts.access;
    return await this.#queue.run(OWN_CLIENT, () => passwords.verify(utf8(password), atob(hashed))) === true;
  }

  /**
   * Gives a user a token for a password. Go's client does not repeat its initial login. So the login is repeated here:
   * after an election, and after any timeout if the call has a later deadline.
   */
  async logIn(username: string, password: string, client: PasswordClient & Patience): Promise<LoginResult> {
    for (;;) {
      const result = await this.#tryLogIn(username, password, client);
      const isTimeout = typeof result === "string" && TIMEOUTS.has(result);
      if (client.isClosed || (result !== "leader_changed" && !(isTimeout && isPatient(client)))) return result;
    }
  }

  /** Ends a valid simple token on all members. */
  logOut(token: string): Promise<Outcome | MemberError | LogoutObstacle> {
    return this.#parts.tokens.logOut(token);
  }

  /** Keeps a simple token valid while the call is open. A logout ends the call before any later event is sent. */
  addUse(call: Closable, use: TokenUse): void {
    this.#parts.tokens.openCalls.add(call, use);
  }

  async #tryLogIn(username: string, password: string, client: PasswordClient): Promise<LoginResult> {
    const { clock, log, replica, tokens } = this.#parts;
    const beganMs = clock.monotonicMs();
    const unreadable = await this.#whenReadable();
    if (unreadable !== undefined) return unreadable;
    // Record that this member has caught up, so that the first write with the new token needs no linearizable read.
    tokens.onCaughtUp(beganMs);
    if (username === ROOT && this.#awaitsSetup) return this.#logInForSetup(password, client);
    for (;;) {
      // Even a cached password waits in the queue. Otherwise a client could recognize a wrong guess by its wait, and
      // cancel it before it costs a hash.
      const checked = await this.#queue.run(client, async () => ({
        hash: replica.keyspace.auth.user(username)?.password ?? EMPTY_BYTES,
        error: await this.#check(username, password),
      }));
      if (checked === undefined) return ABANDONED;
      const { hash, error } = checked;
      if (error !== undefined) {
        if (error !== "auth_not_enabled") {
          // Truncate the name. It can be as long as a request, so logging it whole would let any client fill the disk.
          const user = username.slice(0, LOGIN_NAME_SIZE_MAX);
          log.warn("invalid authentication was requested", { user, error });
        }
        return failed(error);
      }
      const secret = this.#parts.access.signedTokens === undefined ? this.#drawSecret() : "";
      const result = await this.#propose(username, secret, client);
      if (typeof result === "string" || result.error !== undefined) return result;
      // The password may have changed while it was being verified. Compare this user's hash instead of the auth
      // revision, so that changes to other users do not force a retry.
      const user = replica.keyspace.auth.user(username);
      if (user !== undefined && equalBytes(user.password, hash)) return this.#respond(username, secret, result);
    }
  }

  /** Whether authentication is disabled, and callers are guests until it is enabled. */
  get #awaitsSetup(): boolean {
    const { access, replica: { keyspace: { auth }, membership } } = this.#parts;
    return !auth.isEnabled && confinesCallers(access, auth, membership);
  }

  /**
   * Gives root a setup token. A wrong password gets etcd's response, after which clients continue without a token, so
   * that a caller with root's certificate keeps its access.
   */
  async #logInForSetup(password: string, client: PasswordClient): Promise<LoginResult> {
    const { log, replica } = this.#parts;
    const hash = replica.keyspace.auth.user(ROOT)?.password ?? EMPTY_BYTES;
    const expected = hash.length > 0 ? hash : await this.#hashOfSetting();
    if (expected === undefined) return failed("auth_not_enabled");
    const root = { name: ROOT, password: expected };
    const isRight = await this.#queue.run(client, () => this.#isRight(root, utf8(password)));
    if (isRight === undefined) return ABANDONED;
    if (!isRight) {
      log.warn("invalid authentication was requested", { user: ROOT, error: "auth_failed" });
      return failed("auth_not_enabled");
    }
    const response = create(AuthenticateResponseSchema, { token: this.#setupTokens.issue(hash) });
    return succeeded(replica.keyspace.store.revision, [toBinary(AuthenticateResponseSchema, response)]);
  }

  /** Hashes the root password of the member's settings once, so that guessing it is as slow as for a stored one. */
  #hashOfSetting(): Promise<Uint8Array> | undefined {
    const { passwords, protection, bcryptCost = BCRYPT_COST } = this.#parts.access;
    if (protection?.rootPassword === undefined) return undefined;
    return this.#settingHash ??= passwords.hash(utf8(protection.rootPassword), bcryptCost).then(utf8);
  }

  async #check(username: string, password: string): Promise<AuthError | undefined> {
    const { auth } = this.#parts.replica.keyspace;
    if (!auth.isEnabled) return "auth_not_enabled";
    const user = auth.user(username);
    // etcd also has a distinct error for users without a password.
    if (user?.options?.noPassword === true) return "no_password_user";
    return await this.#isRight(user, utf8(password)) ? undefined : "auth_failed";
  }

  #isRight(user: Pick<User, "name" | "password"> | undefined, password: Uint8Array): Promise<boolean> {
    const { clock, crypto, entropy, access: { passwords } } = this.#parts;
    if (user === undefined) return passwords.verify(password, this.#dummyHash).then(() => false);
    this.#digestKey ??= entropy.fill(new Uint8Array(32));
    const digest = crypto.sha256(concatBytes([this.#digestKey, password]));
    return this.#verified.check(
      user.name,
      user.password,
      digest,
      clock.monotonicMs(),
      () => passwords.verify(password, latin1(user.password)),
    );
  }

  #whenReadable(): Promise<MemberError | undefined> {
    return new Promise((resolve) => this.#parts.requests.linearizableRead(resolve));
  }

  /** Proposes a user's login through Raft. `secret` is the random part of a simple token, and empty for a JWT. */
  #propose(name: string, secret: string, call: Patience): Promise<Outcome | MemberError> {
    const { requests, tokens } = this.#parts;
    const schema = InternalAuthenticateRequestSchema;
    const fields = secret === "" ? {} : tokens.loginFields(name, secret);
    const request = create(schema, fields.secretDigest === undefined ? { name, simpleToken: secret } : {});
    const body = withLoginFields(toBinary(schema, request), fields);
    return new Promise((resolve) => {
      const settle: Settle = (outcome, error) => resolve(outcome ?? error!);
      requests.propose(RaftOperation.AUTHENTICATE, body, settle, { ...OWN_SOURCE, call });
    });
  }

  /** Puts the token into the response: either `secret` plus the index from the outcome, or a newly signed JWT. */
  async #respond(username: string, secret: string, outcome: Outcome): Promise<LoginResult> {
    const { replica, access: { signedTokens } } = this.#parts;
    const schema = AuthenticateResponseSchema;
    try {
      const token = signedTokens === undefined
        ? `${secret}.${fromBinary(schema, outcome.body[0] as Uint8Array).token.split(".")[1]}`
        : await signedTokens.sign(username, replica.keyspace.auth.revision, bindingOf(this.#parts.history()));
      return { ...outcome, body: [toBinary(schema, create(schema, { token }))] };
    } catch (error) {
      if (error instanceof VerifyOnlyError) return "verify_only";
      throw error;
    }
  }

  /** Generates a simple token's secret as etcd does: 16 uniformly random letters. */
  #drawSecret(): string {
    let prefix = "";
    while (prefix.length < TOKEN_PREFIX_SIZE) {
      for (const byte of this.#parts.entropy.fill(new Uint8Array(2 * TOKEN_PREFIX_SIZE))) {
        if (byte < EVEN_MAX && prefix.length < TOKEN_PREFIX_SIZE) prefix += LETTERS[byte % LETTERS.length];
      }
    }
    return prefix;
  }
}

/** etcd's default. */
const BCRYPT_COST = 10;

const TOKEN_PREFIX_SIZE = 16;
const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
/** Random bytes from this value up are discarded, because they would bias the result towards the first letters. */
const EVEN_MAX = 256 - 256 % LETTERS.length;
