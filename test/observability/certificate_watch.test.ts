import { expect, test } from "bun:test";
import { CertificateWatch } from "../../src/observability/certificate_watch.ts";
import { metricsText } from "../../src/observability/prometheus/mod.ts";
import { RecordingLog } from "../harness/recording_log.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";

const DAY_MS = 86_400_000;

test("a certificate that ends soon is told of every day, and in the report, until it is renewed", async () => {
  const clock = new SimulatedClock();
  const log = new RecordingLog();
  const ends = new Map([["ca.crt", clock.wallMs() + 400 * DAY_MS], ["server.crt", clock.wallMs() + 31.5 * DAY_MS]]);
  const expiries = () => Array.from(ends, ([file, notAfterMs]) => ({ file, notAfterMs }));
  const watch = new CertificateWatch({ clock, log, expiries });
  expect(log.lines).toEqual([]);
  await clock.advance(2 * DAY_MS);
  expect(log.lines.map(({ fields }) => fields)).toEqual([{ file: "server.crt", "remaining-days": 29 }]);
  expect(metricsText(watch.metrics())).toContain(`{file="server.crt"} 29.5\n`);
  await clock.advance(30 * DAY_MS);
  expect(log.lines.at(-1)).toMatchObject({ level: "error", fields: { file: "server.crt" } });
  ends.set("server.crt", clock.wallMs() + 365 * DAY_MS);
  const count = log.lines.length;
  await clock.advance(2 * DAY_MS);
  expect(log.lines.length).toBe(count);
});

test("a file that serves two purposes has one series, with its earliest expiry", () => {
  const clock = new SimulatedClock();
  const expiries = () => [90, 40].map((days) => ({ file: "ca.crt", notAfterMs: clock.wallMs() + days * DAY_MS }));
  const [{ value }] = new CertificateWatch({ clock, log: new RecordingLog(), expiries }).metrics();
  expect(value).toEqual([{ labels: { file: "ca.crt" }, value: 40 }]);
});

test("without TLS there is nothing to tell", () => {
  const watch = new CertificateWatch({ clock: new SimulatedClock(), log: new RecordingLog(), expiries: () => [] });
  expect(metricsText(watch.metrics())).toBe("");
});
