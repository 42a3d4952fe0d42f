import { describe, expect, test } from "bun:test";
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { SignJWT } from "jose";
import { concatBytes, utf8 } from "../../../src/base/bytes.ts";
import { JWT_KEYS_LOOK_MS } from "../../../src/transport/tokens/jwt.ts";
import { VerifyOnlyError } from "../../../src/io/tokens.ts";
import { JwtKeyError, type JwtKeys, JwtTokens, readKeys, SIGN_METHODS } from "../../../src/transport/tokens/mod.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

const rsa = generateKeyPairSync("rsa", { modulusLength: 2048 });
const pairs: Record<string, { privateKey: KeyObject; publicKey: KeyObject }> = {
  RS: rsa,
  PS: rsa,
  ES256: generateKeyPairSync("ec", { namedCurve: "prime256v1" }),
  ES384: generateKeyPairSync("ec", { namedCurve: "secp384r1" }),
  ES512: generateKeyPairSync("ec", { namedCurve: "secp521r1" }),
  Ed: generateKeyPairSync("ed25519"),
};
const SECRET = utf8("a secret that is long enough for every method of this kind, it has 64 bytes at least");

function pairOf(method: string) {
  return pairs[method] ?? pairs[method.slice(0, 2)];
}

function privatePem(key: KeyObject, type: "pkcs8" | "pkcs1" | "sec1" = "pkcs8"): Uint8Array {
  return utf8(key.export({ type, format: "pem" }) as string);
}

function publicPem(key: KeyObject): Uint8Array {
  return utf8(key.export({ type: "spki", format: "pem" }) as string);
}

function privateFile(method: string): Uint8Array {
  return method.startsWith("HS") ? SECRET : privatePem(pairOf(method).privateKey);
}

function open(method: string, clock = new SimulatedClock()): JwtTokens {
  return openWith(readKeys(method, privateFile(method), undefined), clock);
}

function openWith(keys: JwtKeys, clock = new SimulatedClock()): JwtTokens {
  return new JwtTokens(() => keys, 60_000, clock);
}

