/** Every row of the table of impairments, as clients, probes, the autopilot and `status` see it on a follower of three. */

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { ApiError } from "../../src/api/mod.ts";
import { IMPAIRMENT_CODES, IMPAIRMENTS } from "../../src/base/conditions/impairments.ts";
import { GrpcTransport } from "../../src/client/grpc/mod.ts";
import { until } from "../harness/until.ts";
import { Cluster, STEADY } from "../interop/cluster/cluster.ts";
import { TemporaryHost } from "../interop/cluster/host.ts";
import type { Member } from "../interop/cluster/member.ts";
import { buildWithPreload, builtExecutable } from "../runner/mod.ts";

const SCRIPT = fileURLToPath(new URL("impaired_server.ts", import.meta.url));
const WAITING = { timeoutMs: 30_000, pollMs: 50 };

const directory = mkdtempSync(join(tmpdir(), "keelson-impaired-"));
afterAll(() => rmSync(directory, { recursive: true }));
const impairedExecutable = buildWithPreload(directory, SCRIPT);

describe.each([0, 2])("with %d front threads", (frontCount) => {
  let host: TemporaryHost;
  let cluster: Cluster;
  let subject: Member;
  let tls: { ca: string };
  let token = "";

  beforeAll(async () => {
    host = await TemporaryHost.create([builtExecutable()]);
    const command = ["env", `IMPAIRMENT_FILE=${host.directory}/impairment`, impairedExecutable];
    const impaired = { name: "c", command, flags: [`--front-threads=${frontCount}`, "--leader-priority=0"] };
    cluster = new Cluster(host, [{ name: "a" }, { name: "b" }, impaired], {
      tls: "secret",
      bootstrap: "self-managed",
      flags: STEADY,
      users: { "app:word": ["readwrite a"] },
    });
    subject = cluster.members[2];
    impair("");
    await cluster.start();
    await cluster.issue("root", "root");
    tls = { ca: readFileSync(cluster.path("root", "ca.crt"), "utf8") };
    const login = await post("etcdserverpb.Auth/Authenticate", { name: "app", password: "word" });
    token = (await login.json() as { token: string }).token;
    await until(
      async () => {
        const { state, members } = await status();
        return state === "healthy" && !members[2].isLeader;
      },
      "a healthy cluster that another member leads",
      WAITING,
    );
  }, 120_000);
  afterAll(() => host.close());

  function impair(code: string): void {
    writeFileSync(cluster.path("next"), code);
    renameSync(cluster.path("next"), cluster.path("impairment"));
  }

  const at = (member: Member, ...args: string[]) =>
    cluster.attempt(...args, "--endpoints", member.secureEndpoint, "--secret-file", cluster.secretFile);
  const status = async () => JSON.parse((await at(cluster.members[0], "status", "-w", "json")).stdout);
  const get = (path: string) => fetch(subject.secureUrl + path, { tls });

  function post(method: string, request: object): Promise<Response> {
    const headers = { "content-type": "application/json", ...token && { authorization: token } };
    return fetch(`${subject.secureUrl}/${method}`, { method: "POST", headers, body: JSON.stringify(request), tls });
  }

  /** Resolves to the message of a Connect call's error, or to "served". */
  async function call(method: string, request: object): Promise<string> {
    const response = await post(method, request);
    return response.ok ? "served" : (await response.json() as { message: string }).message;
  }

  function acceptsGrpc(): Promise<boolean> {
    const transport = new GrpcTransport(subject.secureUrl, { tls });
    return transport.connect().then(() => true, () => false).finally(() => transport.close());
  }

  /** Forces an impairment or none, and returns what all observers say once the leader's autopilot has heard of it. */
  async function observeWith(code: string, isCounted: boolean) {
    impair(code);
    await until(
      async () => {
        const { conditions } = await (await get("/readyz?format=json")).json() as { conditions: { code: string }[] };
        return conditions.filter((one) => one.code in IMPAIRMENTS).map((one) => one.code).join() === code;
      },
      "the member's condition",
      WAITING,
    );
    const autopilotCounts = async () => !JSON.stringify(await status()).includes("VOTERS_UNREADY");
    await until(async () => await autopilotCounts() === isCounted, "the autopilot's verdict", WAITING);
    return {
      put: await call("etcdserverpb.KV/Put", { key: "YQ==" }),
      acceptsGrpc: await acceptsGrpc(),
      readyz: await (await get("/readyz")).text(),
      health: await call("grpc.health.v1.Health/Check", { service: "linearizable" }),
      serverHealth: await call("grpc.health.v1.Health/Check", {}),
      summary: (await status()).summary as string,
      isEndpointHealthy: (await at(subject, "endpoint", "health", "--command-timeout=3s")).code === 0,
      autopilotCounts: await autopilotCounts(),
    };
  }

  test.each([...IMPAIRMENT_CODES])("%s has the effects of its row", async (code) => {
    const { error, servesOnly, turnsAway, check, isUncounted = false } = IMPAIRMENTS[code];
    const { message } = ApiError[error];
    // A probe makes this read for real, and the forced impairment does not keep it from succeeding.
    const isReady = check === "" || check === "linearizable_read";
    // `status` asks whether the member names a leader, which it does although the impairment is forced.
    const lacksTolerance = isUncounted && code !== "NO_LEADER";
    expect(await observeWith(code, !isUncounted)).toEqual({
      put: servesOnly ? message : "served",
      acceptsGrpc: turnsAway === undefined,
      readyz: isReady ? "ok\n" : expect.stringContaining(`[-]${check} failed: `),
      health: isReady ? "served" : message,
      // As in etcd, a learner refuses health checks too.
      serverHealth: servesOnly === "onLearner" ? message : "served",
      summary: expect.stringMatching(
        lacksTolerance ? /^Unhealthy|^Degraded.*no fault tolerance/ : /^Unhealthy|tolerates 1/,
      ),
      autopilotCounts: !isUncounted,
      // A real alarm is found by the list of alarms instead.
      isEndpointHealthy: isReady || code === "ALARM_CORRUPT",
    });
    // The startup probes of deploy/kubeadm-etcd.yaml must pass during a repair and on a slow disk.
    if (code === "QUARANTINED" || code === "DISK_LAGGING") {
      for (const path of ["/livez", "/readyz/startup"]) expect((await get(path)).status).toBe(200);
    }
    if (IMPAIRMENTS[code].admitsCommands) await expectCommandsReachIt();
    expect(await observeWith("", true)).toMatchObject({
      ...{ put: "served", acceptsGrpc: true, readyz: "ok\n", health: "served" },
      summary: "Healthy: 3 of 3 members up, tolerates 1 failure",
    });
  }, 90_000);

  /** The commands that diagnose a member without space still reach it. */
  async function expectCommandsReachIt(): Promise<void> {
    for (const words of [["endpoint", "status"], ["endpoint", "hashkv"], ["member", "list"], ["defrag"]]) {
      expect([words, await at(subject, ...words)]).toMatchObject([words, { code: 0 }]);
    }
    const outdated = await at(subject, "snapshot", "save", cluster.path("snapshot.db"));
    expect([outdated.code === 0, outdated.stderr]).toEqual([false, expect.stringContaining("falling behind")]);
    const { summary, members } = JSON.parse((await at(subject, "status", "-w", "json")).stdout);
    expect([summary, members[2].isUp]).toEqual(["Unhealthy: no space on c, 3 of 3 members up", true]);
    expect((await at(subject, "put", "a", "b", "--command-timeout=1s")).stderr).toContain(
      "falling behind for lack of space",
    );
  }
});
