import { expect, test } from "bun:test";
import { withoutPrivateFacts } from "../../../src/base/conditions/condition.ts";
import type { Certificate } from "../../../src/transport/tls/certificate.ts";
import { clientCertificateCondition, ClientCertificates } from "../../../src/transport/tls/client_certificates.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** A certificate that ends on day `endDay`. The tests begin on day 0. */
function certificate(commonName: string, endDay: number, lifetimeDays = 365, more = {}): Certificate {
  const dates = { notBeforeMs: (endDay - lifetimeDays) * DAY_MS, notAfterMs: endDay * DAY_MS };
  return {
    commonName,
    generation: 0,
    serialNumber: "1f",
    dnsNames: [],
    uris: [],
    emails: [],
    addresses: [],
    ...dates,
    ...more,
  };
}

function warningOf(clients: ClientCertificates, nowMs = 0) {
  return clientCertificateCondition(clients.expiring(nowMs), nowMs);
}

test("a connection that stays open for a year draws the warning in its last month, and afterwards", () => {
  const clients = new ClientCertificates();
  clients.onOpened("a:1", certificate("billing", 365));
  expect(warningOf(clients, 334 * DAY_MS)).toBeUndefined();
  expect(warningOf(clients, 340 * DAY_MS)!.text).toBe(
    "has a client whose certificate expires soon (in 25 days): billing",
  );
  expect(warningOf(clients, 400 * DAY_MS)!.facts.dayCount).toBe(0);
});

test("only root sees the names", () => {
  const clients = new ClientCertificates();
  clients.onOpened("a:1", certificate("billing", 9));
  expect(JSON.stringify(withoutPrivateFacts(warningOf(clients)!))).not.toContain("billing");
});

test("the warning of a job ends with its renewed certificate, or an hour after its last connection", () => {
  const clients = new ClientCertificates();
  for (const name of ["renewed", "gone"]) {
    clients.onOpened("a:1", certificate(name, 9));
    clients.onClosed("a:1", 0);
  }
  expect(warningOf(clients)!.facts.users).toEqual(["renewed", "gone"]);
  clients.onOpened("a:2", certificate("renewed", 365));
  expect(warningOf(clients, HOUR_MS)!.facts.users).toEqual(["gone"]);
  expect(warningOf(clients, HOUR_MS + 1)).toBeUndefined();
});

test("the warning lasts until the last replica has the renewed certificate", () => {
  const clients = new ClientCertificates();
  clients.onOpened("a:1", certificate("billing", 9));
  clients.onOpened("b:1", certificate("billing", 365));
  expect(warningOf(clients)).toBeDefined();
  clients.onClosed("a:1", 0);
  expect(warningOf(clients)).toBeUndefined();
});

test.each([1 / 24, 1, 30, 90])("a certificate with a lifetime of %d days draws no warning", (lifetimeDays) => {
  const clients = new ClientCertificates();
  clients.onOpened("a:1", certificate("mesh", 0.01, lifetimeDays));
  expect(warningOf(clients)).toBeUndefined();
});

test("the warning and the memory are limited, and the warning names those that expire first", () => {
  const clients = new ClientCertificates();
  for (let i = 0; i < 1000; i++) {
    clients.onOpened(`a:${i}`, certificate(`${i}-`.padEnd(5000, "x"), 20 - i / 100));
    if (i < 900) clients.onClosed(`a:${i}`, 0);
  }
  expect(clients.expiring(0)).toHaveLength(100);
  expect(warningOf(clients)!.text).toContain("(in 10 days): 999-x");
  expect(warningOf(clients)!.text.length).toBeLessThan(1000);
});

test("a certificate without a common name is called by a SAN or its serial number", () => {
  const clients = new ClientCertificates();
  clients.onOpened("a:1", certificate("", 1, 365, { uris: ["spiffe://x/a"] }));
  clients.onOpened("a:2", certificate("", 2));
  expect(warningOf(clients)!.facts.users).toEqual(["spiffe://x/a", "serial number 1f"]);
});