describe("a token", () => {
  test.each([...SIGN_METHODS])(
    "signed with %s is understood, also where only the public key is known",
    async (method) => {
      const token = await open(method).sign("ann", 7);
      expect(await open(method).verify(token)).toMatchObject({ username: "ann", authRevision: 7 });
      if (method.startsWith("HS")) return;
      const verifier = openWith(readKeys(method, undefined, publicPem(pairOf(method).publicKey)));
      expect(await verifier.verify(token)).toMatchObject({ username: "ann", authRevision: 7 });
      await expect(verifier.sign("ann", 7)).rejects.toThrow(VerifyOnlyError);
    },
  );

  test("carries its binding to another member, which also remembers it", async () => {
    const binding = { user: "digest" };
    const verifier = open("HS256");
    const token = await open("HS256").sign("ann", 7, binding);
    expect([await verifier.verify(token), verifier.known(token)]).toMatchObject([{ binding }, { binding }]);
  });

  test("is known once it was verified, and ends in time", async () => {
    const clock = new SimulatedClock();
    const tokens = open("ES256", clock);
    const token = await tokens.sign("ann", 7);
    expect(tokens.known(token)).toBeUndefined();
    await tokens.verify(token);
    expect(tokens.known(token)).toMatchObject({ username: "ann", authRevision: 7 });
    await clock.advance(61_000);
    expect(tokens.known(token)).toBeUndefined();
    expect(await tokens.verify(token)).toBeUndefined();
  });

  test("is refused when it is not signed by the configured method and key", async () => {
    const tokens = open("RS256");
    const encode = (value: unknown) => Buffer.from(JSON.stringify(value)).toString("base64url");
    const claims = { username: "root", revision: 99 };
    expect(await tokens.verify(`${encode({ alg: "none", typ: "JWT" })}.${encode(claims)}.`)).toBeUndefined();
    // This is the algorithm confusion attack: the public key is used as an HMAC secret.
    const confused = await new SignJWT(claims).setProtectedHeader({ alg: "HS256" }).sign(publicPem(rsa.publicKey));
    expect(await tokens.verify(confused)).toBeUndefined();
    const other = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey;
    expect(await tokens.verify(await new SignJWT(claims).setProtectedHeader({ alg: "RS256" }).sign(other)))
      .toBeUndefined();
    expect(await tokens.verify(await open("PS256").sign("root", 99))).toBeUndefined();
    expect(await tokens.verify("abc.7")).toBeUndefined();
  });

  test("counts while any public key in force has verified it: keys change without a restart", async () => {
    const next = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
    const [oldPrivate, newPrivate] = [pairs.ES256.privateKey, next.privateKey].map((key) => privatePem(key));
    const [oldPublic, newPublic] = [pairs.ES256.publicKey, next.publicKey].map(publicPem);
    const both = concatBytes([oldPublic, newPublic]);
    const clock = new SimulatedClock();
    let keys = readKeys("ES256", oldPrivate, both);
    const tokens = new JwtTokens(() => keys, 60_000, clock);
    const old = await tokens.sign("ann", 7);
    const change = async (privateKey: Uint8Array, publicKeys: Uint8Array) => {
      keys = readKeys("ES256", privateKey, publicKeys);
      await clock.advance(JWT_KEYS_LOOK_MS);
    };
    await change(newPrivate, both);
    const young = await tokens.sign("ann", 7);
    for (const token of [old, young]) expect(await tokens.verify(token)).toBeDefined();
    expect(await openWith(readKeys("ES256", oldPrivate, oldPublic)).verify(young)).toBeUndefined();

    await change(newPrivate, newPublic);
    expect(tokens.known(old)).toBeUndefined();
    expect(await tokens.verify(old)).toBeUndefined();
    expect(await tokens.verify(young)).toBeDefined();
  });

  test("is refused without a user or a revision", async () => {
    const tokens = open("HS256");
    for (
      const claims of [{ revision: 1 }, { username: "ann" }, { username: 5, revision: 1 }, {
        username: "ann",
        revision: "1",
      }]
    ) {
      const token = await new SignJWT(claims).setProtectedHeader({ alg: "HS256" }).sign(SECRET);
      expect(await tokens.verify(token)).toBeUndefined();
    }
  });
});

describe("keys", () => {
  test("are read in the older forms of PEM, too", () => {
    expect(readKeys("RS256", privatePem(rsa.privateKey, "pkcs1"), undefined).sign).toBeDefined();
    expect(readKeys("ES256", privatePem(pairs.ES256.privateKey, "sec1"), undefined).sign).toBeDefined();
  });

  test("that are missing, no keys, of another kind, or no pair are refused, and never quoted", () => {
    const attempt = (method: string, privateKey?: Uint8Array, publicKey?: Uint8Array) => {
      try {
        readKeys(method, privateKey, publicKey);
        return "accepted";
      } catch (error) {
        expect(error).toBeInstanceOf(JwtKeyError);
        return (error as Error).message;
      }
    };
    expect(attempt("RS256")).toBe("RS256 needs priv-key, or pub-key to verify tokens only");
    expect(attempt("HS256")).toBe("HS256 needs priv-key, a secret");
    expect(attempt("RS256", SECRET)).toBe("priv-key holds no key in PEM form");
    expect(attempt("RS256", privateFile("ES256"))).toBe("RS256 needs a key of type rsa, not prime256v1");
    expect(attempt("ES384", privateFile("ES256"))).toBe("ES384 needs a key of type secp384r1, not prime256v1");
    expect(attempt("ES256", privateFile("ES256"), publicPem(pairs.ES384.publicKey)))
      .toBe("priv-key and pub-key do not belong together");
    const short = generateKeyPairSync("rsa", { modulusLength: 1024 }).privateKey;
    expect(attempt("RS256", privatePem(short))).toBe("RS256 needs a key of at least 2048 bits, not 1024");
  });
});
