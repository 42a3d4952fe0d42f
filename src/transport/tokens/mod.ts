/**
 * Signs and verifies JWTs. Members sign their own as etcd does with `--auth-token=jwt,...`, with a user, an auth
 * revision and an expiry. Tokens from an identity provider (OIDC) carry the caller's identity at that provider.
 *
 * It knows nothing of users and their permissions, of calls or flags, or of where a member's keys are stored.
 *
 * Invariants
 * 1. A token's header is never trusted: it only selects among the configured keys and the algorithms allowed for each.
 * 2. A member's key that does not fit the algorithm is refused at startup, not at the first token.
 * 3. Cached keys stay valid while a provider is down or slow. Even a hostile provider costs only limited time and
 *    memory.
 *
 * Read: keys, verify, known_tokens, jwt; then provider, provider_keys, key_set, discovery, document, limits.
 */
export { discoverKeys, DISCOVERY_PATH } from "./discovery.ts";
export { getDocument } from "./document.ts";
export { readKeySet } from "./key_set.ts";
export { JwtTokens } from "./jwt.ts";
export { JwtKeyError, type JwtKeys, readKeys, SIGN_METHODS } from "./keys.ts";
export { isProviderName, IssuedTokens, type ProviderRules } from "./provider.ts";
export { ProviderKeys } from "./provider_keys.ts";
