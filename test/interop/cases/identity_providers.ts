/** The recipes of docs/oidc.md against real providers. Only the issuer's URL and its CA differ from the page. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { decodeJwt } from "jose";
import { type ExampleOptions, INVOICES, OIDC_PAGE, OidcExample } from "../../docs/oidc_page.ts";
import { blocksOf } from "../../docs/page.ts";
import { Authority } from "../../harness/certificates.ts";
import type { Case, Context } from "../context.ts";
import { KUBECTL } from "../deploy/control_plane.ts";
import { ApiServer, type IdentityFiles } from "../kubernetes/api_server.ts";
import { API_SERVER } from "../kubernetes/install.ts";
import { KEYCLOAK } from "../oidc/install.ts";
import { Keycloak, type LoginClient, PASSWORD } from "../oidc/keycloak.ts";

const REFUSED = /invalid auth token/;
/** Another application of the realm, with Keycloak's default scopes and mappers. */
const WIKI = { clientId: "wiki", publicClient: true, redirectUris: ["http://localhost:8001/callback"] };

export const identityKeycloak: Case = {
  name: "identity_keycloak",
  about: "the manual's Keycloak recipe admits a person who signs in, and refuses her token for another application",
  needs: [KEYCLOAK],
  async run(context) {
    const keycloak = await Keycloak.start(context, await writeCertificates(context));
    const client: LoginClient = JSON.parse(blocksOf(OIDC_PAGE, "json")[0]);
    await keycloak.administer("", { realm: "main", enabled: true });
    for (const each of [client, WIKI]) await keycloak.administer("/main/clients", each);
    await keycloak.administer("/main/roles", { name: "accounting" });
    await addPerson(keycloak, "ann", client.clientId);
    const own = await keycloak.signIn("main", client, "ann");
    const foreign = await keycloak.signIn("main", WIKI, "ann");

    const flags = [`--auth-oidc-issuer=${keycloak.url}/realms/main`, "--auth-oidc-ca-file=ca.crt"];
    const byRealmRole = await startExample(context, "realms/main", { flags });
    const byClientRole = await startExample(context, "realms/main", {
      flags: [...flags, `--auth-oidc-groups-claim=${/`(resource_access\.[^`]+)`/.exec(OIDC_PAGE)![1]}`],
    });
    for (const example of [byRealmRole, byClientRole]) {
      assert.equal(await example.read(own), INVOICES);
      assert.match(await example.read(foreign), REFUSED);
      await example.member.logs(String.raw`\"aud\" claim`);
    }

    // The page warns of a client whose ID is the audience. This shows that the warning is still needed.
    await keycloak.administer("/main/clients", { clientId: "keelson" });
    await addPerson(keycloak, "bob", "keelson");
    const leaked = await keycloak.signIn("main", WIKI, "bob");
    assert.equal(await byRealmRole.read(leaked), INVOICES);
    return `another application's audience is ${decodeJwt(foreign).aud}; against the warning, ${decodeJwt(leaked).aud}`;
  },
};

export const identityKubernetes: Case = {
  name: "identity_kubernetes",
  about: "the manual's Kubernetes recipes load kube-apiserver's keys, and admit a real service-account token",
  needs: [API_SERVER, KUBECTL],
  async run(context) {
    const files = await writeCertificates(context);
    const storage = await context.start("subject");
    const { url } = await ApiServer.start(context, storage.url, files, ["--authorization-mode=RBAC"]);
    const kubectl = `${KUBECTL.path} --kubeconfig=/dev/null --cache-dir=kubectl --server=${url} ` +
      `--certificate-authority=${files.authority} --client-certificate=${files.certificate} --client-key=${files.key}`;
    const options = { flags: [`--auth-oidc-issuer=${url}`], kubectl };
    // The copy comes first, because it must work while the keys are not public.
    const byCopy = await startExample(context, "pods.json", options);
    const byDiscovery = await startExample(context, "issuer-discovery", options);

    for (const namespace of ["shop", "blog"]) {
      await byCopy.run(`kubectl create namespace ${namespace}; kubectl create serviceaccount billing -n ${namespace}`);
    }
    const tokenOf = async (flags: string) => (await byCopy.run(`kubectl create token billing ${flags}`)).trim();
    const own = await tokenOf("-n shop --audience=keelson");
    const otherAudience = await tokenOf("-n shop");
    const otherNamespace = await tokenOf("-n blog --audience=keelson");
    // The API server's authorizer learns of the new binding a moment after kubectl has returned.
    await byDiscovery.member.logs("loaded the OIDC signing keys", { timeoutMs: 60_000 });
    for (const example of [byCopy, byDiscovery]) {
      assert.equal(await example.read(own), INVOICES);
      assert.match(await example.read(otherAudience), REFUSED);
      assert.match(await example.read(otherNamespace), /permission denied/);
    }
    return "keys by discovery and from a copy; another audience and another namespace are refused";
  },
};

/** The certificate serves on loopback, and as a client it administers Kubernetes. */
async function writeCertificates({ directory }: Context): Promise<IdentityFiles> {
  const file = (name: string) => join(directory, name);
  const files = { authority: file("ca.crt"), certificate: file("provider.crt"), key: file("provider.key") };
  const authority = await Authority.create("authority");
  const { certificate, key } = await authority.issue("provider", {
    names: ["127.0.0.1"],
    organization: "system:masters",
  });
  writeFileSync(files.authority, authority.certificate);
  writeFileSync(files.certificate, certificate);
  writeFileSync(files.key, key);
  return files;
}

async function startExample(
  context: Context,
  text: string,
  options: Pick<ExampleOptions, "flags" | "kubectl">,
): Promise<OidcExample> {
  const { subject: command, directory } = context;
  const example = new OidcExample(text, { ...options, command, directory, port: context.takePort() });
  context.adopt(example.member);
  await example.start();
  return example;
}

/** Adds the role `accounting` to a client, and a person who has both that role and the realm role of the same name. */
function addPerson(keycloak: Keycloak, username: string, clientId: string): Promise<void> {
  return keycloak.administer("/main/partialImport", {
    roles: { client: { [clientId]: [{ name: "accounting" }] } },
    users: [{
      ...{ username, enabled: true, firstName: username, lastName: "Example", email: `${username}@example.org` },
      credentials: [{ type: "password", value: PASSWORD }],
      realmRoles: ["default-roles-main", "accounting"],
      clientRoles: { [clientId]: ["accounting"] },
    }],
  });
}
