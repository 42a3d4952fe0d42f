/**
 * Decides whether a watch stream whose token has expired may be ended, so that its client opens it again with a newer
 * one. Go's client puts all watchers on one stream, and would otherwise get every new one refused. Any other client, and
 * one without a valid token, would lose the watchers that it has.
 *
 * Tokens are decoded without verification, since a gRPC proxy has no keys, and a false claim harms only its sender.
 */
import { PROVIDER_LEEWAY_MS } from "../io/tokens.ts";
import { tokenOf } from "../member/mod.ts";
import type { Call } from "../transport/rpc/call/mod.ts";

/** The last token on each connection. */
const lastTokens = new WeakMap<object, string>();

export function noteToken(call: Call): void {
  lastTokens.set(call.budget.connection ?? call.budget, tokenOf(call));
}

export function resumesWithNewToken(stream: Call, wallMs: number): boolean {
  const { metadata, budget } = stream, claims = claimsOf(tokenOf(stream));
  if (metadata.get("client-api-version") === undefined || claims === undefined) return false;
  // A token without an issuer is from a login, which Go's client repeats for each stream.
  if (claims.iss === undefined) return true;
  const exp = claimsOf(lastTokens.get(budget.connection ?? budget) ?? "")?.exp;
  return typeof exp === "number" && exp * 1000 + PROVIDER_LEEWAY_MS > wallMs;
}

function claimsOf(token: string): { readonly iss?: string; readonly exp?: number } | undefined {
  try {
    return JSON.parse(atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"))) ?? undefined;
  } catch {
    return undefined;
  }
}
