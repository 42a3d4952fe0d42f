import { expect, test } from "bun:test";
import { discover, type LookUp, type ServiceRecord } from "../../../src/config/discovery/mod.ts";

function record(name: string, port = 2379, rest: Partial<ServiceRecord> = {}): ServiceRecord {
  return { name, port, priority: 0, weight: 1, ...rest };
}

/** A DNS with these records and no others. */
function dns(records: Record<string, ServiceRecord[]>): LookUp {
  return (name) =>
    Object.hasOwn(records, name)
      ? Promise.resolve(records[name])
      : Promise.reject(Object.assign(new Error(`querySrv ENOTFOUND ${name}`), { code: "ENOTFOUND" }));
}

const QUERY = { service: "etcd-client", domain: "example.com", suffix: "" } as const;

test("members with TLS come first, and those without after them", async () => {
  const found = await discover(
    QUERY,
    dns({
      "_etcd-client._tcp.example.com": [record("plain.example.com", 1)],
      "_etcd-client-ssl._tcp.example.com": [record("secure.example.com.", 2)],
    }),
  );
  expect(found).toEqual([
    { scheme: "https", host: "secure.example.com", port: 2, priority: 0, weight: 1 },
    { scheme: "http", host: "plain.example.com", port: 1, priority: 0, weight: 1 },
  ]);
});

test("one kind of record is enough; a domain with neither is an error that names both", async () => {
  const lookUp = dns({ "_etcd-server-ssl-blue._tcp.example.com": [record("a")] });
  expect(await discover({ ...QUERY, service: "etcd-server", suffix: "blue" }, lookUp)).toHaveLength(1);
  await expect(discover(QUERY, lookUp)).rejects.toThrow(
    "dns lookup errors: lookup _etcd-client-ssl._tcp.example.com: no such host and " +
      "lookup _etcd-client._tcp.example.com: no such host",
  );
});

test("a lower priority comes first, and what has no weight last among its equals", async () => {
  const lookUp = dns({
    "_etcd-client._tcp.example.com": [
      record("later", 1, { priority: 2 }),
      record("idle", 1, { priority: 1, weight: 0 }),
      record("first", 1, { priority: 1, weight: 5 }),
    ],
  });
  expect((await discover(QUERY, lookUp)).map(({ host }) => host)).toEqual(["first", "idle", "later"]);
});
