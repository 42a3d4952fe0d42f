import { afterAll, beforeEach, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../src/io/system/mod.ts";
import { TaskGroup } from "../../src/io/tasks.ts";
import { accessOptions } from "../../src/server/access.ts";
import { makeConfig } from "../../src/config/config.ts";
import { parseArguments, Settings } from "../../src/config/flags/mod.ts";
import { Authority, derOf } from "../harness/certificates.ts";
import { ISSUER, issueToken, keySetOf, newIssuerKey } from "../harness/issuer.ts";
import { RecordingLog } from "../harness/recording_log.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-access-"));
afterAll(() => rmSync(directory, { recursive: true }));

const tasks = new TaskGroup(systemClock);
afterAll(() => tasks.stop());

let log: RecordingLog;
beforeEach(() => {
  log = new RecordingLog();
});

function options(...args: string[]) {
  const settings = new Settings();
  parseArguments(args, settings);
  return accessOptions(makeConfig(settings), tasks, log);
}

function file(name: string, text: string): string {
  const path = join(directory, name);
  writeFileSync(path, text);
  return path;
}

test("the user that a certificate names is its common name, or its one URI or DNS name", async () => {
  const authority = await Authority.create("ca");
  const uris = ["spiffe://example.org/billing"];
  const one = derOf(await authority.issue("ann", { names: ["billing.example.org", "10.0.0.1"], uris }));
  const two = derOf(await authority.issue("root", { names: ["a.example.org", "root"], uris: [...uris, "root"] }));
  const none = derOf(await authority.issue("root"));
  const usersBy = (...flags: string[]) => {
    const { certificateUser } = options("--client-cert-auth", ...flags);
    return [one, two, none].map((certificate) => certificateUser!(certificate));
  };
  expect(usersBy()).toEqual(["ann", "root", "root"]);
  expect(usersBy("--auth-cert-username=uri")).toEqual([uris[0], undefined, undefined]);
  expect(usersBy("--auth-cert-username=dns")).toEqual(["billing.example.org", undefined, undefined]);
  expect(options("--auth-cert-username=uri").certificateUser).toBeUndefined();
});

test("a changed key of --auth-token that cannot be loaded is a condition", () => {
  const path = file("jwt.key", "a shared secret of at least 32 bytes");
  const { keyConditions } = options(`--auth-token=jwt,sign-method=HS256,priv-key=${path}`);
  expect(keyConditions()).toEqual([]);
  rmSync(path);
  expect(keyConditions()).toMatchObject([{ code: "KEY_FILE_FAILING", facts: { files: [path] } }]);
});

describe("an identity provider", () => {
  const key = newIssuerKey("k");
  const issuer = `--auth-oidc-issuer=${ISSUER}`;
  const audience = "--auth-oidc-audience=keelson";

  test("may have its keys in a file", async () => {
    const jwks = `--auth-oidc-jwks=${file("keys.json", keySetOf(key))}`;
    const person = async (...flags: string[]) => {
      const { providerTokens } = options(issuer, audience, jwks, ...flags);
      return (await providerTokens!.verify(await issueToken(key, { sub: "s", mail: "m", teams: "t" })))?.usernames;
    };
    expect(await person()).toEqual(["oidc:s"]);
    expect(await person("--auth-oidc-username-claim=mail", "--auth-oidc-username-prefix=-")).toEqual(["m"]);
    expect(await person("--auth-oidc-groups-claim=teams")).toEqual(["oidc:s", "oidc-group:t"]);
    expect(await person("--auth-oidc-groups-claim=teams", "--auth-oidc-groups-prefix=team-")).toEqual([
      "oidc:s",
      "team-t",
    ]);
    expect(options().providerTokens).toBeUndefined();
  });

  test.each([
    [["--auth-oidc-groups-claim=g", "--auth-oidc-groups-prefix=oidc:"], ["prefixOfUsers"]],
    [["--auth-oidc-groups-claim=g", "--auth-oidc-groups-prefix=oidc"], ["prefixOfUsers"]],
    [["--auth-oidc-groups-claim=g", "--auth-oidc-groups-prefix=oidc:group:"], []],
    [["--auth-oidc-groups-prefix=oidc:"], []],
    [["--auth-oidc-issuer=https://x/.well-known/openid-configuration"], ["discoveryUrl"]],
  ])("with %p is reported as %p", (flags, slips) => {
    const settings = new Settings();
    parseArguments([...flags[0].includes("issuer") ? [] : [issuer], audience, ...flags], settings);
    expect(makeConfig(settings).doubts.map(({ slip }): string => slip)).toEqual(slips);
  });

  test("is refused by name where the flags are not enough, or would let in others", () => {
    const refusal = (...flags: string[]) => {
      try {
        options(...flags);
        return "accepted";
      } catch (error) {
        return (error as Error).message;
      }
    };
    expect(refusal(audience)).toBe("--auth-oidc-audience needs --auth-oidc-issuer");
    expect(refusal(issuer)).toStartWith("--auth-oidc-issuer needs --auth-oidc-audience");
    expect(refusal("--auth-oidc-issuer=http://x", audience)).toContain("give an https:// URL");
    expect(refusal(issuer, audience, "--auth-oidc-jwks=http://x/keys")).toContain("give an https:// URL or a file");
    expect(refusal(issuer, audience, "--auth-oidc-username-claim=")).toContain("must not be empty");
    expect(refusal(issuer, audience, "--auth-oidc-groups-claim=g", "--auth-oidc-groups-prefix=-"))
      .toContain("must not be empty");
    expect(refusal(issuer, audience, `--auth-oidc-jwks=${directory}/none`)).toMatch(/^--auth-oidc-jwks: ENOENT/);
    expect(refusal(issuer, audience, `--auth-oidc-jwks=${file("bad.json", "{}")}`)).toContain("not a JSON Web Key Set");
    expect(refusal(issuer, audience, `--auth-oidc-ca-file=${file("bad.pem", "")}`)).toContain("no CA certificate");
  });
});

test("the OIDC CA file expires with its last CA", async () => {
  const root = await Authority.create("root");
  const file = join(directory, "oidc-ca.crt");
  const unused = await root.subordinate("unused", { validUntil: new Date(Date.now() - 1000) });
  writeFileSync(file, unused.certificate + root.certificate);
  const flags = [
    "--auth-oidc-issuer=https://127.0.0.1:1",
    "--auth-oidc-audience=keelson",
    `--auth-oidc-ca-file=${file}`,
  ];
  const [expiry] = options(...flags).keyExpiries();
  expect(expiry.file).toBe(file);
  expect(expiry.notAfterMs).toBeGreaterThan(Date.now());
});
