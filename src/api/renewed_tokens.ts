import { PROVIDER_LEEWAY_MS } from "../io/tokens.ts";
import { tokenOf } from "../member/mod.ts";
import type { Call } from "../transport/rpc/call/mod.ts";

/** Beyond this many subjects, the one whose token was noted longest ago is forgotten. */
const SUBJECTS_MAX = 10_000;

/**
 * Decides whether a watch stream whose token has expired may be ended, so that its client opens it again with a newer
 * one. Go's client puts all watchers on one stream, and would otherwise get every new one refused. Any other client, and
 * one without a valid token, would lose the watchers that it has.
 */
export class RenewedTokens {
  /** The latest expiry of each subject's tokens, in wall-clock milliseconds. */
  readonly #untilMs = new Map<string, number>();
  /** The verified claims of the tokens that have been noted. */
  readonly #noted = new WeakSet<object>();

  /**
   * Records the token of a call that has been accepted. `credential` is the caller's, and saves decoding a token again
   * when several users share a connection. A proxy has none.
   */
  note(call: Call, credential?: unknown): void {
    if (credential instanceof Object) {
      if (this.#noted.has(credential)) return;
      this.#noted.add(credential);
    }
    const claims = claimsOf(call);
    if (claims === undefined || claims.untilMs <= (this.#untilMs.get(claims.subject) ?? 0)) return;
    this.#untilMs.delete(claims.subject);
    this.#untilMs.set(claims.subject, claims.untilMs);
    if (this.#untilMs.size > SUBJECTS_MAX) this.#untilMs.delete(this.#untilMs.keys().next().value!);
  }

  canResume(stream: Call, wallMs: number): boolean {
    const isGoClient = stream.metadata.get("client-api-version") !== undefined, claims = claimsOf(stream);
    return isGoClient && claims !== undefined && wallMs < (this.#untilMs.get(claims.subject) ?? 0);
  }
}

/** Decodes the JWT of a call, without verifying it, since a gRPC proxy has no keys. */
function claimsOf(call: Call): { readonly subject: string; readonly untilMs: number } | undefined {
  const [, payload, signature] = tokenOf(call).split(".");
  if (signature === undefined) return undefined;
  try {
    const { iss, sub, username, exp = 0 } = JSON.parse(atob(payload.replaceAll("-", "+").replaceAll("_", "/")));
    return { subject: `${iss} ${sub ?? username}`, untilMs: exp * 1000 + (iss ? PROVIDER_LEEWAY_MS : 0) };
  } catch {
    return undefined;
  }
}
