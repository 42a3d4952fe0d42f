import { expect, test } from "bun:test";
import { clusterFromRecords, type ClusterQuery, type LookUp } from "../../../src/config/discovery/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { parseUrls } from "../../../src/cluster/membership/mod.ts";

const ADDRESSES: Readonly<Record<string, string>> = {
  "a.example.com": "10.0.0.1",
  "b.example.com": "10.0.0.2",
  "10.0.0.1": "10.0.0.1",
};

function query(peerUrl: string, records: Readonly<Record<string, readonly string[]>>): ClusterQuery {
  const lookUp: LookUp = (name) =>
    Object.hasOwn(records, name)
      ? Promise.resolve(records[name].map((host, i) => ({ name: `${host}.`, port: 2380, priority: i, weight: 1 })))
      : Promise.reject(Object.assign(new Error("none"), { code: "ENOTFOUND" }));
  return {
    domain: "example.com",
    suffix: "",
    name: "me",
    peerUrls: parseUrls([peerUrl]),
    network: {
      resolve: (host) =>
        Object.hasOwn(ADDRESSES, host) ? Promise.resolve([ADDRESSES[host]]) : Promise.reject(new Error("no such host")),
    },
    log: silentLogger,
    lookUp,
  };
}

const BOTH = ["a.example.com", "b.example.com"];

test("a member finds itself by its address, whatever the record calls it", async () => {
  const found = await clusterFromRecords(query("http://10.0.0.1:2380", { "_etcd-server._tcp.example.com": BOTH }));
  expect(found).toBe("me=http://a.example.com:2380,0=http://b.example.com:2380");
});

test("a host without an address is left out", async () => {
  const records = { "_etcd-server-ssl._tcp.example.com": ["gone.example.com", ...BOTH] };
  const found = await clusterFromRecords(query("https://b.example.com:2380", records));
  expect(found).toBe("0=https://a.example.com:2380,me=https://b.example.com:2380");
});

test("a member that no record leads to, or only with another scheme, does not start", async () => {
  const records = { "_etcd-server._tcp.example.com": BOTH };
  await expect(clusterFromRecords(query("http://10.0.0.1:9999", records))).rejects.toThrow(
    'cannot find local etcd member "me" in SRV records: none of example.com leads to ' +
      "--initial-advertise-peer-urls=http://10.0.0.1:9999",
  );
  await expect(clusterFromRecords(query("https://10.0.0.1:2380", records))).rejects.toThrow(
    "bootstrap at http://a.example.com:2380 from DNS for example.com has scheme mismatch with expected peer " +
      "https://10.0.0.1:2380",
  );
  await expect(clusterFromRecords(query("http://10.0.0.1:2380", {}))).rejects.toThrow(
    "dns lookup errors: lookup _etcd-server-ssl._tcp.example.com: no such host and " +
      "lookup _etcd-server._tcp.example.com: no such host",
  );
});
