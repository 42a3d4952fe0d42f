import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf, sectionOf } from "../../docs/page.ts";
import { Authority } from "../../harness/certificates.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import type { Case } from "../context.ts";
import { commandOf, memberFlags, Program } from "../forms.ts";
import { PROJECT_DIRECTORY } from "../tools.ts";

export const crlRecipe: Case = {
  name: "crl_recipe",
  about: "with the manual's CRL, etcd and the subject refuse the revoked certificate, and only that",
  async run(context) {
    const { directory } = context;
    const file = (name: string): string => join(directory, "certs", name);
    mkdirSync(file(""));
    const authority = await Authority.create("own");
    writeFileSync(file("ca.crt"), authority.certificate);
    for (const name of ["server", "billing", "other"]) {
      const { certificate, key } = await authority.issue(name, { names: ["127.0.0.1"] });
      writeFileSync(file(`${name}.crt`), certificate);
      writeFileSync(file(`${name}.key`), key);
    }
    const page = readFileSync(join(PROJECT_DIRECTORY, "docs/reference/certificates.md"), "utf8");
    const [recipe] = blocksOf(sectionOf(page, "A CRL for certificates from the secret"), "bash");
    await executeOrThrow("bash", ["-ec", `cd "$0"\n${recipe}`, directory]);

    for (const kind of ["etcd", "subject"] as const) {
      const { flags, client } = memberFlags(context, { clientScheme: "https" });
      const member = new Program(context, [
        ...commandOf(context, kind),
        ...flags,
        ...["--cert-file", file("server.crt"), "--key-file", file("server.key"), "--trusted-ca-file", file("ca.crt")],
        ...["--client-crl-file", join(directory, "crl.der")],
      ]);
      assert.ok(await member.serves(), `${kind} starts`);
      const isServed = async (name: string): Promise<boolean> => {
        const identity = ["--cacert", file("ca.crt"), "--cert", file(`${name}.crt`), "--key", file(`${name}.key`)];
        return (await execute("curl", ["-sf", ...identity, `${client}/version`])).code === 0;
      };
      assert.deepEqual([kind, await isServed("other"), await isServed("billing")], [kind, true, false]);
      await member.stop();
    }
    return "both programs";
  },
};
