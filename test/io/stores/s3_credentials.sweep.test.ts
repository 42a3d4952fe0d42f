import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { CredentialCache } from "../../../src/io/stores/credential_cache.ts";
import type { S3Credentials } from "../../../src/io/stores/s3_credential_agents.ts";
import { Authority } from "../../harness/certificates.ts";
import { startHttpProxy } from "../../harness/http_proxy.ts";
import { CREDENTIALS, S3Server } from "./s3_server.ts";

const { AWS_ACCESS_KEY_ID: AccessKeyId, AWS_SECRET_ACCESS_KEY: SecretAccessKey } = CREDENTIALS;
const KEYS = `aws_access_key_id = ${AccessKeyId}\naws_secret_access_key = ${SecretAccessKey}`;
const ISSUED = { AccessKeyId, SecretAccessKey, Token: "session", Expiration: "2100-01-01T00:00:00Z" };
const ROLES = "/latest/meta-data/iam/security-credentials/";
const ROLE = "arn:aws:iam::123456789012:role/backup";

/** Stands in for STS, SSO, a container's agent, and an instance metadata service that requires IMDSv2. */
async function issueCredentials(request: Request): Promise<Response> {
  const { pathname } = new URL(request.url);
  const form = new URLSearchParams(await request.text());
  if (pathname === "/latest/api/token" && request.method === "PUT") return new Response("imds");
  if (pathname.startsWith(ROLES) && request.headers.get("x-aws-ec2-metadata-token") === "imds") {
    return pathname === ROLES ? new Response("backup") : Response.json(ISSUED);
  }
  const authorization = request.headers.get("authorization");
  if (pathname === "/container" && authorization === "token") return Response.json(ISSUED);
  if (pathname === "/federation/credentials" && request.headers.get("x-amz-sso_bearer_token") === "token") {
    const keys = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey };
    return Response.json({ roleCredentials: { ...keys, sessionToken: "session", expiration: 4e12 } });
  }
  const isKnown = form.get("WebIdentityToken") === "token" || /=(?:source|reader)\//.test(authorization ?? "");
  if (form.get("RoleArn") === ROLE && isKnown) {
    const { Token: SessionToken, ...rest } = ISSUED;
    const fields = Object.entries({ ...rest, SessionToken }).map(([name, text]) => `<${name}>${text}</${name}>`);
    const action = form.get("Action");
    const result = `<${action}Result><Credentials>${fields.join("")}</Credentials></${action}Result>`;
    return new Response(`<${action}Response>${result}</${action}Response>`);
  }
  return new Response("<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", { status: 403 });
}

interface Scenario {
  /** In both, $STORE, $ISSUER and $HOME are substituted. */
  readonly variables?: Record<string, string>;
  /** The paths are relative to ~/.aws. */
  readonly files?: Record<string, string>;
}

const WEB_IDENTITY = { AWS_WEB_IDENTITY_TOKEN_FILE: "$HOME/.aws/token", AWS_ROLE_ARN: ROLE };
const INSTANCE = { AWS_EC2_METADATA_DISABLED: "false" };
const CONTAINER = {
  AWS_CONTAINER_CREDENTIALS_FULL_URI: "$ISSUER/container",
  AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: "$HOME/.aws/token",
};
const START_URL = "https://sso.test/start";
const role = (settings: string): string => `[default]\nrole_arn = ${ROLE}\n${settings}`;

/** Every source that makes a request. */
const SOURCES: Record<string, Scenario> = {
  "a web identity token": { variables: WEB_IDENTITY, files: { token: "token" } },
  "the container's endpoint": { variables: CONTAINER, files: { token: "token\n" } },
  "the instance role": { variables: INSTANCE },
  "a role of a profile's keys": {
    files: {
      credentials: "[base]\naws_access_key_id = source\naws_secret_access_key = x",
      config: role("source_profile = base"),
    },
  },
  "a role of a profile's token": {
    files: { token: "token", config: role("web_identity_token_file = $HOME/.aws/token") },
  },
  "a role of the container": {
    variables: CONTAINER,
    files: { token: "token", config: role("credential_source = EcsContainer") },
  },
  "a role of the instance": { variables: INSTANCE, files: { config: role("credential_source = Ec2InstanceMetadata") } },
  "SSO": {
    files: {
      config: `[default]\nsso_start_url = ${START_URL}\nsso_region = eu-west-1\nsso_account_id = 1\nsso_role_name = r`,
      [`sso/cache/${createHash("sha1").update(START_URL).digest("hex")}.json`]: JSON.stringify({
        accessToken: "token",
        expiresAt: ISSUED.Expiration,
      }),
    },
  },
};

