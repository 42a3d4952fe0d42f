import { beforeEach, describe, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { SignJWT } from "jose";
import { utf8 } from "../../../src/base/bytes.ts";
import {
  PROVIDER_KEYS_AGE_MS,
  PROVIDER_LOAD_MS,
  PROVIDER_PAUSE_MS,
  PROVIDER_WAIT_MS,
  PROVIDER_WAITERS_MAX,
  PROVIDER_WARNING_MS,
} from "../../../src/transport/tokens/provider_keys.ts";
import { PROVIDER_KEYS_MAX } from "../../../src/transport/tokens/limits.ts";
import { PROVIDER_TOKEN_SIZE_MAX } from "../../../src/transport/tokens/provider.ts";
import { sleep } from "../../../src/io/clock.ts";
import { PROVIDER_LEEWAY_MS, ProviderUnavailableError } from "../../../src/io/tokens.ts";
import { IssuedTokens, ProviderKeys, type ProviderRules, readKeySet } from "../../../src/transport/tokens/mod.ts";
import { ISSUER, type IssuerKey, issueToken, keySetOf, newIssuerKey } from "../../harness/issuer.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

const RULES: ProviderRules = {
  issuer: ISSUER,
  audiences: ["other", "keelson"],
  usernameClaim: "sub",
  usernamePrefix: "oidc:",
  groupsClaim: "groups",
  groupsPrefix: "oidc-group:",
};

const first = newIssuerKey("first");
const second = newIssuerKey("second");

let clock: SimulatedClock;
let log: RecordingLog;
/** The provider's response to a request for its keys, or an error if it is down. */
let published: string | Error;
let loads: number;

beforeEach(() => {
  clock = new SimulatedClock();
  log = new RecordingLog();
  published = keySetOf(first);
  loads = 0;
});

function open(rules: Partial<ProviderRules> = {}): IssuedTokens {
  const load = () => {
    loads++;
    return published instanceof Error ? Promise.reject(published) : Promise.resolve(published);
  };
  return new IssuedTokens({ ...RULES, ...rules }, new ProviderKeys({ clock, log, load }), clock, log);
}

/** Signed now. */
function issue(claims: Record<string, unknown>, key: IssuerKey = first, header = {}): Promise<string> {
  return issueToken(key, { sub: "ann", ...claims }, clock.wallMs(), header);
}

async function reasonOf(tokens: IssuedTokens, token: string): Promise<unknown> {
  expect(await tokens.verify(token)).toBeUndefined();
  return log.with("rejected an OIDC token").at(-1)!.fields["reason"];
}

describe("a token of the provider", () => {
  test("says who somebody is, and until when", async () => {
    const tokens = open();
    const token = await issue({ groups: ["writers", "admins", 7] });
    expect(tokens.known(token)).toBeUndefined();
    const person = await tokens.verify(token);
    expect(person!.usernames).toEqual(["oidc:ann", "oidc-group:admins", "oidc-group:writers"]);
    expect(tokens.known(token)).toBe(person!);
    await clock.advance(60_000);
    // The provider's clock may be a little behind.
    expect(tokens.known(token)).toBe(person!);
    await clock.advance(PROVIDER_LEEWAY_MS);
    expect(tokens.known(token)).toBeUndefined();
    expect(await reasonOf(tokens, token)).toContain('"exp"');
  });

  test("is refused with the reason in the log where a claim is wrong or missing", async () => {
    const tokens = open();
    const reason = async (claims: Record<string, unknown>) => await reasonOf(tokens, await issue(claims));
    expect(await reason({ iss: `${ISSUER}/` })).toBe(`unexpected issuer "${ISSUER}/"`);
    expect(await reason({ aud: "another" })).toContain('"aud"');
    expect(await reason({ aud: undefined })).toContain('"aud"');
    expect(await reason({ exp: undefined })).toContain('"exp"');
    expect(await reason({ nbf: clock.wallMs() / 1000 + 3600 })).toContain('"nbf"');
    for (const sub of [undefined, "", 7, ["ann"]]) expect(await reason({ sub })).toContain('claim "sub" is missing');
    expect(await tokens.verify(await issue({ aud: ["x", "keelson"] }))).toBeDefined();
  });

  test("is none where it names no issuer, as those that members sign: the log is silent, no keys are asked for", async () => {
    const tokens = open();
    await clock.advance(PROVIDER_PAUSE_MS);
    expect(await tokens.verify(await issue({ iss: undefined, username: "ann", revision: 3 }, second))).toBeUndefined();
    expect(log.with("rejected an OIDC token")).toEqual([]);
    expect(loads).toBe(1);
  });

  test("makes nobody root or a group by a name that people may choose", async () => {
    const tokens = open({ usernamePrefix: "" });
    expect(await reasonOf(tokens, await issue({ sub: "root" }))).toContain('cannot act as the user "root"');
    expect(await reasonOf(tokens, await issue({ sub: "oidc-group:admins" }))).toContain(
      "starts with the groups prefix",
    );
    expect((await tokens.verify(await issue({ sub: "ann" })))!.usernames).toEqual(["ann"]);
  });

  test("counts by its email address only where that is verified", async () => {
    const tokens = open({ usernameClaim: "email", groupsClaim: "" });
    const email = "ann@example.com";
    for (const verified of [false, "false", "", 1]) {
      expect(await reasonOf(tokens, await issue({ email, email_verified: verified }))).toContain("not verified");
    }
    for (const verified of [true, "true"]) {
      const person = await tokens.verify(await issue({ email, email_verified: verified }));
      expect(person!.usernames).toEqual([`oidc:${email}`]);
    }
  });

  test.each([
    ["realm_access.roles", { realm_access: { roles: ["a"] } }, ["a"]],
    ["resource_access.my.app.roles", { resource_access: { "my.app": { roles: ["a"] } } }, ["a"]],
    ["kubernetes.io.namespace", { "kubernetes.io": { namespace: "a" } }, ["a"]],
    ["https://example.org/groups", { "https://example.org/groups": ["a"] }, ["a"]],
    ["x.y", { "x.y": ["a"], x: { y: ["b"] } }, ["a"]],
    ["realm_access.roles", { realm_access: null }, []],
    ["constructor.name", {}, []],
  ])("has its groups at %s in %j", async (groupsClaim, claims, groups) => {
    const person = await open({ groupsClaim }).verify(await issue(claims));
    expect(person!.usernames).toEqual(["oidc:ann", ...groups.map((group) => `oidc-group:${group}`)]);
  });

  test("may have its user name in a nested claim", async () => {
    const token = await issue({ user: { name: "bob" } });
    expect((await open({ usernameClaim: "user.name" }).verify(token))!.usernames).toEqual(["oidc:bob"]);
  });
});

describe("a forged token", () => {
  test("is refused, whatever its header asks for", async () => {
    const tokens = open();
    const encode = (value: unknown) => Buffer.from(JSON.stringify(value)).toString("base64url");
    const claims = { iss: ISSUER, aud: "keelson", sub: "ann", exp: clock.wallMs() / 1000 + 60 };
    const none = `${encode({ alg: "none" })}.${encode(claims)}.`;
    expect(await reasonOf(tokens, none)).toContain("no key of the provider");

    // The public key is used as an HMAC secret, in each form that a careless server might accept.
    for (const secret of [first.publicKey.export({ type: "spki", format: "pem" }) as string, keySetOf(first)]) {
      const token = await new SignJWT(claims).setProtectedHeader({ alg: "HS256", kid: "first" }).sign(utf8(secret));
      expect(await reasonOf(tokens, token)).toContain("no key of the provider");
    }

    // The forger's own key, named by the header in every way that there is.
    const jwk = second.publicKey.export({ format: "jwk" });
    for (
      const header of [{ kid: "first" }, { kid: undefined }, { kid: "first", jwk }, { jku: "https://evil.example" }]
    ) {
      await clock.advance(PROVIDER_PAUSE_MS);
      expect(await reasonOf(tokens, await issue({}, second, header))).toContain("no key of the provider");
    }
    const rsa = generateKeyPairSync("rsa", { modulusLength: 2048 });
    const other = await new SignJWT(claims).setProtectedHeader({ alg: "RS256", kid: "first" }).sign(rsa.privateKey);
    expect(await reasonOf(tokens, other)).toContain("no key of the provider");
  });

  test("is refused when it is none, or too large to be looked at", async () => {
    const tokens = open();
    for (const text of ["", "..", "a.b.c", "e30.e30.", `${"[".repeat(12_000)}.a.b`, "é.é.é"]) {
      expect(await tokens.verify(text)).toBeUndefined();
    }
    expect(await reasonOf(tokens, await issue({ filler: "x".repeat(PROVIDER_TOKEN_SIZE_MAX) }))).toContain("exceeds");
  });
});

describe("keys", () => {
  test("that the provider begins to use are fetched when the first token needs them", async () => {
    const tokens = open();
    const old = await issue({});
    expect(await tokens.verify(old)).toBeDefined();
    await clock.advance(PROVIDER_PAUSE_MS);
    published = keySetOf(first, second);
    expect(await tokens.verify(await issue({}, second))).toBeDefined();
    expect(loads).toBe(2);
    expect(await tokens.verify(old)).toBeDefined();

    // Once the provider has withdrawn a key, the tokens that it has signed are refused.
    published = keySetOf(second);
    expect(tokens.known(old)).toBeDefined();
    await clock.advance(PROVIDER_KEYS_AGE_MS);
    await clock.settle();
    expect(tokens.known(old)).toBeUndefined();
    expect(loads).toBe(3);
  });

  test("are all withdrawn by an empty set, until another key is published", async () => {
    const keys = new ProviderKeys({ clock, log, load: () => Promise.resolve(published as string) });
    const tokens = new IssuedTokens(RULES, keys, clock, log);
    const old = await issue({ exp: 2 ** 32 });
    expect(await tokens.verify(old)).toBeDefined();
    published = '{"keys":[]}';
    await clock.advance(PROVIDER_KEYS_AGE_MS);
    expect([tokens.known(old), await tokens.verify(old)]).toEqual([undefined, undefined]);
    expect(keys.conditions).toMatchObject([{ code: "OIDC_KEYS_EMPTY" }]);
    published = keySetOf(second);
    await clock.advance(PROVIDER_PAUSE_MS);
    expect([keys.current.length, keys.conditions]).toEqual([1, []]);
  });

  test("stay while the provider is away, and come when it is back", async () => {
    published = new Error("nobody answers");
    const tokens = open();
    await expect(tokens.verify(await issue({}))).rejects.toBeInstanceOf(ProviderUnavailableError);
    published = keySetOf(first);
    await clock.advance(PROVIDER_PAUSE_MS);
    expect(await tokens.verify(await issue({}))).toBeDefined();

    for (published of [new Error("nobody answers"), "<html>", "{}"]) {
      await clock.advance(PROVIDER_KEYS_AGE_MS);
      await clock.settle();
      expect(await tokens.verify(await issue({}))).toBeDefined();
      expect(log.lines.at(-1)!.fields["keys-in-force"]).toBe(1);
    }
  });

  test("that cannot be loaded are a condition, which ends without any token", async () => {
    let text = "<html>";
    const keys = new ProviderKeys({ clock, log, load: () => Promise.resolve(text) });
    const codesAfter = async (ms: number) => {
      await clock.advance(ms);
      await clock.settle();
      return keys.conditions.map(({ code }) => code);
    };
    expect(await codesAfter(1)).toEqual(["OIDC_KEYS_MISSING"]);
    text = keySetOf(first);
    expect(await codesAfter(PROVIDER_PAUSE_MS)).toEqual([]);
    text = "<html>";
    await clock.advance(PROVIDER_PAUSE_MS);
    await keys.refresh();
    expect(await codesAfter(1)).toEqual(["OIDC_KEYS_STALE"]);
  });

  test("are not asked for again by every token that is made up", async () => {
    const tokens = open();
    const forged = await issue({}, second, { kid: "first" });
    await Promise.all(Array.from({ length: 50 }, () => tokens.verify(forged)));
    expect(loads).toBe(1);
    await clock.advance(PROVIDER_PAUSE_MS);
    await Promise.all(Array.from({ length: 50 }, () => tokens.verify(forged)));
    expect(loads).toBe(2);
  });

  test("are awaited by a limited number of tokens with an unknown key ID, which share the next load", async () => {
    const tokens = open();
    await clock.settle();
    await clock.advance(1000);
    published = keySetOf(first, second);
    const forged = await issue({}, second, { kid: "forged" });
    const valid = await issue({}, second);
    const forgeries = Array.from(
      { length: PROVIDER_WAITERS_MAX - 1 },
      (_, i) => `${forged.slice(0, -8)}${`${i}`.padStart(3, "A")}${forged.slice(-5)}`,
    );
    // Calls with the same token take only one place.
    const waiting = [valid, ...forgeries].map((token) => tokens.verify(token));
    const again = Array.from({ length: 2 * PROVIDER_WAITERS_MAX }, () => tokens.verify(valid));
    await expect(tokens.verify(forged)).rejects.toBeInstanceOf(ProviderUnavailableError);
    // A token that no new key could make valid does not wait.
    expect(await tokens.verify(await issue({ exp: 1 }, second))).toBeUndefined();
    expect(loads).toBe(1);
    await clock.advance(PROVIDER_PAUSE_MS - PROVIDER_LOAD_MS - 1000);
    const [person, ...others] = await Promise.all(waiting);
    expect(await Promise.all(again)).not.toContain(undefined);
    expect([person!.usernames, others.filter(Boolean), loads]).toEqual([["oidc:ann"], [], 2]);
  });

  test("are not awaited by a token of a key that has been withdrawn", async () => {
    const tokens = open();
    await clock.settle();
    published = keySetOf(second);
    await clock.advance(PROVIDER_KEYS_AGE_MS);
    expect([await tokens.verify(await issue({ exp: 2 ** 32 }, first)), loads]).toEqual([undefined, 2]);
  });

  test("are awaited by any number of tokens while a load runs, as at a start", async () => {
    const keys = new ProviderKeys({ clock, log, load: () => sleep(clock, 300).then(() => keySetOf(first)) });
    const waiting = Array.from({ length: 2 * PROVIDER_WAITERS_MAX }, (_, i) => keys.refresh(`token ${i}`));
    await clock.advance(300);
    expect((await Promise.all(waiting)).every(({ length }) => length === 1)).toBe(true);
    // The pause has only just begun, and the next load must still end within the wait.
    const next = keys.refresh("another");
    await clock.advance(PROVIDER_WAIT_MS);
    expect(await next).toHaveLength(1);
  });

  test("are awaited for a limited time if the provider is slow", async () => {
    const keys = new ProviderKeys({ clock, log, load: () => new Promise(() => {}) });
    for (let round = 0; round < 2; round++) {
      let failedCount = 0;
      for (let i = 0; i < PROVIDER_WAITERS_MAX; i++) keys.refresh(`token ${i}`).catch(() => failedCount++);
      await clock.advance(PROVIDER_WAIT_MS - 1);
      expect(failedCount).toBe(0);
      await clock.advance(1);
      await clock.settle();
      expect(failedCount).toBe(PROVIDER_WAITERS_MAX);
    }
  });

  test("of a failing provider are asked for at every pause, but logged seldom, and once more when it is back", async () => {
    open();
    await clock.settle();
    published = new Error("the provider is down");
    await clock.advance(PROVIDER_KEYS_AGE_MS + PROVIDER_WARNING_MS);
    expect(loads).toBe(2 + PROVIDER_WARNING_MS / PROVIDER_PAUSE_MS);
    published = keySetOf(first);
    await clock.advance(PROVIDER_PAUSE_MS);
    expect(log.lines.map(({ level }) => level)).toEqual(["info", "warn", "warn", "info"]);
  });

  test("of other kinds and uses are passed over; a set without any is refused", () => {
    const rsa = (modulusLength: number) =>
      generateKeyPairSync("rsa", { modulusLength }).publicKey.export({ format: "jwk" });
    const jwk = first.publicKey.export({ format: "jwk" });
    const useless = [
      { kty: "oct", k: "c2VjcmV0", alg: "HS256" },
      { ...jwk, use: "enc" },
      { ...jwk, alg: "ES384" },
      { ...jwk, x: "AAAA" },
      rsa(1024),
      null,
      "key",
      { kty: "new" },
    ];
    const read = (keys: unknown) => readKeySet(JSON.stringify({ keys }));
    expect(read(useless)).toEqual([]);
    expect(read(null)).toEqual([]);
    expect(() => read(undefined)).toThrow('"keys" is missing');
    expect(() => read("x")).toThrow('"keys" is missing');
    expect(() => readKeySet("secret")).toThrow(/^not JSON$/);
    expect(() => read(Array(PROVIDER_KEYS_MAX + 1).fill(jwk))).toThrow(`a set may have ${PROVIDER_KEYS_MAX}`);
    const [found, ...rest] = read([...useless, { ...rsa(2048), alg: "PS256", kid: "r" }]);
    expect(rest).toEqual([]);
    expect(found).toMatchObject({ id: "r", methods: ["PS256"] });
  });
});
