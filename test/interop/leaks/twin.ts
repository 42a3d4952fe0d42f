/** One of the two members, with its gRPC proxy and its administrator. */
import { join } from "node:path";
import {
  type DescMessage,
  type DescMethodUnary,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
} from "@bufbuild/protobuf";
import { Permission_Type } from "../../../src/gen/authpb/auth_pb.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import type { ResponseHeader } from "../../../src/gen/etcdserverpb/header_pb.ts";
import { KV, type RequestOp } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../src/gen/etcdserverpb/lease_pb.ts";
import { Namespaces } from "../../../src/gen/keelson/v1/namespace_pb.ts";
import { bytes, CallError, encode, pathOf, prefixEnd } from "../../processes/client.ts";
import { Connection } from "../../processes/connection.ts";
import { Process } from "../../processes/process.ts";
import type { Context } from "../context.ts";
import type { Server } from "../process.ts";
import * as data from "./data.ts";
import type { Draw } from "./draw.ts";
import type { Target } from "./protocols.ts";

const FLAGS = [
  ...["--http-keys", "--bcrypt-cost=4", "--auth-token-ttl=100000", "--unsafe-no-fsync", "--log-level=error"],
  // Every call is listed as slow, also those of the administrator.
  "--warning-unary-request-duration=1us",
  `--max-request-bytes=${data.LIMITS.requestSize}`,
  `--max-txn-ops=${data.LIMITS.txnOperations}`,
  `--max-buffered-bytes=${data.LIMITS.bufferedSize}`,
];
const FILLING_KEY_COUNT = 32;

export const CALLERS: readonly string[] = ["anonymous", "invalid", ...Object.keys(data.USERS)];
export type Endpoint = "member" | "proxy";

export interface Program {
  readonly command: string;
  /** Further flags of the member. */
  readonly flags: readonly string[];
}

export class Twin {
  readonly #member: Server;
  readonly #proxy: Process;
  readonly #ports: Record<Endpoint, number>;
  /** The source of all that differs from the other twin. */
  readonly #draw: Draw;
  readonly #privateName: string;
  readonly #tokens = new Map([["invalid", "abcdefghijklmnop.1"]]);
  readonly #connections = new Map<string, Connection>();

  constructor(context: Context, { command, flags }: Program, privateName: string, draw: Draw) {
    const { directory, settings } = context;
    this.#draw = draw;
    this.#privateName = privateName;
    this.#ports = { member: context.takePort(), proxy: context.takePort() };
    // Equal advertised addresses give the twins equal member and cluster IDs.
    const ports = { clientPort: this.#ports.member, peerPort: context.takePort(), advertisedPort: settings.port + 90 };
    const environment = { ETCD_ROOT_PASSWORD: data.MARKER };
    this.#member = context.server("subject", { command, ...ports, environment, flags: [...FLAGS, ...flags] });
    this.#proxy = context.adopt(new Process(join(directory, `proxy-${this.#ports.proxy}.log`)));
  }

  async start(): Promise<void> {
    const privateName = this.#privateName;
    await this.#member.start();
    await this.logIn("root");
    await this.#addUser(privateName, data.MARKER, { [data.MARKER]: Permission_Type.READWRITE });
    for (const [name, prefixes] of Object.entries(data.USERS)) await this.#addUser(name, data.PASSWORD, prefixes);
    await this.#logIn();
    for (const ID of data.PRIVATE_LEASES) await this.asRoot(Lease.method.leaseGrant, { ID, TTL: data.TTL });
    // Each also has a public key, which comes first, so that one readable key is not taken for the whole lease.
    await this.asRoot(KV.method.txn, { success: data.PRIVATE_LEASES.map((id) => data.put(`public/${id}`, "a", id)) });
    await this.write(data.PRIVATE_LEASES.map((id) => data.put(`${privateName}/${data.MARKER}/${id}`, data.MARKER, id)));
    await this.#addNamespaces(privateName);

    this.#proxy.launch([
      ...this.#member.command.split(/\s+/),
      ...["grpc-proxy", "start", "--endpoints", this.#member.endpoint],
      ...["--listen-addr", `127.0.0.1:${this.#ports.proxy}`],
    ]);
    await this.#proxy.listensAt(this.#ports.proxy);
  }

