import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { delay, until } from "../../harness/until.ts";
import { execute, type Execution } from "../../processes/execute.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import type { Case } from "../context.ts";
import { programPath } from "../tools.ts";

const USERS = `
roles: [{ name: app, permissions: [{ access: readwrite, prefix: app/ }] }]
users:
  - { name: root, password-file: password }
  - { name: ann, password-file: password, roles: [app] }
  - { name: service, roles: [app] }`;
/**
 * The delays from the start of a member's setup to its kill. test/server/authentication stops a member at every step.
 */
const KILL_DELAYS_MS = [0, 100];
const REFUSAL = /user name is empty/;

export const firstRequest: Case = {
  name: "first_request",
  about: "a new cluster that is killed during its setup serves no anonymous request, and etcd replays the same entries",
  async run(context) {
    writeFileSync(join(context.directory, "users.yaml"), USERS);
    writeFileSync(join(context.directory, "password"), "secret\n");
    const flags = ["--auth-users-file", join(context.directory, "users.yaml")];
    const cluster = new Cluster(context, ["subject", "subject", "subject"]);
    const { members } = cluster;
    const served: string[] = [];
    let refusalCount = 0;
    let isOver = false;
    const attempts = members.flatMap((member) =>
      anonymousPuts(member).map(async (put) => {
        for (; !isOver; await delay(20)) {
          const { isServed, text } = await put();
          if (isServed) served.push(text);
          if (REFUSAL.test(text)) refusalCount++;
        }
      })
    );
    const stopAttempts = () => (isOver = true, Promise.all(attempts));
    context.adopt({ stop: stopAttempts, logTail: () => "" });

    for (const delayMs of KILL_DELAYS_MS) {
      const starts = members.map((member) => (cluster.launch(member, "new", flags), member.log().length));
      await until(() => members.some((member, i) => member.log().includes("published local member", starts[i])));
      await delay(delayMs);
      await Promise.all(members.map((member) => member.stop("SIGKILL")));
    }
    for (const member of members) cluster.launch(member, "new", flags);
    for (const member of members) {
      await until(async () => (await etcdctl(member, "put", "app/a", "b", "--user=ann:secret")).code === 0);
      for (const put of anonymousPuts(member)) match((await put()).text, REFUSAL);
    }
    await stopAttempts();
    deepStrictEqual(served, []);
    ok(refusalCount > 0);

    const [swapped] = members as [Member];
    await swapped.stop("SIGKILL");
    swapped.kind = "etcd";
    cluster.launch(swapped, "new");
    await until(async () =>
      (await etcdctl(swapped, "user", "list", "--user=root:secret")).stdout === "ann\nroot\nservice\n"
    );
    match((await etcdctl(swapped, "get", "app/a", "--user=service:x")).stderr, /authentication failed/);
    strictEqual((await etcdctl(swapped, "get", "app/a", "--user=ann:secret")).stdout, "app/a\nb\n");
    return `${refusalCount} anonymous requests refused`;
  },
};

function etcdctl({ endpoint }: Member, ...args: string[]): Promise<Execution> {
  return execute(programPath("etcdctl"), [`--endpoints=${endpoint}`, ...args]);
}

/** Returns a put without credentials for each of gRPC, the JSON gateway and Connect. */
function anonymousPuts(member: Member): (() => Promise<{ isServed: boolean; text: string }>)[] {
  const byGrpc = async () => {
    const { code, stderr } = await etcdctl(member, "put", "a", "b");
    return { isServed: code === 0, text: `gRPC: ${stderr}` };
  };
  const byJson = (path: string) => async () => {
    const request = { method: "POST", headers: { "content-type": "application/json" }, body: '{"key":"YQ=="}' };
    try {
      const response = await fetch(member.url + path, { ...request, signal: AbortSignal.timeout(10_000) });
      return { isServed: response.ok, text: `${path}: ${await response.text()}` };
    } catch (error) {
      return { isServed: false, text: String(error) };
    }
  };
  return [byGrpc, byJson("/v3/kv/put"), byJson("/etcdserverpb.KV/Put")];
}
