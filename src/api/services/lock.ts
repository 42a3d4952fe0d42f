import { KV } from "../../gen/etcdserverpb/kv_pb.ts";
import { Lock } from "../../gen/v3lockpb/lock_pb.ts";
import { Code, RpcError } from "../../transport/rpc/call/mod.ts";
import { implement } from "../implement.ts";
import { LeaseQueue, sessionLease } from "./lease_queue.ts";
import { withLocalClient } from "./local_client.ts";
import type { DerivedHost } from "./local_services.ts";

const SESSION_EXPIRED = new RpcError(Code.UNKNOWN, "mutex: session is expired");

export const lockService = implement(Lock, ({ local, member }: DerivedHost) => ({ local, member }), {
  lock: {
    access: "request",
    effect: "write",
    audit: ({ name }) => ({ keys: [{ use: "lock", key: name }] }),
    mayBlock: true,
    lastsAs: "queue",
    dropsEtcdCodes: true,
    handle: withLocalClient(async ({ name, lease }, client) => {
      const acquired = await new LeaseQueue(client, name).acquire(await sessionLease(client, lease));
      if (acquired === undefined) throw SESSION_EXPIRED;
      return { header: acquired.header, key: acquired.key };
    }),
  },
  // As in etcd, Unlock succeeds even if nothing was locked.
  unlock: {
    access: "request",
    effect: "write",
    audit: ({ key }) => ({ keys: [{ use: "unlock", key }] }),
    mayBlock: true,
    dropsEtcdCodes: true,
    handle: withLocalClient(async ({ key }, client) => {
      const { header } = await client.call(KV.method.deleteRange, { key });
      return { header };
    }),
  },
});
