/** The application of cases/degraded_clients.ts: `bun leaseholder.ts grpc|reads|fetch URLS MEMBER_ID TTL CERTIFICATES`. */
import { readFileSync } from "node:fs";
import { connect as connectGrpc } from "../../../../src/client/grpc/mod.ts";
import { Maintenance } from "../../../../src/client/messages/mod.ts";
import { type Client, connect } from "../../../../src/client/mod.ts";

const [protocol, urls, member, ttl, folder] = process.argv.slice(2);
const read = (name: string) => readFileSync(`${folder}/${name}`, "utf8");
const tls = urls.startsWith("https") && { ca: read("ca.crt"), cert: read("client.crt"), key: read("client.key") };

/** The client takes the member that responds first, so clients are created until one has taken the given member. */
async function clientAtMember(): Promise<Client> {
  while (true) {
    const etcd = protocol !== "fetch"
      ? connectGrpc(urls.split(","), tls ? { tls } : {})
      : connect(urls.split(","), tls ? { fetch: (url, init) => fetch(url, { ...init, tls }) } : {});
    const { header } = await etcd.call(Maintenance.status, {});
    if (`${header!.member_id}` === member) return etcd;
    await etcd.close();
  }
}

const etcd = await clientAtMember();
const lease = await etcd.lease(Number(ttl));
lease.lost.addEventListener("abort", () => console.log("lost"));
console.log(`lease ${lease.id}`);
for (;; await Bun.sleep(100)) {
  // A client that only reads does not check its member before a call, as a writer does.
  const options = { signal: AbortSignal.timeout(20_000) };
  await (protocol === "reads" ? etcd.get(protocol, options) : etcd.put(protocol, "", options)).then(
    () => console.log(`served ${Date.now()}`),
    (error) => console.log(`failed ${Date.now()} ${error.message}`),
  );
}
