import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import type { Case } from "../context.ts";
import { IdentityProvider } from "../identity_provider.ts";
import { programPath } from "../tools.ts";

/** A member accepts a rotated key a few seconds after its last fetch from the provider. */
const ROTATION_MS_MAX = 20_000;
const SPIFFE_ID = "spiffe://example.org/billing";
const DENIED = "permission denied";

export const identity: Case = {
  name: "identity",
  about: "people of a real identity provider, and certificates by their URI, as users of etcd's own client",
  async run(context) {
    const file = (name: string) => join(context.directory, name);
    const authority = await Authority.create("authority");
    const write = (name: string, { certificate, key }: Identity) => {
      writeFileSync(file(`${name}.crt`), certificate);
      writeFileSync(file(`${name}.key`), key);
    };
    writeFileSync(file("ca.crt"), authority.certificate);
    const serving = await authority.issue("server", { names: ["127.0.0.1"] });
    write("server", serving);
    write("billing", await authority.issue("root", { uris: [SPIFFE_ID] }));

    const issuer = `https://127.0.0.1:${context.takePort()}`;
    const provider = context.adopt(new IdentityProvider(issuer, serving, authority));
    await provider.start("first");
    const [cleartext, secure] = [context.takePort(), context.takePort()];
    const urls = `http://127.0.0.1:${cleartext},https://127.0.0.1:${secure}`;
    const flags = [
      ...["--listen-client-urls", urls, "--advertise-client-urls", urls],
      ...["--cert-file", file("server.crt"), "--key-file", file("server.key")],
      ...["--trusted-ca-file", file("ca.crt"), "--client-cert-auth", "--auth-cert-username", "uri"],
      ...["--auth-oidc-issuer", issuer, "--auth-oidc-audience", "keelson", "--auth-oidc-ca-file", file("ca.crt")],
      ...["--auth-oidc-groups-claim", "groups"],
    ];
    const environment = { ETCD_ROOT_PASSWORD: "root" };
    await context.startServer("subject", { clientPort: cleartext, flags, environment });
    const endpoint = ["--endpoints", `127.0.0.1:${cleartext}`];
    const root = [...endpoint, "--user=root:root"];
    for (const line of SETUP) await executeOrThrow(programPath("etcdctl"), [...root, ...line.split(" ")]);

    const expectAnswer = async (text: string, ...args: string[]) => {
      const { stdout, stderr } = await execute(programPath("etcdctl"), args);
      if (!(stdout + stderr).includes(text)) throw new Error(`${args.join(" ")}: no "${text}" in ${stdout}${stderr}`);
    };
    const old = await provider.tokenFor("ann");
    const ann = [...endpoint, "--auth-jwt-token", old];
    await expectAnswer("OK", ...ann, "put", "a", "1");
    await expectAnswer(DENIED, ...ann, "get", "b");

    // The provider changes its signing key, and stops soon afterwards.
    await provider.stop();
    await provider.start("second");
    const bob = [...endpoint, "--auth-jwt-token", await provider.tokenFor("bob")];
    const isServed = async () => (await execute(programPath("etcdctl"), [...bob, "get", "b"])).code === 0;
    await until(isServed, "the provider's new key is accepted", { timeoutMs: ROTATION_MS_MAX });
    await provider.stop();
    await expectAnswer("b\nb\n", ...bob, "get", "b");
    await expectAnswer(DENIED, ...bob, "put", "b", "1");
    await expectAnswer("invalid auth token", ...ann, "put", "a", "1");

    const certified = ["--cacert", file("ca.crt"), "--cert", file("billing.crt"), "--key", file("billing.key")];
    const billing = [...certified, "--endpoints", `127.0.0.1:${secure}`];
    await expectAnswer("b\nb\n", ...billing, "get", "b");
    await expectAnswer(DENIED, ...billing, "user", "list");
    // The gateway forwards the calls of other clients, so the certificate of its connection identifies no user.
    const { stdout } = await executeOrThrow("curl", [
      ...["--silent", ...certified, `https://127.0.0.1:${secure}/v3/kv/range`, "--data", '{"key":"Yg=="}'],
    ]);
    if (!stdout.includes("user name is empty")) throw new Error(`a certificate counts at the gateway: ${stdout}`);
    return "a token's user and group, a new key, a provider that is away, a certificate's URI";
  },
};

/** ann has a user of her own; bob is in a group that has one. */
const SETUP = [
  "role add writer",
  "role grant-permission writer readwrite a",
  "role add reader",
  "role grant-permission reader read b",
  "user add oidc:ann --no-password",
  "user grant-role oidc:ann writer",
  "user add oidc-group:staff --no-password",
  "user grant-role oidc-group:staff reader",
  `user add ${SPIFFE_ID} --no-password`,
  `user grant-role ${SPIFFE_ID} reader`,
  "put b b",
];
