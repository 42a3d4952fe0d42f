/**
 * The member that is attacked, and the client whose latency is measured. Each measurement gets a new member with the
 * same keys.
 */
import { cpSync, rmSync } from "node:fs";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Bystander } from "../bystander_process.ts";
import { bytes, Client } from "../../processes/client.ts";
import type { Context } from "../context.ts";
import type { Server } from "../server.ts";

const KEYS = 20_000;
const KEYS_PER_TXN = 100;
const VALUE_SIZE = 100;

/**
 * Both get a higher scheduling priority, if the system allows it. Otherwise the case would measure how much CPU time
 * the attacker and other processes leave them.
 */
const FIRST = [
  ...["setsid", "sh", "-c"],
  '{ echo -10 >/proc/self/autogroup; } 2>/dev/null; exec nice -n -10 "$@"',
  "sh",
];

export interface Subject {
  readonly server: Server;
  readonly tlsPort: number;
  readonly bystander: Bystander;
}

export class Subjects {
  readonly #context: Context;
  readonly #filled: string;
  readonly #port: number;
  readonly #tlsPort: number;

  static async create(context: Context): Promise<Subjects> {
    const server = context.server({ name: "filled" });
    await server.start();
    const client = await Client.open(server.port);
    for (let i = 0; i < KEYS; i += KEYS_PER_TXN) {
      const success = Array.from({ length: KEYS_PER_TXN }, (_, j) => ({
        request: {
          case: "requestPut" as const,
          value: { key: bytes(`key${String(i + j).padStart(8, "0")}`), value: context.random.bytes(VALUE_SIZE) },
        },
      }));
      await client.call(KV.method.txn, { success });
    }
    client.close();
    await server.stop("SIGTERM");
    return new Subjects(context, server.dataDirectory);
  }

  private constructor(context: Context, filled: string) {
    this.#context = context;
    this.#filled = filled;
    this.#port = context.takePort();
    this.#tlsPort = context.takePort();
  }

  /** The previous member must have been stopped. */
  async start(): Promise<Subject> {
    const port = this.#port;
    const tlsPort = this.#tlsPort;
    const dataDirectory = `${this.#filled}-copy`;
    rmSync(dataDirectory, { recursive: true, force: true });
    cpSync(this.#filled, dataDirectory, { recursive: true });
    const urls = `http://127.0.0.1:${port},https://127.0.0.1:${tlsPort}`;
    const flags = ["--auto-tls", "--listen-client-urls", urls, "--advertise-client-urls", urls];
    const server = this.#context.server({ name: "attacked", port, dataDirectory, flags, wrapper: FIRST });
    await server.start();
    return { server, tlsPort, bystander: await Bystander.start(this.#context, port, FIRST) };
  }
}
