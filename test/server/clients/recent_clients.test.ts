/** What a member remembers of its clients for a rotation of the secret, and how it warns of refused ones. */

import { expect, test } from "bun:test";
import type { StreamSecurity } from "../../../src/io/net.ts";
import { CLOSED_CLIENTS_MAX, RecentClients } from "../../../src/server/clients/recent_clients.ts";
import { RecentRefusals, REFUSAL_WARNING_MS } from "../../../src/server/clients/refusals.ts";
import { LISTED_CLIENTS_MAX, secretUseReport } from "../../../src/server/clients/secret_use.ts";
import { Budget } from "../../../src/transport/admission/mod.ts";
import { heldCaHost } from "../../../src/transport/tls/held_cas.ts";
import { DerivedCa } from "../../../src/transport/tls/mod.ts";
import { certificatesIn } from "../../../src/transport/tls/pem_files.ts";

const CA = await DerivedCa.of(new Uint8Array(32), "client");
const NONE = (): boolean => false;

async function issue(commonName: string, hosts: string[] = [], generation = 0): Promise<Uint8Array[]> {
  return certificatesIn(
    (await CA.issue({ commonName, hosts, generation, usages: ["client"], lifetimeMs: 1000 }, 1e12)).certificate,
  );
}

function start() {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const [recent, budget] = [new RecentClients(clock), new Budget()];
  const connect = (host: string, certificates: Uint8Array[], user?: string): () => void => {
    const share = budget.share(`${host}:1`);
    const close = recent.observe(share, {
      remoteAddress: `${host}:1`,
      security: { certificates } as unknown as StreamSecurity,
    })!;
    share.setUser(user);
    return close;
  };
  return { clock, recent, connect };
}

test("a client is remembered after it has left, once for all the certificates that it has made", async () => {
  const { clock, recent, connect } = start();
  for (let i = 0; i < 2; i++) connect("10.0.0.1", await issue("root", [heldCaHost(CA.name)]))();
  const close = connect("10.0.0.2", [], "ann");
  clock.nowMs = 5;
  expect(recent.list(NONE).clients).toMatchObject([
    { name: "ann", ca: "", openCount: 1, openedAgeMs: 5, idleMs: 0 },
    { name: "root", address: "10.0.0.1", ca: CA.name, heldCas: [CA.name], openCount: 0, idleMs: 5 },
  ]);
  close();
  expect(recent.list(NONE).clients[1]).toMatchObject({ name: "ann", openCount: 0 });
});

test("users without a certificate at one address are different clients, while connected and afterwards", () => {
  const { clock, recent, connect } = start();
  const closers = ["b", "a", "a"].map((user) => (clock.nowMs++, connect("10.0.0.1", [], user)));
  const listed = () => recent.list(NONE).clients.map((one) => [one.name, one.openCount, one.openedAgeMs]).sort();
  expect(listed()).toEqual([["a", 2, 0], ["b", 1, 2]]);
  closers.pop()!();
  expect(listed()).toEqual([["a", 1, 0], ["b", 1, 2]]);
  for (const close of closers) close();
  expect(listed()).toEqual([["a", 0, 0], ["b", 0, 2]]);
});

test("a later connection does not hide a certificate of a generation above 0", async () => {
  const { recent, connect } = start();
  for (const generation of [2, 2, 1, 0]) connect("10.0.0.1", await issue("app", [], generation))();
  expect(recent.list(NONE).clients.map(({ certificate }) => certificate?.generation)).toEqual([2, 2, 1, undefined]);
});

test("the record is limited, and says since when it is complete", async () => {
  const { clock, recent, connect } = start();
  const certificates = await issue("cron");
  const visit = (count: number, shown: Uint8Array[]): void => {
    for (let i = 0; i < count; i++, clock.nowMs++) connect(`10.0.${i >> 8}.${i & 255}`, shown)();
  };
  visit(500, []);
  expect(secretUseReport([recent.list(NONE)], "", "").recordedMs).toBe(500n);
  visit(1200, certificates);
  const { clients, recordedMs } = secretUseReport([recent.list(NONE)], "", "");
  expect(clients).toHaveLength(CLOSED_CLIENTS_MAX.certified + CLOSED_CLIENTS_MAX.other);
  expect(recordedMs).toBe(BigInt(CLOSED_CLIENTS_MAX.certified + 1));
});

test("a full report omits renewed clients first, and says if others are missing", () => {
  const client = { name: "app", user: "", address: "10.0.0.1", heldCas: [], openCount: 1, openedAgeMs: 0, idleMs: 0 };
  const recordOf = (ca: string, length: number) => ({
    clients: Array.from({ length }, () => ({ ...client, ca, name: ca, memberCa: "old" })),
    forgottenAgeMs: undefined,
    uptimeMs: 1,
  });
  const records = [recordOf("new", LISTED_CLIENTS_MAX + 1), recordOf("old", 1)] as const;
  const { clients = [], isPartial } = secretUseReport(records, "new", "old");
  expect([clients.length, clients[0].ca, isPartial]).toEqual([LISTED_CLIENTS_MAX, "old", false]);
  expect(secretUseReport(records, "old", "old").isPartial).toBe(true);
  expect(secretUseReport([recordOf("new", 1), undefined], "new", "old").isPartial).toBe(true);
});

test("after the switch, a full report keeps a client's earlier and later connections", () => {
  const client = { user: "", address: "10.0.0.1", ca: "new", heldCas: [], openCount: 1, openedAgeMs: 0, idleMs: 0 };
  const clients = [
    ...Array.from({ length: LISTED_CLIENTS_MAX }, () => ({ ...client, name: "other", memberCa: "new" })),
    ...["new", "old"].map((memberCa) => ({ ...client, name: "app", memberCa })),
  ];
  const report = secretUseReport([{ clients, forgottenAgeMs: undefined, uptimeMs: 1 }], "new", "new");
  expect([report.clients!.filter(({ name }) => name === "app").length, report.isPartial]).toEqual([2, false]);
});

test("a refusal is a warning for a while, if a certificate is its cause", () => {
  let nowMs = 0;
  const refusals = new RecentRefusals({ wallMs: () => nowMs, monotonicMs: () => nowMs });
  refusals.note("10.0.0.1:1", "too many connections");
  refusals.note("10.0.0.2:1", "unknown CA", { certificate: { name: "evil\n", serial: "1", ca: "old", notAfterMs: 0 } });
  refusals.note("10.0.0.3:1", "remote error", { isDistrusted: true });
  expect(refusals.conditions.map(({ code, facts }) => [code, facts.clients])).toEqual([
    ["CLIENT_CERTIFICATE_REFUSED", ["evil\\x0a at 10.0.0.2"]],
    ["CLIENT_DISTRUSTS_MEMBER", ["10.0.0.3"]],
  ]);
  expect(refusals.distrustingAddresses).toEqual(["10.0.0.3"]);
  nowMs += REFUSAL_WARNING_MS + 1;
  expect([refusals.conditions, refusals.distrustingAddresses]).toEqual([[], []]);
});