const LIST_BUCKET = join(import.meta.dir, "list_bucket.ts");
const LISTED = "listed";
const everySource = (result: string) => Object.fromEntries(Object.keys(SOURCES).map((name) => [name, result]));

/** What listing a bucket gives in each scenario. */
async function listWith(
  scenarios: Record<string, Scenario>,
  issuerOf: (index: number) => string,
  common: Record<string, string> = {},
  caBundle = "",
): Promise<Record<string, string>> {
  using store = await S3Server.start();
  store.contents.set(`${LISTED}/a`, new Uint8Array());
  const root = mkdtempSync(join(tmpdir(), "keelson-credentials-"));
  try {
    writeFileSync(join(root, "ca.crt"), caBundle);
    const environments = Object.values(scenarios).map(({ variables, files = {} }, index) => {
      const home = join(root, String(index));
      const substitute = (text: string) =>
        text.replace("$STORE", store.url).replace("$ISSUER", issuerOf(index)).replace("$HOME", home);
      for (const [name, text] of Object.entries(files)) {
        mkdirSync(dirname(join(home, ".aws", name)), { recursive: true });
        writeFileSync(join(home, ".aws", name), substitute(text));
      }
      const all = {
        HOME: home,
        AWS_ENDPOINT_URL: "$STORE",
        AWS_EC2_METADATA_DISABLED: "true",
        AWS_CA_BUNDLE: caBundle && join(root, "ca.crt"),
        ...common,
        ...variables,
        // No scenario may reach a real service.
        AWS_ENDPOINT_URL_STS: "$ISSUER",
        AWS_ENDPOINT_URL_SSO: "$ISSUER",
        AWS_ENDPOINT_URL_SSO_OIDC: "$ISSUER",
        AWS_EC2_METADATA_SERVICE_ENDPOINT: "$ISSUER",
      };
      return Object.fromEntries(Object.entries(all).map(([name, text]) => [name, substitute(text)]));
    });
    const command = [process.execPath, LIST_BUCKET, JSON.stringify(environments)];
    const child = Bun.spawn(command, { env: {}, stderr: "pipe" });
    expect(await new Response(child.stderr).text()).toBe("");
    const results: string[] = await new Response(child.stdout).json();
    return Object.fromEntries(Object.keys(scenarios).map((name, index) => [name, results[index]]));
  } finally {
    rmSync(root, { recursive: true });
  }
}

test("every source outlasts throttling and failures, and never uses a proxy for plain HTTP", async () => {
  using proxy = await startHttpProxy();
  const throttled = "<ErrorResponse><Error><Code>Throttling</Code></Error></ErrorResponse>";
  const counts = new Map<string, number>();
  // More failures than a server gets attempts if it has never responded.
  const statuses = [429, 503, 500, 429, 502];
  const fetch = (request: Request) => {
    const count = counts.get(request.url) ?? 0;
    counts.set(request.url, count + 1);
    if (count === 0 && request.method === "POST") return new Response(throttled, { status: 400 });
    const isFirstRequest = !request.url.includes(ROLES);
    return isFirstRequest && count < statuses.length
      ? new Response("", { status: statuses[count] })
      : issueCredentials(request);
  };
  const issuers = Object.keys(SOURCES).map(() => Bun.serve({ hostname: "127.0.0.1", port: 0, fetch }));
  try {
    // This address leads to loopback too, but is not exempt from the proxy.
    const results = await listWith(SOURCES, (index) => `http://0.0.0.0:${issuers[index].port}`, {
      HTTP_PROXY: proxy.url,
    });
    expect(results).toEqual(everySource(LISTED));
    expect(proxy.heads).toEqual([]);
  } finally {
    for (const issuer of issuers) void issuer.stop(true);
  }
});

test("every source reaches an https endpoint through the proxy, and verifies it with AWS_CA_BUNDLE", async () => {
  const ca = await Authority.create("private");
  const { certificate: cert, key } = await ca.issue("", { names: ["issuer.test"] });
  using issuer = Bun.serve({ hostname: "127.0.0.1", port: 0, tls: { cert, key }, fetch: issueCredentials });
  using proxy = await startHttpProxy();
  // Only the proxy knows this name.
  const list = (bundle: string) =>
    listWith(SOURCES, () => `https://issuer.test:${issuer.port}`, { HTTPS_PROXY: proxy.url }, bundle);
  expect(await list(ca.certificate)).toEqual(everySource(LISTED));
  expect(await list((await Authority.create("other")).certificate))
    .toEqual(everySource(expect.stringContaining("cannot verify the certificate of issuer.test")));
});

