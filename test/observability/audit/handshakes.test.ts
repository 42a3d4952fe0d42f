import { expect, test } from "bun:test";
import { auditHandshake } from "../../../src/observability/audit/mod.ts";
import type { RefusedHandshake } from "../../../src/transport/tls/mod.ts";

const REFUSED: RefusedHandshake = {
  endpoint: "client",
  remoteAddress: "10.0.0.9:50112",
  commonName: "",
  error: "tls: client didn't provide a certificate",
};

test("refused handshakes are sampled lines of the audit log", () => {
  const lines: Record<string, unknown>[] = [];
  const write = (fields: string, kind?: string) => void lines.push({ ...JSON.parse(`{${fields}}`), kind });
  const onRefused = auditHandshake.bind(undefined, { takesCalls: true, write });
  onRefused(REFUSED);
  onRefused({ ...REFUSED, endpoint: "peer", commonName: 'eve"\n', error: "x".repeat(5000) });
  const line = { kind: "handshake", user: "", proof: "none", remote: "10.0.0.9:50112", code: "UNAUTHENTICATED" };
  expect(lines).toEqual([
    { ...line, handshake: "client", error: REFUSED.error },
    { ...line, handshake: "peer", name: 'eve"\n', error: "x".repeat(1024) },
  ]);
});
