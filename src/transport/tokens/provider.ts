import { decodeJwt, decodeProtectedHeader, type JWTPayload } from "jose";
import { compareBytes, utf8 } from "../../base/bytes.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import { type Person, PROVIDER_LEEWAY_MS, type ProviderTokens, ProviderUnavailableError } from "../../io/tokens.ts";
import type { VerificationKey } from "./keys.ts";
import { KnownTokens } from "./known_tokens.ts";
import type { ProviderKeys } from "./provider_keys.ts";
import { Signers } from "./signers.ts";
import { type Verified, verifyToken } from "./verify.ts";

/** Characters of an identity provider's token; longer ones are refused. */
export const PROVIDER_TOKEN_SIZE_MAX = 16 * 1024;

/** Which of a provider's tokens are accepted, and how their claims map to users. */
export interface ProviderRules {
  readonly issuer: string;
  /** A token's `aud` claim must include one of these. */
  readonly audiences: readonly string[];
  readonly usernameClaim: string;
  readonly usernamePrefix: string;
  /** The claim that lists a user's groups. If it is empty, groups are ignored. */
  readonly groupsClaim: string;
  /**
   * The prefix that turns a group's name into a user name. It must not be empty if groups are used, or a user who can
   * choose a name at the provider could pose as a group.
   */
  readonly groupsPrefix: string;
}

/** Tokens of an OpenID Connect provider, or of any other signer of JWTs with an issuer, an audience and an expiry. */
export class IssuedTokens implements ProviderTokens {
  readonly #rules: ProviderRules;
  readonly #keys: Pick<ProviderKeys, "current" | "isNew" | "refresh" | "hasFailed">;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #known = new KnownTokens<Person>();
  readonly #signers = new Signers(() => this.#keys.current);

  constructor(
    rules: ProviderRules,
    keys: Pick<ProviderKeys, "current" | "isNew" | "refresh" | "hasFailed">,
    clock: Clock,
    log: Logger,
  ) {
    this.#rules = rules;
    this.#keys = keys;
    this.#clock = clock;
    this.#log = log;
  }

  known(token: string): Person | undefined {
    return this.#known.get(token, this.#keys.current, this.#clock.wallMs());
  }

  async verify(token: string): Promise<Person | undefined> {
    try {
      if (token.length > PROVIDER_TOKEN_SIZE_MAX) throw new Error(`the token exceeds ${PROVIDER_TOKEN_SIZE_MAX} bytes`);
      const { iss, exp = 0 } = decodeJwt(token);
      // A token without an issuer is taken for one that a member signed. It needs no log line and no key refresh.
      if (iss === undefined) return undefined;
      if (iss !== this.#rules.issuer) {
        throw new Error(`unexpected issuer ${JSON.stringify(iss).slice(0, ISSUER_SHOWN_MAX)}`);
      }
      const before = this.#keys.current;
      let verified = await this.#read(token, before);
      // The provider may have begun to sign with a new key. No key would make an expired token valid.
      const { kid } = decodeProtectedHeader(token);
      const isExpired = exp * 1000 + PROVIDER_LEEWAY_MS <= this.#clock.wallMs();
      const hasNewKey = kid !== undefined && !isExpired && this.#keys.isNew(kid);
      const keys = verified === undefined ? await this.#keys.refresh(hasNewKey ? token : undefined) : before;
      if (keys !== before) verified = await this.#read(token, keys);
      if (verified === undefined && this.#keys.hasFailed) throw new ProviderUnavailableError();
      if (verified === undefined) throw new Error("the signature matches no key of the provider");
      const person = {
        usernames: usernamesOf(verified.payload, this.#rules),
        untilMs: verified.payload.exp! * 1000 + PROVIDER_LEEWAY_MS,
        signer: this.#signers.of(verified.key),
      };
      this.#known.add(token, keys, person);
      return person;
    } catch (error) {
      if (error instanceof ProviderUnavailableError) throw error;
      this.#log.warn("rejected an OIDC token", { reason: (error as Error).message });
      return undefined;
    }
  }

  #read(token: string, keys: readonly VerificationKey[]): Promise<Verified | undefined> {
    const { issuer, audiences } = this.#rules;
    return verifyToken(token, keys, {
      issuer,
      audience: [...audiences],
      requiredClaims: ["exp"],
      clockTolerance: PROVIDER_LEEWAY_MS / 1000,
      currentDate: new Date(this.#clock.wallMs()),
    });
  }
}

/** Characters of a wrong issuer's name that the log shows. */
const ISSUER_SHOWN_MAX = 200;

/** Whether some token could act as this user, as `usernamesOf` maps its claims. */
export function isProviderName(name: string, { usernamePrefix, groupsClaim, groupsPrefix }: ProviderRules): boolean {
  return name !== "root" && (name.startsWith(usernamePrefix) || (groupsClaim !== "" && name.startsWith(groupsPrefix)));
}

/**
 * Returns the token's user name, followed by the user names of its groups in sorted order. Throws if it names no user.
 */
function usernamesOf(claims: JWTPayload, rules: ProviderRules): string[] {
  const { usernameClaim, usernamePrefix, groupsClaim, groupsPrefix } = rules;
  const name = claimAt(claims, usernameClaim);
  if (typeof name !== "string" || name === "") {
    throw new Error(`the claim "${usernameClaim}" is missing or is not a name`);
  }
  // An unverified email address may belong to another person. Amazon Cognito and others send `email_verified` as a
  // string.
  const isVerified = claims["email_verified"] ?? true;
  if (usernameClaim === "email" && isVerified !== true && isVerified !== "true") {
    throw new Error("the email address is not verified");
  }
  const username = usernamePrefix + name;
  if (username === "root") {
    throw new Error('a token cannot act as the user "root": grant the root role to another user');
  }
  if (groupsClaim === "") return [username];
  if (username.startsWith(groupsPrefix)) {
    throw new Error(`the user name starts with the groups prefix "${groupsPrefix}"`);
  }
  const groups = [claimAt(claims, groupsClaim) ?? []].flat().filter((group) => typeof group === "string");
  return [username, ...groups.map((group) => groupsPrefix + group).sort((a, b) => compareBytes(utf8(a), utf8(b)))];
}

/**
 * The claim at a path such as `realm_access.roles`. Names may contain dots themselves (`kubernetes.io`, or a URL), so
 * at each level the longest name that exists is taken.
 */
function claimAt(claims: unknown, path: string): unknown {
  if (typeof claims !== "object" || claims === null) return undefined;
  for (let end = path.length; end > 0; end = path.lastIndexOf(".", end - 1)) {
    const name = path.slice(0, end);
    if (!Object.hasOwn(claims, name)) continue;
    const value = (claims as Record<string, unknown>)[name];
    return end === path.length ? value : claimAt(value, path.slice(end + 1));
  }
  return undefined;
}