test("NODE_EXTRA_CA_CERTS adds CAs for a store, unless AWS_CA_BUNDLE is set", async () => {
  const [ca, other] = [await Authority.create("extra"), await Authority.create("other")];
  using store = await S3Server.start(await ca.issue("", { names: ["127.0.0.1"] }));
  store.contents.set(`${LISTED}/a`, new Uint8Array());
  const HOME = mkdtempSync(join(tmpdir(), "keelson-extra-"));
  try {
    const [extra, bundle] = [join(HOME, "extra.crt"), join(HOME, "bundle.crt")];
    writeFileSync(extra, ca.certificate);
    writeFileSync(bundle, other.certificate);
    const env = { ...CREDENTIALS, HOME, AWS_ENDPOINT_URL: store.url, NODE_EXTRA_CA_CERTS: extra };
    const command = [process.execPath, LIST_BUCKET, JSON.stringify([env, { ...env, AWS_CA_BUNDLE: bundle }])];
    expect(await new Response(Bun.spawn(command, { env }).stdout).json())
      .toEqual([LISTED, expect.stringContaining("cannot verify the certificate")]);
  } finally {
    rmSync(HOME, { recursive: true });
  }
});

test("a source that refuses, or is misconfigured, is an error at once, and no other is tried", async () => {
  using issuer = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: issueCredentials });
  const cases: Record<string, Scenario> = {
    [LISTED]: {
      variables: { AWS_ENDPOINT_URL: "", AWS_PROFILE: "" },
      files: { credentials: `[default]\n${KEYS}`, config: "[default]\nregion = eu-1\nendpoint_url = $STORE" },
    },
    "no credentials for S3: set AWS_ACCESS_KEY_ID": {},
    'from profile "typo"': { variables: { ...INSTANCE, AWS_PROFILE: "typo" } },
    "from the web identity token: AccessDenied": {
      variables: { ...INSTANCE, ...WEB_IDENTITY },
      files: { token: "wrong" },
    },
    "from the container's endpoint: status 403": {
      variables: { ...INSTANCE, ...CONTAINER },
      files: { token: "wrong" },
    },
    "source_profile forms a cycle": { files: { config: role("source_profile = default") } },
    'from profile "default": AWS_EC2_METADATA_DISABLED is set': {
      files: { config: role("credential_source = Ec2InstanceMetadata") },
    },
  };
  const results = await listWith(cases, () => issuer.url.origin);
  for (const [expected, result] of Object.entries(results)) {
    expect(result).toContain(expected);
    expect(result).not.toContain("attempts");
  }
});

test("keys in the environment and a web identity token come before a profile", async () => {
  using issuer = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: issueCredentials });
  const files = { token: "token", config: `[profile broken]\nrole_arn = ${ROLE}\nsource_profile = broken` };
  const cases: Record<string, Scenario> = {
    keys: { variables: CREDENTIALS, files },
    token: { variables: WEB_IDENTITY, files },
    profile: { files },
  };
  expect(await listWith(cases, () => issuer.url.origin, { AWS_PROFILE: "broken" }))
    .toEqual({ keys: LISTED, token: LISTED, profile: expect.stringContaining("source_profile forms a cycle") });
});

test("a renewal that fails keeps the old credentials until they expire", async () => {
  let [nowMs, loadCount] = [0, 0];
  let next: S3Credentials | undefined = { accessKeyId: "old", secretAccessKey: "", expiration: new Date(3_600_000) };
  const load = () => (loadCount++, next === undefined ? Promise.reject(new Error("away")) : Promise.resolve(next));
  const cache = new CredentialCache(load, () => nowMs);
  const keyAt = async (seconds: number) => (nowMs = seconds * 1000, [(await cache.get()).accessKeyId, loadCount]);
  expect(await Promise.all([keyAt(0), keyAt(0)])).toEqual([["old", 1], ["old", 1]]);
  next = undefined;
  expect(await keyAt(3000)).toEqual(["old", 1]);
  expect(await keyAt(3400)).toEqual(["old", 2]);
  expect(await keyAt(3401)).toEqual(["old", 2]);
  expect(await keyAt(3599)).toEqual(["old", 3]);
  await expect(keyAt(3600)).rejects.toThrow("away");
  next = { accessKeyId: "new", secretAccessKey: "" };
  expect(await keyAt(3601)).toEqual(["new", 5]);
  cache.invalidate();
  expect(await keyAt(3602)).toEqual(["new", 6]);
});
