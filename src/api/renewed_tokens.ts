import { tokenOf } from "../member/mod.ts";
import type { Call } from "../transport/rpc/call/mod.ts";

/** Beyond this many subjects, in all or on one connection, the one whose token was noted longest ago is forgotten. */
const SUBJECTS_MAX = 10_000;

interface Token {
  readonly text: string;
  readonly subject: string;
  /** The expiry in wall-clock milliseconds. */
  readonly untilMs: number;
}

/** The token of each subject that expires last. */
type Newest = Map<string, Token>;

/** Returns a token with which a stream's client is expected to open it again, if one is valid at `wallMs`. */
export type Renewal = (wallMs: number) => string | undefined;

/**
 * Decides whether a watch stream may be ended after the JWT that a member has issued for it has expired, so that its
 * client opens it again with a newer one. Go's client puts all watchers on one stream, and would otherwise get every
 * new one refused. Any other client, and one without a valid token, would lose the watchers that it has. OIDC tokens
 * need no such decision, because their streams end with them.
 */
export class RenewedTokens {
  readonly #ofAll: Newest = new Map();
  /** A connection has entries only for the subjects of its streams that `follow` has accepted. */
  readonly #ofConnection = new WeakMap<object, Newest>();
  readonly #connectionsWithLogin = new WeakSet<object>();
  /** The tokens that have been noted, by their verified claims. */
  readonly #decoded = new WeakMap<object, Token | undefined>();

  /**
   * Records the token of a call that has been accepted. `credential` is the caller's, and saves decoding a token again
   * when several users share a connection. A proxy has none.
   */
  note(call: Call, credential?: unknown): void {
    if (credential instanceof Object && !this.#decoded.has(credential)) this.#decoded.set(credential, decode(call));
    const token = credential instanceof Object ? this.#decoded.get(credential) : decode(call);
    if (token === undefined) return;
    remember(this.#ofAll, token);
    const own = this.#ofConnection.get(call.budget.connection ?? call.budget);
    if (own?.has(token.subject)) remember(own, token);
  }

  /** Records that a client has logged in with a password, so that it can get a new token whenever it needs one. */
  noteLogin({ budget }: Call): void {
    this.#connectionsWithLogin.add(budget.connection ?? budget);
  }

  /**
   * Call this when a watch stream opens. Returns undefined unless the stream is of Go's client, and has a member's JWT.
   *
   * Only a token on the stream's own connection shows that this process has it, and not another of the same user. But
   * nginx gives each call its own connection, so any token of the user counts while the connection has carried no other
   * call. It also counts after a login on the connection: that client's newer token may have gone to other endpoints.
   */
  follow(stream: Call): Renewal | undefined {
    const token = isOfGoClient(stream) ? decode(stream) : undefined;
    const { connection } = stream.budget;
    if (token === undefined || connection === undefined) return undefined;
    const { begunCount } = connection;
    const own: Newest = this.#ofConnection.get(connection) ?? new Map();
    this.#ofConnection.set(connection, own);
    remember(own, token);
    return (wallMs) => {
      const needsOwnToken = connection.begunCount > begunCount && !this.#connectionsWithLogin.has(connection);
      const newest = (needsOwnToken ? own : this.#ofAll).get(token.subject);
      return newest !== undefined && wallMs < newest.untilMs ? newest.text : undefined;
    };
  }
}

export function isOfGoClient({ metadata }: Call): boolean {
  return metadata.get("client-api-version") !== undefined;
}

function remember(newest: Newest, token: Token): void {
  if (token.untilMs <= (newest.get(token.subject)?.untilMs ?? -1)) return;
  newest.delete(token.subject);
  newest.set(token.subject, token);
  if (newest.size > SUBJECTS_MAX) newest.delete(newest.keys().next().value!);
}

/** Decodes a call's token if it is a member's JWT, without verifying it, since a gRPC proxy has no keys. */
function decode(call: Call): Token | undefined {
  const text = tokenOf(call);
  const [, payload, signature] = text.split(".");
  if (signature === undefined) return undefined;
  try {
    const { username, revision, exp = 0 } = JSON.parse(atob(payload.replaceAll("-", "+").replaceAll("_", "/")));
    const isOfMember = typeof username === "string" && typeof revision === "number";
    return isOfMember ? { text, subject: username, untilMs: exp * 1000 } : undefined;
  } catch {
    return undefined;
  }
}
