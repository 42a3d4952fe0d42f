import { afterAll, beforeAll, beforeEach, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { gunzipSync } from "node:zlib";
import { condition, type ConditionCode, conditionOf } from "../../../../src/base/conditions/condition.ts";
import { OperationsMetrics, OperationsServer, type ServerStatus } from "../../../../src/http/mod.ts";
import { silentLogger } from "../../../../src/io/log.ts";
import { systemClock, systemNetwork } from "../../../../src/io/system/mod.ts";
import { RecordingLog } from "../../../harness/recording_log.ts";
import { ask, RawConnection, startDoors, tcpUrl, type TestServer } from "../../support.ts";

let server: TestServer;
let alarms: string[] = [];
let hasLeader = true;
let isLearner = false;
let diskStalledMs = 0;
let isInQuarantine = false;
let isDiskFull = false;
let isBehind = false;
let readProblem: Error | undefined;
let quorumProblem: Error | undefined;
const statistics = new OperationsMetrics();

const status: ServerStatus = {
  memberId: "a1",
  conditions: () =>
    [
      ...alarms.map((name) => conditionOf(`ALARM_${name}` as ConditionCode)),
      !hasLeader && conditionOf("NO_LEADER"),
      isLearner && condition("LEARNER", { memberId: "a1" }),
      diskStalledMs > 0 && condition("DISK_STALLED", { stalledMs: diskStalledMs }),
      isDiskFull && conditionOf("DISK_FULL"),
      isBehind && conditionOf("FALLING_BEHIND"),
      isInQuarantine && conditionOf("QUARANTINED"),
    ].filter((one) => one !== false),
  serializableRead: () => readProblem === undefined ? Promise.resolve() : Promise.reject(readProblem),
  linearizableRead: () => quorumProblem === undefined ? Promise.resolve() : Promise.reject(quorumProblem),
  versions: () => ({ server: "3.7.1", cluster: undefined, storage: undefined }),
};

beforeAll(async () => {
  server = await startDoors([], { status, statistics });
});
afterAll(() => server.stop());
beforeEach(() => {
  alarms = [];
  hasLeader = true;
  isLearner = false;
  diskStalledMs = 0;
  isInQuarantine = isDiskFull = isBehind = false;
  readProblem = undefined;
  quorumProblem = undefined;
});

async function get(path: string): Promise<[status: number, body: string]> {
  const answer = await ask(server.url, path);
  return [answer.status, answer.body];
}

test("health is true, and false for an alarm that is not excluded", async () => {
  expect(await get("/health")).toEqual([200, '{"health":"true","reason":""}']);
  alarms = ["NOSPACE", "CORRUPT"];
  expect(await get("/health")).toEqual([503, '{"health":"false","reason":"ALARM NOSPACE"}\n']);
  expect(await get("/health?exclude=NOSPACE")).toEqual([503, '{"health":"false","reason":"ALARM CORRUPT"}\n']);
  expect(await get("/health?exclude=NOSPACE&exclude=CORRUPT")).toEqual([200, '{"health":"true","reason":""}']);
});

test("health needs a leader and a read of the quorum, or a local read where serializable is enough", async () => {
  hasLeader = false;
  expect(await get("/health")).toEqual([503, '{"health":"false","reason":"RAFT NO LEADER"}\n']);
  expect(await get("/health?serializable=true")).toEqual([200, '{"health":"true","reason":""}']);
  hasLeader = true;
  quorumProblem = new Error("etcdserver: request timed out");
  expect(await get("/health")).toEqual([
    503,
    '{"health":"false","reason":"RANGE ERROR:etcdserver: request timed out"}\n',
  ]);
});

test("livez and readyz run their checks, name them when asked to, and always name the failed ones", async () => {
  expect(await get("/livez")).toEqual([200, "ok\n"]);
  expect(await get("/livez?verbose")).toEqual([200, "[+]serializable_read ok\nok\n"]);
  expect(await get("/readyz?verbose")).toEqual([
    200,
    "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\nok\n",
  ]);
  alarms = ["CORRUPT"];
  isLearner = true;
  quorumProblem = new Error("no quorum");
  expect(await get("/livez")).toEqual([200, "ok\n"]);
  expect(await get("/readyz")).toEqual([
    503,
    "[-]data_corruption failed: alarm activated: CORRUPT\n[+]serializable_read ok\n" +
    "[-]linearizable_read failed: no quorum\n[-]non_learner failed: not supported for learner\n\n",
  ]);
  expect(await get("/readyz?exclude=data_corruption&exclude=linearizable_read&exclude=non_learner&exclude=x")).toEqual([
    200,
    "ok\n",
  ]);
});

test("readyz tells of a disk that does not finish a write, and is silent about one that does", async () => {
  expect(await get("/readyz/disk?verbose")).toEqual([200, "ok\n"]);
  diskStalledMs = 1500;
  expect(await get("/readyz/disk")).toEqual([
    503,
    "[-]disk failed: a WAL write has been stalled for 1.5s\n\n",
  ]);
  expect((await get("/readyz"))[0]).toBe(503);
  expect((await get("/livez"))[0]).toBe(200);
});

test("a member in quarantine is not ready, and alive: whoever started it again would only begin its repair anew", async () => {
  isInQuarantine = true;
  expect((await get("/readyz"))[0]).toBe(503);
  expect((await get("/health"))[0]).toBe(503);
  expect((await get("/livez"))[0]).toBe(200);
  expect((await get("/readyz?exclude=quarantine"))[0]).toBe(200);
  // The probe of kubeadm up to 1.30.
  expect((await get("/health?exclude=NOSPACE&serializable=true"))[0]).toBe(200);
});

test("a member with a full disk is unhealthy as with NOSPACE: it stays ready for deletes, and is not restarted", async () => {
  isDiskFull = true;
  expect((await get("/health"))[0]).toBe(503);
  for (const path of ["/readyz", "/livez", "/health?exclude=NOSPACE", "/health?serializable=true"]) {
    expect((await get(path))[0]).toBe(200);
  }
});

test("a member that has no space for its leader's puts is not ready, and is not restarted", async () => {
  isBehind = true;
  expect(await get("/readyz")).toEqual([503, expect.stringContaining("[-]capacity failed")]);
  expect((await get("/livez"))[0]).toBe(200);
});

test("each check has a path of its own, and an unknown one is not found", async () => {
  readProblem = new Error("broken");
  expect(await get("/livez/serializable_read")).toEqual([503, "[-]serializable_read failed: broken\n\n"]);
  expect(await get("/readyz/non_learner?verbose")).toEqual([200, "[+]non_learner ok\nok\n"]);
  expect(await get("/readyz/nothing")).toEqual([404, "404 page not found\n"]);
  expect(await get("/livez/non_learner")).toEqual([404, "404 page not found\n"]);
});

test("versions that are not known are said so", async () => {
  expect(await get("/version")).toEqual([
    200,
    '{"etcdserver":"3.7.1","etcdcluster":"not_decided","storage":"unknown"}',
  ]);
});

test("what is read is only read by GET", async () => {
  for (const path of ["/health", "/version", "/livez", "/readyz/non_learner"]) {
    const answer = await ask(server.url, path, { method: "POST" });
    expect([answer.status, answer.headers.allow, answer.body]).toEqual([405, "GET", "Method Not Allowed\n"]);
  }
});

test("a front thread passes on the HTTP method unchanged", async () => {
  const front = await startDoors([], { status, ringSize: 4096 });
  try {
    for (const method of ["GET", "get", "BREW", "TRACE", "POST", "HEAD"]) {
      const connection = new RawConnection(front.port);
      connection.send(`${method} /health HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n`);
      expect(await connection.closed(), method).toStartWith(`HTTP/1.1 ${method === "GET" ? 200 : 405} `);
    }
  } finally {
    await front.stop();
  }
});

test("the full report says what to do about a failed check", async () => {
  isLearner = true;
  expect(await get("/readyz/non_learner?verbose")).toEqual([
    503,
    "[-]non_learner failed: not supported for learner\n" +
    "[>]is a learner; once it has caught up, promote it: `member promote a1`. With --cluster-peers, or --join as a voter, that is automatic (LEARNER)\n\n",
  ]);
  const [code, body] = await get("/readyz?format=json");
  expect([code, JSON.parse(body)]).toMatchObject([503, { memberId: "a1", conditions: [{ code: "LEARNER" }] }]);
});

test("metrics are given as text, packed for those who can read that", async () => {
  const answer = await ask(server.url, "/metrics");
  expect(answer.headers["content-type"]).toStartWith("text/plain; version=0.0.4");
  expect(answer.body).toBe("keelson_test 1\n");
  for (const [accepted, isPacked] of [["gzip", true], ["br, gzip;q=0.5", true], ["gzip;q=0", false]] as const) {
    // fetch unpacks by itself.
    const { headers, body } = await ask(server.url, "/metrics", {
      headers: { "accept-encoding": accepted },
      isBinary: true,
    });
    expect([headers["content-encoding"], headers["content-length"]])
      .toEqual(isPacked ? ["gzip", String(body.length)] : [undefined, "15"]);
    const bytes = Buffer.from(body, "latin1");
    expect((isPacked ? gunzipSync(bytes) : bytes).toString()).toBe("keelson_test 1\n");
  }
});

test("looks at health and metrics are counted", async () => {
  const before = {
    healthy: statistics.healthyCount,
    unhealthy: statistics.unhealthyCount,
    scrapes: statistics.scrapes[200],
  };
  await get("/health");
  hasLeader = false;
  await get("/health");
  await get("/metrics");
  isLearner = true;
  await get("/readyz/non_learner");
  expect([statistics.healthyCount, statistics.unhealthyCount, statistics.scrapes[200], statistics.scrapesInFlight])
    .toEqual([before.healthy + 1, before.unhealthy + 1, before.scrapes + 1, 0]);
  expect(statistics.checks.find(({ name }) => name === "non_learner")).toMatchObject({
    type: "readyz",
    isHealthy: false,
  });
});

test("metrics and health have ports of their own, on which nothing else is served", async () => {
  const monitoring = await OperationsServer.open({ network: systemNetwork, urls: [tcpUrl(0)] });
  const metrics = () => Promise.resolve(new TextEncoder().encode("keelson_test 1\n"));
  monitoring.start({ status, statistics: new OperationsMetrics(), log: silentLogger, metrics, clock: systemClock });
  const url = `http://${monitoring.addresses[0]}`;
  expect((await ask(url, "/metrics")).body).toBe("keelson_test 1\n");
  expect((await ask(url, "/health")).body).toBe('{"health":"true","reason":""}');
  expect((await ask(url, "/readyz")).body).toBe("ok\n");
  expect((await ask(url, "/v3/kv/range", { method: "POST", body: "{}" })).status).toBe(404);
  await monitoring.stop(100);
});

test("the metrics port decodes and cleans a path as the client port does", async () => {
  const monitoring = await OperationsServer.open({ network: systemNetwork, urls: [tcpUrl(0)] });
  const metrics = () => Promise.resolve(new TextEncoder().encode("keelson_test 1\n"));
  monitoring.start({ status, statistics: new OperationsMetrics(), log: silentLogger, metrics, clock: systemClock });
  for (const path of ["/%6detrics", "/heal%74h", "/%72eadyz?verbose", "/livez/serializable%5Fread"]) {
    const response = await ask(`http://${monitoring.addresses[0]}`, path);
    expect([path, response.status, response.body]).toEqual([path, 200, (await get(decodeURIComponent(path)))[1]]);
  }
  for (const path of ["//metrics", "/a/../health", "/a/%2e%2e/health", "/%256detrics", "/metrics%zz"]) {
    const response = await ask(`http://${monitoring.addresses[0]}`, path);
    expect(response.status).not.toBe(200);
    expect([path, response.status, response.body]).toEqual([path, ...await get(path)]);
  }
  await monitoring.stop(100);
});

test("idle connections to the metrics port make way for a probe, and that is logged", async () => {
  const log = new RecordingLog();
  const metrics = () => Promise.resolve(new Uint8Array(0));
  const monitoring = await OperationsServer.open({ network: systemNetwork, urls: [tcpUrl(0)], log });
  monitoring.start({ status, statistics: new OperationsMetrics(), log, metrics, clock: systemClock });
  const [host, port] = monitoring.addresses[0].split(":");
  const idle: Socket[] = [];
  for (let i = 0; i < 40; i++) {
    idle.push(connect(Number(port), host).on("error", () => {}).resume());
    await once(idle[i], "connect");
    if (i % 2 === 0) idle[i].write("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n");
  }
  expect((await ask(`http://${host}:${port}`, "/livez")).body).toBe("ok\n");
  await Promise.all(idle.slice(0, 9).map((socket) => socket.closed || new Promise((done) => socket.on("close", done))));
  expect([idle.filter(({ closed }) => closed).length, log.with("too many connections").length]).toEqual([9, 9]);
  for (const socket of idle) socket.destroy();
  await monitoring.stop(100);
});

test("what is not there is not found, and a path is served in its clean form only", async () => {
  expect(await get("/nothing")).toEqual([404, "404 page not found\n"]);
  expect(await get("/health/")).toEqual([404, "404 page not found\n"]);
  for (const path of ["//health", "/./health", "/a/../health"]) {
    const answer = await ask(server.url, path);
    expect([answer.status, answer.headers.location]).toEqual([307, "/health"]);
  }
  expect((await ask(server.url, `/${"x".repeat(20_000)}`)).status).toBe(414);
});

test("a path with encoded dot segments leads nowhere, since a proxy's rules would not match it", async () => {
  const paths = ["/a/%2e%2e/health", "/%2E/health", "/a/.%2e/health", "/a/b%2fc/%2e%2e/%2e%2e/health"];
  const monitoring = await OperationsServer.open({ network: systemNetwork, urls: [tcpUrl(0)] });
  monitoring.start({
    status,
    statistics,
    clock: systemClock,
    log: silentLogger,
    metrics: () => Promise.resolve(new Uint8Array(0)),
  });
  for (const url of [server.url, `http://${monitoring.addresses[0]}`]) {
    for (const path of paths) expect([path, (await ask(url, path)).status]).toEqual([path, 404]);
    expect((await ask(url, "/a/../health")).status).toBe(307);
    expect((await ask(url, "/health?exclude=NOSPACE")).status).toBe(200);
  }
  await monitoring.stop(100);
});

test("/debug/vars has a line for each, and profiles are packed for pprof", async () => {
  expect(await get("/debug/vars")).toEqual([200, '{\n"cmdline": ["keelson"],\n"limit": 3\n}\n']);
  expect(await get("/debug/pprof/cmdline")).toEqual([200, "keelson"]);
  const answer = await ask(server.url, "/debug/pprof/profile?seconds=0.1", { isBinary: true });
  const profile = gunzipSync(Buffer.from(answer.body, "latin1"));
  expect(profile.includes("nanoseconds")).toBe(true);
  expect((await get("/debug/pprof/profile?seconds=1e9"))[0]).toBe(400);
  expect((await get("/debug/pprof/nothing"))[0]).toBe(404);
});
