/** An OIDC provider in memory: its published keys, and tokens signed with them. */
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { type JWTHeaderParameters, type JWTPayload, SignJWT } from "jose";

export const ISSUER = "https://provider.example";

export interface IssuerKey {
  readonly id: string;
  readonly publicKey: KeyObject;
  readonly privateKey: KeyObject;
}

export function newIssuerKey(id: string): IssuerKey {
  return { id, ...generateKeyPairSync("ec", { namedCurve: "prime256v1" }) };
}

export function keySetOf(...keys: readonly IssuerKey[]): string {
  return JSON.stringify({
    keys: keys.map(({ id, publicKey }) => ({ ...publicKey.export({ format: "jwk" }), kid: id, use: "sig" })),
  });
}

/** The token has the audience "keelson" and expires a minute after `nowMs`, unless `claims` say otherwise. */
export function issueToken(
  key: IssuerKey,
  claims: JWTPayload,
  nowMs = Date.now(),
  header: Partial<JWTHeaderParameters> = {},
): Promise<string> {
  return new SignJWT({ iss: ISSUER, aud: "keelson", exp: Math.floor(nowMs / 1000) + 60, ...claims })
    .setProtectedHeader({ alg: "ES256", kid: key.id, ...header }).sign(key.privateKey);
}
