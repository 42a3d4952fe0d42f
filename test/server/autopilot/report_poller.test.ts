import { afterAll, expect, test } from "bun:test";
import type { Report } from "../../../src/cluster/autopilot/mod.ts";
import type { Clock } from "../../../src/io/clock.ts";
import type { Network, TlsClient } from "../../../src/io/net.ts";
import { systemClock, systemNetwork } from "../../../src/io/system/mod.ts";
import { ReportPoller, tlsHint } from "../../../src/server/autopilot/report_poller.ts";
import { until } from "../../harness/until.ts";

/** Long enough for a busy machine. */
const PATIENCE_MS = 60_000;
const server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: (): Response => Response.json(reportOf("b")) });
afterAll(() => server.stop(true));

function reportOf(name: string): Report {
  const flags = {
    size: 2,
    priority: 1,
    stage: "empty",
    wasMember: false,
    backup: "none",
    restoresIfEmpty: false,
    restoreFrom: "",
  } as const;
  return { disk: name, instance: name, name, peerUrl: `http://127.0.0.1:${server.port}`, ...flags };
}

function surveyOver(network: Partial<Network>, clock: Clock = systemClock): ReportPoller {
  const peers = [{ host: "peers.test", port: server.port! }];
  return new ReportPoller({
    settings: {
      peers,
      isListed: false,
      address: undefined,
      scheme: "http",
      size: 2,
      priority: 1,
      restoresIfEmpty: false,
      restoreFrom: "",
    },
    network: Object.assign(Object.create(systemNetwork), network),
    ...{ clock, tls: {} as TlsClient, hasSecret: false },
  });
}

test("DNS is asked once in five minutes while nothing changes, and at once when an unknown member calls", async () => {
  let nowMs = 0;
  let count = 0;
  const clock = Object.assign(Object.create(systemClock), { monotonicMs: () => nowMs });
  const survey = surveyOver({ resolve: () => Promise.resolve(["127.0.0.1"]).finally(() => count++) }, clock);
  const round = () => survey.run({ own: reportOf("a"), recorded: [], isSearching: false, patienceMs: PATIENCE_MS });
  for (; nowMs < 400_000; nowMs += 10_000) {
    expect((await round()).peers.length).toBe(1);
    survey.onAsked("b");
  }
  expect(count).toBe(2);
  survey.onAsked("c");
  await round();
  expect(count).toBe(3);
  survey.close();
});

test("a lookup and a connection that outlast their rounds serve a later one", async () => {
  const [lookup, connection] = [Promise.withResolvers<string[]>(), Promise.withResolvers<void>()];
  const survey = surveyOver({
    resolve: () => lookup.promise,
    connect: (...args) => connection.promise.then(() => systemNetwork.connect(...args)),
  });
  const round = () => survey.run({ own: reportOf("a"), recorded: [], isSearching: true, patienceMs: 50 });
  expect((await round()).silent).toMatchObject([{ reason: "DNS does not respond" }]);
  lookup.resolve(["127.0.0.1"]);
  expect((await round()).silent).toMatchObject([{ reason: "no response in time" }]);
  connection.resolve();
  await until(async () => (await round()).peers.length === 1, "the peer reports");
  survey.close();
});

test("a host name that leads to another member than its own is resolved again", async () => {
  let nowMs = 0;
  let count = 0;
  const clock = Object.assign(Object.create(systemClock), { monotonicMs: () => nowMs });
  const connect: Network["connect"] = (address, ...rest) => {
    if ("host" in address && address.host === "a.test") count++;
    return systemNetwork.connect({ host: "127.0.0.1", port: server.port! }, ...rest);
  };
  const survey = surveyOver({ resolve: () => Promise.resolve([]), connect }, clock);
  const round = { own: reportOf("a"), recorded: ["http://a.test:2380"], isSearching: false, patienceMs: PATIENCE_MS };
  for (; nowMs <= 6000; nowMs += 2000) await survey.run(round);
  expect(count).toBe(2);
  survey.close();
});

test("a wrong clock is not blamed on the secret", () => {
  const clock = "x509: certificate has expired or is not yet valid: current time 2026-01-01T00:00:00Z is before";
  expect(tlsHint(clock, true)).toBe("; its clock or this machine's is wrong");
  expect(tlsHint("remote error: tls: expired certificate", true)).toBe("; its clock or this machine's is wrong");
  expect(tlsHint("x509: certificate signed by unknown authority", true)).toContain("the same --secret-file");
  expect(tlsHint("connect: connection refused", true)).toBe("");
});
