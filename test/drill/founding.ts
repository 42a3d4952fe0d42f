/** The start of a life: members, users, namespaces and data. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { SECRET_FILE } from "../robustness/pods/deployment.ts";
import { heal } from "./invariants/healing.ts";
import type { Life } from "./life.ts";
import { describeSetup } from "./setup.ts";
import { TENANTS } from "./workload.ts";

/** A tenant without clients of its own, for an event. */
export const GREEDY_TENANT = "greedy";
const USERS = [...TENANTS, GREEDY_TENANT];
const EXISTS = /already exists/;

export async function found(life: Life): Promise<void> {
  const { site, story, operator, setup } = life;
  const { features, size } = setup;
  story.comment(describeSetup(setup));
  site.setSize(size);
  for (let index = 0; index < size; index++) site.members.push(await site.machine(index));
  for (const machine of site.members) {
    if (features.has("last release")) await machine.refit({ program: "keelson-last-release" });
    if (!site.isSelfManaging) machine.clusterFlags = [site.initialClusterOf(site.members)];
  }
  if (features.has("users")) declareUsers(life);
  if (features.has("secret")) await issueCertificates(life);
  for (const machine of site.members) await machine.start();
  await heal(life);
  if (features.has("namespaces")) {
    // Each tenant's data fits its namespace with a margin.
    const limit = `--bytes=${Math.ceil(setup.liveSize / TENANTS.length * 1.05)}`;
    for (const name of USERS) await operator.insist(["namespace", "create", name, `--prefix=/${name}/`, limit], EXISTS);
  }
  const keyCount = await life.workload.order("start", {});
  story.comment(
    `${TENANTS.length} tenants have ${keyCount} keys of ${setup.valueSizeMin} to ${setup.valueSizeMax} bytes. ` +
      `They rewrite them, and compact after at most ${setup.historySize} bytes.`,
  );
}

/** Each user's password is its name. */
function declareUsers({ site, operator, setup }: Life): void {
  const { config } = site.deployment;
  const roles = USERS.map((name) => ({ name, permissions: [{ access: "readwrite", prefix: `/${name}/` }] }));
  const users = ["root", ...USERS].map((name) => ({ name, "password-file": `${name}.password`, roles: [name] }));
  for (const { name } of users) writeFileSync(join(config, `${name}.password`), name, { mode: 0o600 });
  writeFileSync(join(config, "users.yaml"), JSON.stringify({ roles, users }));
  operator.needsLogin = !setup.features.has("secret");
}

export async function issueCertificates({ operator }: Life): Promise<void> {
  for (const name of ["root", ...USERS]) {
    const args = ["cert", "issue", name, `--secret-file=${SECRET_FILE}`, "--out=/config", "--force"];
    await operator.insist(args, undefined, { isQuiet: true });
  }
}
