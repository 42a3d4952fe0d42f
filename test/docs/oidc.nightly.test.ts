/** The examples of docs/oidc.md, each with the claims that its provider puts into a token. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../harness/free_ports.ts";
import { issueToken, keySetOf, newIssuerKey } from "../harness/issuer.ts";
import { builtExecutable } from "../runner/executable.ts";
import { INVOICES, OIDC_EXAMPLES, OIDC_PAGE, OidcExample } from "./oidc_page.ts";
import { blocksOf, sectionOf } from "./page.ts";

const KEY = newIssuerKey("key");
const COMMAND = [builtExecutable()];
const TOKEN_LIFETIME_SECONDS = 3600;

const FIRST = "--auth-oidc-username-claim=email";
const ANN = {
  iss: "https://login.example.org",
  email: "ann@example.org",
  email_verified: true,
  groups: ["accounting"],
};
const POD = {
  "iss": "https://kubernetes.default.svc.cluster.local",
  "aud": ["keelson"],
  "sub": "system:serviceaccount:shop:billing",
  "kubernetes.io": { namespace: "shop", serviceaccount: { name: "billing" } },
};
const OTHER_POD = { "sub": "system:serviceaccount:blog:billing", "kubernetes.io": { namespace: "blog" } };

/** Each row has a text that selects the example, the claims of its user, and how a stranger's claims differ. */
const EXAMPLES: [string, Record<string, unknown>, Record<string, unknown>][] = [
  [FIRST, ANN, { groups: ["sales"] }],
  ["realms/main", {
    iss: "https://login.example.org/realms/main",
    aud: ["keelson", "account"],
    sub: "0d2c5e0e",
    realm_access: { roles: ["offline_access", "accounting"] },
  }, { realm_access: { roles: ["offline_access"] } }],
  ["microsoftonline", {
    iss: "https://login.microsoftonline.com/TENANT_ID/v2.0",
    aud: "CLIENT_ID",
    sub: "pairwise",
    oid: "OBJECT_ID",
    roles: ["accounting"],
  }, { roles: undefined }],
  ["oidc.eks", { ...POD, iss: "https://oidc.eks.REGION.amazonaws.com/id/CLUSTER_ID" }, OTHER_POD],
  ["issuer-discovery", POD, OTHER_POD],
  ["pods.json", POD, OTHER_POD],
];

function tokenOf(claims: Record<string, unknown>): Promise<string> {
  return issueToken(KEY, { ...claims, exp: Math.floor(Date.now() / 1000) + TOKEN_LIFETIME_SECONDS });
}

/** The keys come from a file, so the member calls no provider. The interop cases `identity_*` use real providers. */
async function withExample(text: string, check: (example: OidcExample) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "keelson-oidc-"));
  const [port] = await freePorts(1);
  writeFileSync(join(directory, "keys.json"), keySetOf(KEY));
  const flags = ["--auth-oidc-jwks=keys.json", "--bcrypt-cost=4"];
  const example = new OidcExample(text, { command: COMMAND, directory, port, flags, kubectl: "true" });
  try {
    await example.start();
    await check(example);
  } finally {
    await example.member.stop("SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  }
}

test("every example of the page is run", () => {
  expect(OIDC_EXAMPLES.filter((example) => !EXAMPLES.some(([text]) => example.includes(text)))).toEqual([]);
});

test.each(EXAMPLES)(
  "the example with %s admits its own user, and no stranger",
  (text, claims, stranger) =>
    withExample(text, async (example) => {
      expect(await example.read(await tokenOf(claims))).toBe(INVOICES);
      expect(await example.read(await tokenOf({ ...claims, ...stranger }))).toContain("permission denied");
    }),
);

test("the page's declaration blocks one person of a group", () =>
  withExample(FIRST, async (example) => {
    const ann = await tokenOf(ANN);
    expect(await example.read(ann)).toBe(INVOICES);
    await example.declare(blocksOf(sectionOf(OIDC_PAGE, "Block a person"), "yaml")[0]);
    expect(await example.read(ann)).toContain("permission denied");
    expect(await example.read(await tokenOf({ ...ANN, email: "bob@example.org" }))).toBe(INVOICES);
  }));

test("under the Keycloak recipe, that declaration blocks a person by the claim that the page names", () =>
  withExample("realms/main", async (example) => {
    const claims = { ...EXAMPLES[1][1], email: ANN.email };
    const ann = await tokenOf(claims);
    const section = sectionOf(OIDC_PAGE, "Block a person");
    const [, claim] = section.match(/Keycloak recipe uses `(\w+)`/)!;
    expect(await example.read(ann)).toBe(INVOICES);
    await example.declare(blocksOf(section, "yaml")[0].replace(ANN.email, claims[claim as keyof typeof claims]));
    expect(await example.read(ann)).toContain("permission denied");
  }));

test("a refused token is logged with the line that the page names", () =>
  withExample(FIRST, async (example) => {
    for (
      const [claims, line] of [
        [{ aud: "other" }, "rejected an OIDC token"],
        [{ groups: [] }, "OIDC token is valid, but no matching user exists"],
      ] as const
    ) {
      expect(OIDC_PAGE.replaceAll("\n", " ")).toContain(`\`${line}\``);
      await example.read(await tokenOf({ ...ANN, ...claims }));
      await example.member.logs(line);
    }
  }));
