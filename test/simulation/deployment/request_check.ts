/** Each member of a whole cluster serves leases, watches and transactions, and not only the ledger's puts and reads. */

import { utf8 } from "../../../src/base/bytes.ts";
import { type Init, KV, Lease, type Method } from "../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../src/client/mod.ts";
import type { Clients } from "./clients.ts";
import { isExplainedBySpace } from "./errors.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";
import { Connection } from "./trials/connection.ts";

const TTL = 60n;
/** For the events of writes that the same member has acknowledged. */
const EVENTS_MS = 2000;

export async function checkRequests(site: Site, clients: Clients): Promise<void> {
  await Promise.all(
    site.machines.slice(0, site.size).map(async (machine) => {
      // Unlike `site.call`, it retries nothing.
      const connection = new Connection(site, machine.computer.address);
      try {
        await useLeasedKey(site, machine, connection);
      } catch (error) {
        if (!(error instanceof Error && error.cause instanceof EtcdError)) throw error;
        // The ledger's writers may have exhausted this member meanwhile, or taken the last space. Then a put is refused too.
        const isRefusal = error.cause.status === "RESOURCE_EXHAUSTED";
        const isExplained = isExplainedBySpace(site, error.cause);
        if (isExplained && (!isRefusal || await clients.write(machine) instanceof EtcdError)) return;
        site.fail("refused", `${error.message} fails in a whole cluster: ${error.cause.message}`);
      } finally {
        connection.close();
      }
    }),
  );
}

/** Watches a new key, creates it on a lease, and revokes that. Rejects with the first EtcdError as the cause. */
async function useLeasedKey(site: Site, { name }: Machine, connection: Connection): Promise<void> {
  const served = <Response>(what: string, response: Response | EtcdError): Response => {
    if (response instanceof EtcdError) throw new Error(`${what} to ${name}`, { cause: response });
    return response;
  };
  const call = async <Request, Response>(method: Method<Request, Response>, request: Init<Request>) =>
    served(method.path, await connection.call(method, request));
  const expect = (what: string, found: unknown, wanted: unknown): void => {
    if (`${found}` !== `${wanted}`) site.fail("response", `${what} on ${name}: ${found}, instead of ${wanted}`);
  };
  const key = utf8(`/leased/${name}/${site.nowMs.toFixed(0)}`);
  const [watch, created] = await connection.watch(key);
  expect("a new watcher is canceled", served("a watch request", created).canceled, false);
  const { ID } = await call(Lease.grant, { TTL });
  // The default comparison is that the version is 0.
  const create = {
    compare: [{ key }],
    success: [{ request_put: { key, lease: ID } }],
    failure: [{ request_range: { key } }],
  };
  const first = await call(KV.txn, create);
  const second = await call(KV.txn, create);
  expect("two creations of one key succeed", [first.succeeded, second.succeeded], [true, false]);
  expect("the lease of a key", second.responses[0]?.response_range?.kvs[0]?.lease, ID);
  expect("the TTL after a keep-alive", (await call(Lease.keepAlive, { ID })).TTL, TTL);
  expect("the keys of a lease", (await call(Lease.timeToLive, { ID, keys: true })).keys, [key]);
  const revoked = await call(Lease.revoke, { ID });
  expect("the keys that a revoked lease leaves", (await call(KV.range, { key })).count, 0n);
  const events = () => watch.responses.flatMap(({ events }) => events);
  await site.until(EVENTS_MS, 20, () => Promise.resolve(events().length >= 2));
  const revisions = [first, revoked].map(({ header }) => header!.revision);
  expect("the revisions of a watcher's events", events().map(({ kv }) => kv!.mod_revision), revisions);
  site.coverage.count("leases, watches and transactions checked");
}
