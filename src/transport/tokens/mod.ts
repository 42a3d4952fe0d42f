/**
 * JSON Web Tokens: those that members sign themselves, as etcd's `--auth-token=jwt,...` has them (which user, as of which auth
 * revision, until when), and those of an identity provider (the caller's identity there).
 *
 * It knows nothing of users and their rights, calls, flags, or where keys of members are kept.
 *
 * Invariants
 * 1. What a token's header asks for is never followed: it only chooses among keys, each of which has its own methods.
 * 2. A key of a member that does not fit the method is refused at the start, not at the first token.
 * 3. A provider that is down, slow or hostile withdraws no cached key, and costs a limited amount of time and memory.
 *
 * Read: keys, verify, jwt; then provider, provider_keys, key_set, discovery, document.
 */
export { discoverKeys } from "./discovery.ts";
export { getDocument } from "./document.ts";
export { readKeySet } from "./key_set.ts";
export { JwtTokens } from "./jwt.ts";
export { JwtKeyError, type JwtKeys, readKeys, SIGN_METHODS } from "./keys.ts";
export { IssuedTokens, type ProviderRules } from "./provider.ts";
export { ProviderKeys } from "./provider_keys.ts";
