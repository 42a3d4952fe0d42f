import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Authority } from "../../harness/certificates.ts";
import { startHttpProxy } from "../../harness/http_proxy.ts";
import { CLIENT, issueToken, PROOF, subjectOf, TENANT } from "./azure_issuer.ts";
import { AzureServer } from "./azure_server.ts";

const HOME = mkdtempSync(join(tmpdir(), "keelson-azure-"));
afterAll(() => rmSync(HOME, { recursive: true }));
const ca = await Authority.create("private");
const identity = await ca.issue("", { names: ["127.0.0.1", "login.test"] });
writeFileSync(join(HOME, "ca.crt"), ca.certificate);
writeFileSync(join(HOME, "token"), `${PROOF}\n`);

const APPLICATION = { AZURE_TENANT_ID: TENANT, AZURE_CLIENT_ID: CLIENT };
const WORKLOAD = { ...APPLICATION, AZURE_FEDERATED_TOKEN_FILE: join(HOME, "token") };

/** Lists a container in a new process. The issuer's first responses for a token have `statuses`. */
async function listWith(variables: Record<string, string>, statuses: number[] = [], rejectedCount = 0) {
  const subjects: string[] = [];
  using store = new AzureServer(identity);
  store.contents.set("listed/a", new Uint8Array());
  store.acceptsToken = (token) => subjects.push(subjectOf(token)) > rejectedCount;
  let requestCount = 0;
  const fetch = (request: Request) => {
    const status = request.url.includes("/token") ? statuses[requestCount++] : undefined;
    return status === undefined ? issueToken(request) : new Response("", { status });
  };
  const tls = { cert: identity.certificate, key: identity.key };
  using login = Bun.serve({ hostname: "127.0.0.1", port: 0, tls, fetch });
  using metadata = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
  using proxy = await startHttpProxy();
  const env = {
    AZURE_STORAGE_SERVICE_ENDPOINT: store.url,
    AZURE_CA_BUNDLE: join(HOME, "ca.crt"),
    // Without a scheme, on which Microsoft's libraries throw if they read it.
    HTTPS_PROXY: new URL(proxy.url).host,
    HTTP_PROXY: new URL(proxy.url).host,
    ...variables,
    // No test may reach a real service. Only the proxy knows the first; the second is loopback, but not exempt from the proxy.
    AZURE_AUTHORITY_HOST: `https://login.test:${login.port}/`,
    AZURE_POD_IDENTITY_AUTHORITY_HOST: `http://0.0.0.0:${metadata.port}`,
  };
  if (statuses[0] === 0) await metadata.stop(true);
  const child = Bun.spawn([process.execPath, join(import.meta.dir, "list_container.ts")], { env, stderr: "pipe" });
  expect(await new Response(child.stderr).text()).toBe("");
  const result = (await new Response(child.stdout).text()).trim();
  const proxied = [...new Set(proxy.heads.map((head) => head.split(":")[0]))];
  return { result, subjects, proxied, requestCount };
}

test.each([
  ["assertion", WORKLOAD, ["CONNECT login.test"]],
  ["secret", { ...WORKLOAD, AZURE_CLIENT_SECRET: PROOF }, ["CONNECT login.test"]],
  ["managed by the system", { AZURE_CLIENT_ID: "", AZURE_CLIENT_SECRET: "" }, []],
  [`managed ${CLIENT}`, APPLICATION, []],
])("the token of %j outlasts throttling, and only https uses the proxy", async (subject, variables, proxied) => {
  // More failures than a server gets attempts if it has never responded.
  const statuses = [429, 503, 500, 429, proxied.length === 0 ? 410 : 502];
  expect(await listWith(variables, statuses)).toEqual({
    result: "listed",
    subjects: [subject],
    proxied,
    requestCount: 6,
  });
});

test("a token that the store rejects is replaced once", async () => {
  expect(await listWith(WORKLOAD, [], 1)).toMatchObject({ result: "listed", requestCount: 2 });
  expect((await listWith(WORKLOAD, [], 2)).result).toMatch(/^refused: .* 401 InvalidAuthenticationInfo/);
});

test.each([
  [{ ...APPLICATION, AZURE_CLIENT_SECRET: "wrong" }, /from the client secret: .*AADSTS70021/],
  [{ ...WORKLOAD, AZURE_FEDERATED_TOKEN_FILE: join(HOME, "none") }, /from the workload identity: .*ENOENT/],
  [{ ...WORKLOAD, AZURE_TENANT_ID: "" }, /needs AZURE_TENANT_ID and AZURE_CLIENT_ID/],
  [{ ...WORKLOAD, AZURE_CA_BUNDLE: "" }, /cannot verify the certificate of login.test.*set AZURE_CA_BUNDLE/],
  [{ ...APPLICATION, AZURE_CLIENT_CERTIFICATE_PATH: "/file" }, /AZURE_CLIENT_CERTIFICATE_PATH is not supported/],
])("%j is an error at once, and no other source is tried", async (variables, text) => {
  const { result, subjects } = await listWith(variables);
  expect([result, subjects]).toEqual([expect.stringMatching(text), []]);
  expect(result).toStartWith("refused: ");
});

test.each([0, 400])("without a metadata service or an identity (%d), the error names the variables", async (status) => {
  expect((await listWith({}, [status])).result).toMatch(/^refused: .*set AZURE_STORAGE_CONNECTION_STRING/);
});
