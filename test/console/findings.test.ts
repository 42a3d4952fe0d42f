import { expect, test } from "bun:test";
import { groupFindings } from "../../src/console/screens/findings.ts";

test("findings that differ only in numbers and members are one group", () => {
  const findings = [
    "is unreachable",
    "has a p99 round-trip time of 120.5ms to west",
    "has a p99 WAL fsync latency of 30ms",
    "has a p99 round-trip time of 1.2s to east",
    "has a certificate that expires in 1 day",
    "has a certificate that expires in 2 days",
  ].map((what) => ({ severity: 2, what, remedy: "", member_id: 0n, about: "east" }));
  expect(groupFindings(findings, ["east", "west"]).map(({ length }) => length)).toEqual([1, 2, 1, 2]);
});
