/** A real member for the tests of a file, and a way to intercept the rollback engine's calls to it. */

import { afterAll, beforeAll } from "bun:test";
import { latin1, utf8 } from "../../../src/base/bytes.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import { KV, type TxnRequest } from "../../../src/client/messages/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import {
  type Cluster,
  currentRevision,
  historySource,
  type Plan,
  type PlanOptions,
  planRollback,
} from "../../../src/client/rollback/mod.ts";
import { startServer, type TestServer } from "../../http/support.ts";

export class World {
  etcd!: Client;
  #server!: TestServer;

  constructor() {
    beforeAll(async () => {
      this.#server = await startServer();
      this.etcd = connect(this.#server.url);
    });
    afterAll(async () => {
      this.etcd.close();
      await this.#server.stop();
    });
  }

  revision(): Promise<number> {
    return currentRevision(this.etcd, utf8("any"));
  }

  async state(prefix: string | Uint8Array): Promise<Record<string, string>> {
    const { etcd } = this;
    return Object.fromEntries((await etcd.list(prefix)).map((entry) => [latin1(entry.keyBytes), latin1(entry.bytes)]));
  }

  plan(name: string | Uint8Array, revision: number, options: Partial<PlanOptions> = {}): Promise<Plan> {
    const prefix = typeof name === "string" ? utf8(name) : name;
    return planRollback(this.etcd, historySource(this.etcd, prefix, revision), { prefix, ...options });
  }

  /** Transactions that write go through `handle`, which may send them. */
  intercepted(handle: (request: TxnRequest, send: () => Promise<unknown>) => Promise<unknown>): Cluster {
    return {
      call: (method, request, options) => {
        const send = () => this.etcd.call(method, request, options);
        const isWrite = method.path === KV.txn.path && "compare" in (request as object);
        return isWrite ? handle(request as unknown as TxnRequest, send) as ReturnType<typeof send> : send();
      },
    };
  }
}
