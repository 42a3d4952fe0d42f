/** The application of cases/degraded_clients.ts: `node leaseholder.mjs URLS MEMBER_ID TTL CERTIFICATES`. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { Etcd3 } from "etcd3";

const [urls, member, ttl, folder] = process.argv.slice(2);
const [rootCertificate, certChain, privateKey] = urls.startsWith("https")
  ? ["ca.crt", "client.crt", "client.key"].map((name) => readFileSync(`${folder}/${name}`))
  : [];
const client = new Etcd3({
  hosts: urls.split(","),
  credentials: rootCertificate && { rootCertificate, certChain, privateKey },
});

// The client chooses the member of a keep-alive stream, so leases are granted until one is renewed at the given member.
while (true) {
  const lease = client.lease(Number(ttl));
  const [{ ID, header }] = await once(lease, "keepaliveSucceeded");
  if (header.member_id === member) {
    lease.on("lost", () => console.log("lost"));
    console.log(`lease ${ID}`);
    break;
  }
  lease.release();
}

for (;; await setTimeout(100)) {
  await client.put("etcd3").value("").options({ deadline: Date.now() + 20_000 }).then(
    () => console.log(`served ${Date.now()}`),
    (error) => console.log(`failed ${Date.now()} ${error.message}`),
  );
}
