/** etcd's Go client stays at a member that is cut off, unless HAProxy closes its connection as protocols.md describes. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { delay } from "../../harness/until.ts";
import { programPath } from "../../interop/tools.ts";
import { Process } from "../../processes/process.ts";
import type { PodContext } from "../../robustness/pods/pod_network.ts";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { urlOf } from "./balancers.ts";
import { type Deployment, gaugeOf } from "./deployment.ts";

const TTL_SECONDS = 30;
/** The leader revokes an expired lease well within this time. */
const REVOCATION_MS = 5000;

function withManualsSetting(recipe: string): string {
  const manual = readFileSync(join(PROJECT_DIRECTORY, "docs/protocols.md"), "utf8");
  const [, old, setting] = /replace\s`(fall [^`]*)`\swith\s`([^`]*)`/.exec(manual) ?? [];
  assert(
    old !== undefined && recipe.includes(old),
    "the manual names no setting to replace in HAProxy's configuration",
  );
  return recipe.replace(old, setting);
}

/** `etcdctl lease keep-alive` must keep its lease while the follower that HAProxy has given it is cut off. */
export async function checkEtcdClientMoves({ directory, onEnd }: PodContext, deployment: Deployment): Promise<void> {
  const { cluster, balancers } = deployment;
  await balancers.stop();
  await balancers.start(undefined, withManualsSetting);
  const leading = await Promise.all(cluster.members.map((member) => gaugeOf(member, "etcd_server_is_leader")));
  const victim = cluster.members[leading.indexOf(0)];
  const others = cluster.members.filter((member) => member !== victim);
  const root = deployment.rootAt(others[0]);
  onEnd(() => root.close());

  const path = (name: string): string => cluster.path("certs", name);
  const tls = [`--cacert=${path("ca.crt")}`, `--cert=${path("root.crt")}`, `--key=${path("root.key")}`];
  const direct = (...words: string[]): Promise<string> =>
    cluster.keelson(...words, ...tls, `--endpoints=${others[0].url}`);
  const [, lease] = (await direct("lease", "grant", `${TTL_SECONDS}`)).split(" ");
  await direct("put", "held/etcdctl", "kept", `--lease=${lease}`);

  await balancers.setWeight(others, 0);
  const etcdctl = new Process(join(directory, "etcdctl.log"));
  onEnd(() => etcdctl.signal("SIGKILL"));
  etcdctl.launch([
    programPath("etcdctl"),
    `--endpoints=${urlOf("HAProxy", "gRPC", 0)}`,
    ...tls,
    "lease",
    "keep-alive",
    lease,
  ]);
  await etcdctl.logs("keepalived");
  await balancers.setWeight(others, 1);

  await deployment.inflict("partitioned", victim);
  await delay(TTL_SECONDS * 1000 + REVOCATION_MS);
  const keys = (await root.list("held/etcdctl")).map(({ key }) => key);
  assert.deepEqual(keys, ["held/etcdctl"], `etcdctl has lost its lease:\n${etcdctl.logTail()}`);
  await deployment.heal();
}
