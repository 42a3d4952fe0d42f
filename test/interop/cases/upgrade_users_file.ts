import assert from "node:assert/strict";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { Cluster, PATIENT, SETTLING } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import { RELEASE } from "../cluster/releases.ts";
import type { Case } from "../context.ts";

export const upgradeUsersFile: Case = {
  name: "upgrade_users_file",
  about: "beside an etcd member, the users file revokes only its own grants through an upgrade and the way back",
  needs: [RELEASE],
  async run(context) {
    const path = join(context.directory, "users.yaml");
    const declare = (...keys: string[]) => {
      const roles = [{ name: "app", permissions: keys.map((key) => ({ access: "read", key })) }];
      const users = [{ name: "root", "password-file": "password" }];
      writeFileSync(`${path}.new`, JSON.stringify({ roles, users }));
      renameSync(`${path}.new`, path);
    };
    writeFileSync(join(context.directory, "password"), "word");
    declare("kept", "revoked-by-hand", "first", "second", "third");
    const plan = { kind: "last-release", flags: [`--auth-users-file=${path}`] } as const;
    const cluster = await Cluster.start(context, [plan, plan, "etcd"], { flags: ["--bcrypt-cost=4"] });
    const [one, two, etcd] = cluster.members;
    const asRoot = async (...words: string[]) => {
      const { code, stdout, stderr } = await etcd.etcdctl(...words, "--user=root:word", ...PATIENT);
      assert.equal(code, 0, stderr);
      return stdout;
    };
    const settles = (...keys: string[]) =>
      until(
        async () => {
          const { perm } = JSON.parse(await asRoot("role", "get", "app", "-w", "json"));
          assert.deepEqual(perm.map(({ key }: { key: string }) => atob(key)), ["by-hand", ...keys].sort());
          return true;
        },
        `the role has ${keys}`,
        SETTLING,
      );
    const restartAs = async (kind: Member["kind"], member: Member) => {
      await member.stop();
      member.kind = kind;
      await cluster.restart(member);
    };
    await until(async () => (await asRoot("role", "get", "app")).includes("third"), "the first pass", SETTLING);
    await asRoot("role", "grant-permission", "app", "read", "by-hand");
    await asRoot("role", "revoke-permission", "app", "revoked-by-hand");

    // An edit in a mixed cluster.
    await restartAs("subject", one);
    declare("kept", "revoked-by-hand", "second", "third", "mixed");
    await settles("kept", "second", "third", "mixed");

    await restartAs("subject", two);
    declare("kept", "revoked-by-hand", "third", "mixed", "upgraded");
    await settles("kept", "third", "mixed", "upgraded");
    await until(
      async () => !(await asRoot("role", "get", "keelson:users-file")).includes("second"),
      "the record",
      SETTLING,
    );

    // The last release must revoke a grant that it has not made itself.
    for (const member of [one, two]) await restartAs("last-release", member);
    declare("kept", "revoked-by-hand", "third", "mixed", "returned");
    await settles("kept", "third", "mixed", "returned");

    // The cluster's record has missed that edit. Each member of the last release revokes the grant at its own time.
    const hasRevoked = ({ dataDirectory }: Member) =>
      !readFileSync(join(dataDirectory, "member/users-applied"), "utf8").includes(Buffer.from("upgraded").toHex());
    await until(() => [one, two].every(hasRevoked), "both members have applied the edit", SETTLING);
    await asRoot("role", "grant-permission", "app", "read", "upgraded");
    for (const member of [one, two]) await restartAs("subject", member);
    declare("kept", "revoked-by-hand");
    await settles("kept", "upgraded");
    return "four edits: mixed, upgraded, back, and upgraded again";
  },
};