  async stop(): Promise<void> {
    for (const connection of this.#connections.values()) connection.close();
    await Promise.all([this.#proxy.stop("SIGKILL"), this.#member.stop("SIGKILL")]);
    this.#member.wipe();
  }

  async target(endpoint: Endpoint, caller: string): Promise<Target> {
    const port = this.#ports[endpoint];
    const key = `${endpoint} ${caller}`;
    if (this.#connections.get(key)?.isClosed !== false) this.#connections.set(key, await Connection.open(port));
    return {
      url: `http://127.0.0.1:${port}`,
      connection: this.#connections.get(key)!,
      token: this.#tokens.get(caller),
    };
  }

  /** Changes private keys, in one revision with `shared`. */
  async write(shared: readonly RequestOp[]): Promise<ResponseHeader> {
    const success = [...data.privateWrites(this.#draw, this.#privateName), ...shared];
    const { header } = await this.asRoot(KV.method.txn, { success });
    return header!;
  }

  /** Restores what the tenant may have revoked, deleted or filled, so that its requests keep succeeding. */
  async resetTenant(): Promise<void> {
    // A new connection, because root's leases count for the tenant whose keys its connection has used.
    const { connection } = await this.target("member", "root");
    connection.close();
    await connection.closed;
    const { leases } = await this.asRoot(Lease.method.leaseLeases, {});
    for (const ID of data.OPEN_LEASES) {
      if (!leases.some((lease) => lease.ID === ID)) await this.asRoot(Lease.method.leaseGrant, { ID, TTL: data.TTL });
    }
    await this.asRoot(KV.method.deleteRange, { key: bytes(data.OWN_FOLDER), rangeEnd: prefixEnd(data.OWN_FOLDER) });
    await this.write(data.OWN_KEYS.map((key) => data.put(key, "a")));
  }

  /** Restarts the member with a quota that private keys fill, and waits until it has found the largest of them. */
  async fillQuota(): Promise<void> {
    const size = data.LIMITS.requestSize / 2;
    for (let i = 0; i < FILLING_KEY_COUNT; i++) {
      await this.asRoot(KV.method.txn, { success: [data.put(`${data.MARKER}/${i}`, data.MARKER.padEnd(size))] });
    }
    await this.#member.stop();
    this.#member.spawn(`--quota-backend-bytes=${FILLING_KEY_COUNT * size}`, "--log-level=warn");
    await this.#member.ready();
    await this.#member.logs("largest-prefixes");
    await this.#logIn();
  }

  putOfPrivateValue(key: string): RequestOp {
    return data.put(key, data.privateValue(this.#draw));
  }

  async asRoot<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
  ): Promise<MessageShape<O>> {
    const { connection, token } = await this.target("member", "root");
    const fields: [string, string][] = token === undefined ? [] : [["token", token]];
    const { status, answer } = await connection.unary(pathOf(method), encode(method.input, request), fields);
    if (answer === undefined) throw new CallError(method.name, status.code, status.message);
    return fromBinary(method.output, answer);
  }

  async #addUser(name: string, password: string, prefixes: Readonly<Record<string, Permission_Type>>): Promise<void> {
    await this.asRoot(Auth.method.userAdd, { name, password });
    await this.asRoot(Auth.method.roleAdd, { name });
    await this.asRoot(Auth.method.userGrantRole, { user: name, role: name });
    for (const [prefix, permType] of Object.entries(prefixes)) {
      const perm = { permType, key: bytes(prefix), rangeEnd: prefixEnd(prefix) };
      await this.asRoot(Auth.method.roleGrantPermission, { name, perm });
    }
  }

  async #logIn(): Promise<void> {
    for (const name of ["root", ...Object.keys(data.USERS)]) await this.logIn(name);
  }

  async logIn(name: string): Promise<void> {
    const password = name === "root" ? data.MARKER : data.PASSWORD;
    this.#tokens.set(name, (await this.asRoot(Auth.method.authenticate, { name, password })).token);
  }

  /** The private tenants' limits differ, and leave space for the administrator's writes. */
  async #addNamespaces(privateName: string): Promise<void> {
    const { create, updateChild } = Namespaces.method;
    const name = bytes("tenants");
    const keys = BigInt(50 + this.#draw.below(100));
    await this.asRoot(create, { name: bytes(privateName), prefix: bytes(`${privateName}/`), limits: { keys } });
    // This tenant is at its limit, which only root may learn.
    const full = `full/${data.MARKER}/`;
    await this.asRoot(create, { name: bytes(data.MARKER), prefix: bytes(full), limits: { keys: 1n } });
    await this.write([data.put(full, data.MARKER)]);
    await this.asRoot(create, { name, prefix: bytes("tenants/"), each: true, limits: data.TENANT_LIMITS });
    await this.asRoot(updateChild, { child: bytes("b"), update: { name, newKeys: { case: "keys", value: keys } } });
  }
}
