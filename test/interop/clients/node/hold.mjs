/** Holds a lease and a watch, with no retry logic of its own: `node hold.mjs URLS CA USER PASSWORD PREFIX TTL`. */
import { readFileSync } from "node:fs";
import { Etcd3 } from "etcd3";

const [urls, ca, username, password, prefix, ttl] = process.argv.slice(2);
const client = new Etcd3({
  hosts: urls.split(","),
  credentials: { rootCertificate: readFileSync(ca) },
  auth: { username, password },
});

const lease = client.lease(Number(ttl));
lease.on("keepaliveSucceeded", ({ ID }) => console.log(`renewed ${ID}`));
lease.on("keepaliveFailed", (error) => console.log(`lease error: ${error.message}`));
lease.on("lost", (error) => {
  throw error;
});
await lease.grant();

const watcher = await client.watch().prefix(prefix).create();
watcher.on("put", ({ key }) => console.log(key.toString()));
