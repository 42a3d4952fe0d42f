/** A member as hosted control planes use it: mTLS, RBAC, and for each tenant a user, a role and a certificate. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Authority } from "../../harness/certificates.ts";
import type { Context } from "../context.ts";
import type { IdentityFiles } from "../kubernetes/api_server.ts";
import { Commands } from "./commands.ts";

export interface Tenant {
  readonly files: IdentityFiles;
  readonly commands: Commands;
}

export interface Datastore {
  readonly url: string;
  readonly root: Commands;
  /** The calls with which Kamaji sets up a tenant, whose keys are below `/<schema>/`. */
  addTenant(schema: string): Promise<Tenant>;
}

export async function startDatastore(context: Context): Promise<Datastore> {
  const file = (name: string) => join(context.directory, name);
  const ca = await Authority.create("ca");
  writeFileSync(file("ca.crt"), ca.certificate);
  const issue = async (name: string): Promise<IdentityFiles> => {
    const { certificate, key } = await ca.issue(name, { names: ["127.0.0.1"] });
    const files = { authority: file("ca.crt"), certificate: file(`${name}.crt`), key: file(`${name}.key`) };
    writeFileSync(files.certificate, certificate);
    writeFileSync(files.key, key);
    return files;
  };
  const [cleartext, secure] = [context.takePort(), context.takePort()];
  const url = `https://127.0.0.1:${secure}`;
  const urls = `http://127.0.0.1:${cleartext},${url}`;
  const member = await issue("member");
  await context.start("subject", [
    ...["--listen-client-urls", urls, "--advertise-client-urls", url],
    ...["--cert-file", member.certificate, "--key-file", member.key],
    ...["--trusted-ca-file", member.authority, "--client-cert-auth"],
  ], cleartext);
  const identify = async (user: string): Promise<Tenant> => {
    const files = await issue(user);
    const flags = ["--endpoints", url, "--cacert", files.authority, "--cert", files.certificate, "--key", files.key];
    return { files, commands: new Commands(context, flags) };
  };
  const { commands: root } = await identify("root");
  await root.etcdctl("user", "add", "root", "--no-password");
  await root.etcdctl("auth", "enable");
  return {
    url,
    root,
    async addTenant(schema) {
      await root.etcdctl("user", "add", schema, "--no-password");
      await root.etcdctl("role", "add", schema);
      await root.etcdctl("role", "grant-permission", schema, "readwrite", `/${schema}/`, "--prefix");
      await root.etcdctl("user", "grant-role", schema, schema);
      return await identify(schema);
    },
  };
}
