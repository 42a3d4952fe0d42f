/** Sample keys for `dev` and `demo`, which cover the typical uses of etcd. */

import { utf8 } from "../../base/bytes.ts";
import type { Caller } from "../../client/mod.ts";
import { KV, Lease } from "../../client/messages/mod.ts";

const DATA: Readonly<Record<string, string>> = {
  "greeting": "hello",
  "app/theme": "dark",
  "app/settings.json": '{"language":"en","limits":{"requests":100,"burst":20},"regions":["eu-1","us-2"]}',
  "app/features/search": "on",
  "app/features/export": "off",
  "deploy/web.yaml": "image: web:1.4.2\nreplicas: 2\nenv:\n  - LOG_LEVEL=info\n",
};

/** Nothing renews this lease, so its TTL is a year. */
const LEASE = { ID: 0x5eed0001n, TTL: 365n * 24n * 3600n } as const;

/** Registered services, and a lock that one of them holds. */
const LEASED_DATA: Readonly<Record<string, string>> = {
  "services/web/1": '{"host":"10.0.0.11","port":8080}',
  "services/web/2": '{"host":"10.0.0.12","port":8080}',
  "services/mail/1": '{"host":"10.0.0.21","port":25}',
  [`locks/sample/${LEASE.ID.toString(16)}`]: "",
};

export async function putDemoData(caller: Pick<Caller, "call">): Promise<void> {
  await caller.call(Lease.grant, LEASE);
  const success = Object.entries({ ...DATA, ...LEASED_DATA }).map(([key, value]) => ({
    request_put: { key: utf8(key), value: utf8(value), lease: key in LEASED_DATA ? LEASE.ID : 0n },
  }));
  await caller.call(KV.txn, { success });
}
