import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { decodeJwt } from "jose";
import { jwtFlags } from "../../compatibility/fixtures.ts";
import { gateway } from "../../processes/gateway.ts";
import { Cluster } from "../cluster/cluster.ts";
import { RELEASE } from "../cluster/releases.ts";
import type { Case } from "../context.ts";

export const upgradeJwts: Case = {
  name: "upgrade_jwts",
  about: "members of the last release and of this version accept each other's JWTs",
  needs: [RELEASE],
  async run(context) {
    writeFileSync(join(context.directory, "key"), "0123456789abcdef".repeat(4));
    const flags = ["--bcrypt-cost=4", ...jwtFlags(context.directory)];
    const cluster = await Cluster.start(context, ["last-release", "subject"], { flags });
    await cluster.etcdctl("user", "add", "root:word");
    await cluster.etcdctl("user", "grant-role", "root", "root");
    await cluster.etcdctl("auth", "enable");
    for (const issuer of cluster.members) {
      const login = { name: "root", password: "word" };
      const { token } = await gateway<{ token: string }>(issuer.url, "auth/authenticate", login);
      assert.ok(decodeJwt(token).keelson, `the JWT of ${issuer} names its cluster`);
      for (const member of cluster.members) await gateway(member.url, "kv/put", { key: "YQ==" }, token);
    }
    return "both directions";
  },
};
