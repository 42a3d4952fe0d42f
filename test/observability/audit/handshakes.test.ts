import { expect, test } from "bun:test";
import { HandshakeAudit } from "../../../src/observability/audit/mod.ts";
import type { RefusedHandshake } from "../../../src/transport/tls/mod.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

const REFUSED: RefusedHandshake = {
  endpoint: "client",
  remoteAddress: "10.0.0.9:50112",
  commonName: "",
  error: "tls: client didn't provide a certificate",
};

test("refused handshakes are lines of the audit log, so many in a second", async () => {
  const lines: Record<string, unknown>[] = [];
  const log = { takesCalls: true, write: (fields: string) => void lines.push(JSON.parse(`{${fields}}`)) };
  const clock = new SimulatedClock();
  const { onRefused } = new HandshakeAudit(log, clock);
  onRefused(REFUSED);
  onRefused({ ...REFUSED, endpoint: "peer", commonName: 'eve"\n', error: "x".repeat(5000) });
  const line = { user: "", proof: "none", remote: "10.0.0.9:50112", code: "UNAUTHENTICATED" };
  expect(lines).toEqual([
    { ...line, handshake: "client", error: REFUSED.error },
    { ...line, handshake: "peer", name: 'eve"\n', error: "x".repeat(1024) },
  ]);

  for (let i = 0; i < 1000; i++) onRefused(REFUSED);
  expect(lines.length).toBe(20);
  await clock.advance(1000);
  onRefused(REFUSED);
  onRefused(REFUSED);
  expect(lines.slice(20).map(({ leftOut }) => leftOut)).toEqual([982, undefined]);
});
