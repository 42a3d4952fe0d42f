import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { pemBlocksIn } from "../../base/tls/pem.ts";

/** A key that verifies the signatures of tokens. */
export interface VerificationKey {
  /** The key ID (`kid`) by which tokens select this key. A key without an ID is tried for every token. */
  readonly id?: string;
  /** The algorithms, from SIGN_METHODS, with which this key may be used, whatever a token's header says. */
  readonly methods: readonly string[];
  readonly key: KeyObject | Uint8Array;
}

/** A member's signing and verification keys. `sign` is undefined if it has only public keys. */
export interface JwtKeys {
  readonly method: string;
  readonly sign: KeyObject | Uint8Array | undefined;
  /** A token is valid if any of these keys verifies it. */
  readonly verify: readonly VerificationKey[];
}

/** A key that cannot be used, with the reason. */
export class JwtKeyError extends Error {
  override name = "JwtKeyError";
}

interface KeyKind {
  /** The key type as node:crypto names it, or undefined for a shared secret. */
  readonly type: "rsa" | "ec" | "ed25519" | undefined;
  readonly curve?: string;
}

const RSA: KeyKind = { type: "rsa" };
const SECRET: KeyKind = { type: undefined };
const KINDS: Readonly<Record<string, KeyKind>> = {
  RS256: RSA,
  RS384: RSA,
  RS512: RSA,
  PS256: RSA,
  PS384: RSA,
  PS512: RSA,
  ES256: { type: "ec", curve: "prime256v1" },
  ES384: { type: "ec", curve: "secp384r1" },
  ES512: { type: "ec", curve: "secp521r1" },
  HS256: SECRET,
  HS384: SECRET,
  HS512: SECRET,
  EdDSA: { type: "ed25519" },
  // RFC 9864 gives EdDSA with this curve the name Ed25519.
  Ed25519: { type: "ed25519" },
};

/** The supported algorithms: all of etcd's except "none", and also "Ed25519". */
export const SIGN_METHODS: readonly string[] = Object.keys(KINDS);

/** Shorter RSA keys are refused by the library that signs and verifies (RFC 7518, section 3.3). */
const RSA_BITS_MIN = 2048;

/**
 * Parses etcd's two key files for an algorithm of SIGN_METHODS. They hold PEM, except that for HS256, HS384 and HS512
 * `privateKey` is the raw secret. Unlike in etcd, the public key file may hold several keys. Throws JwtKeyError.
 */
export function readKeys(
  method: string,
  privateKey: Uint8Array | undefined,
  publicKeys: Uint8Array | undefined,
): JwtKeys {
  const methods = [method];
  if (KINDS[method].type === undefined) {
    if (privateKey === undefined || privateKey.length === 0) {
      throw new JwtKeyError(`${method} needs priv-key, a secret`);
    }
    return { method, sign: privateKey, verify: [{ methods, key: privateKey }] };
  }
  const sign = privateKey && parse("priv-key", () => createPrivateKey(Buffer.from(privateKey)));
  const own = sign && createPublicKey(sign);
  const given = publicKeys && readPublicKeys(publicKeys);
  const keys = given ?? (own && [own]);
  if (keys === undefined) throw new JwtKeyError(`${method} needs priv-key, or pub-key to verify tokens only`);
  if (own !== undefined && !keys.some((key) => key.equals(own))) {
    throw new JwtKeyError("priv-key and pub-key do not belong together");
  }
  for (const key of keys) {
    const problem = misfitOf(method, key);
    if (problem !== undefined) throw new JwtKeyError(problem);
  }
  return { method, sign, verify: keys.map((key) => ({ methods, key })) };
}

/**
 * Returns the algorithms that a public key may verify. HMAC is excluded, since it would use the public key as its
 * secret.
 */
export function methodsOf(key: KeyObject): string[] {
  return SIGN_METHODS.filter((method) => misfitOf(method, key) === undefined);
}

function readPublicKeys(file: Uint8Array): KeyObject[] {
  const blocks = pemBlocksIn(new TextDecoder().decode(file)).flatMap(({ text, hasHeaders }) =>
    hasHeaders ? [] : text ?? []
  );
  if (blocks.length === 0) throw new JwtKeyError("pub-key holds no key in PEM form");
  return blocks.map((block) => parse("pub-key", () => createPublicKey(block)));
}

function parse(option: string, read: () => KeyObject): KeyObject {
  try {
    return read();
  } catch (cause) {
    // The library's message is not included in ours, because it may quote the key.
    throw new JwtKeyError(`${option} holds no key in PEM form`, { cause });
  }
}

/** Returns why a key does not fit an algorithm, or undefined if it fits. */
function misfitOf(method: string, { asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject) {
  const wanted = KINDS[method];
  const curve = details?.namedCurve;
  if (type !== wanted.type || (wanted.curve !== undefined && curve !== undefined && curve !== wanted.curve)) {
    return `${method} needs a key of type ${wanted.curve ?? wanted.type}, not ${curve ?? type}`;
  }
  const bits = details?.modulusLength ?? RSA_BITS_MIN;
  return bits < RSA_BITS_MIN ? `${method} needs a key of at least ${RSA_BITS_MIN} bits, not ${bits}` : undefined;
}
