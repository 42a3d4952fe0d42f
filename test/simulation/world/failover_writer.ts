/** A client that stays with one machine, sends several writes at a time, and never retries. */

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { utf8 } from "../../../src/base/bytes.ts";
import { AuthenticateRequestSchema, AuthenticateResponseSchema } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { PutRequestSchema, TxnRequestSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { type RpcError, startUnary, type UnaryMethod } from "../../../src/transport/rpc/call/mod.ts";
import { withToken } from "../../harness/users.ts";
import { CANCELED, type Shown, startCall } from "./connection.ts";
import type { Machine, Process } from "./machine.ts";
import type { Random } from "./random.ts";
import type { World } from "./world.ts";

const PAUSE_MS = 350;
const BURST_MAX = 3;
/** A client with so many open calls sends no more. */
const OPEN_MAX = 8;
const IMPATIENT_SHARE = 0.05;
const LOGIN_MS = 3000;

export interface Write {
  /** No other write has this key. */
  readonly key: string;
  readonly process: Process;
  /** The password that its token was issued for. */
  readonly password: string;
  readonly beganMs: number;
  /** When its caller left, if it did. */
  canceledMs?: number;
  end?: { readonly ms: number; readonly error: string | undefined };
}

export class FailoverWriter {
  /** In the order in which they were sent. */
  readonly writes: Write[] = [];
  readonly machine: Machine;
  readonly user: string;
  /** The newest that the administrator has set. */
  password: string;
  /** While this is set, it sends nothing. */
  isResting = false;
  readonly #world: World;
  readonly #random: Random;
  #login: { readonly password: string; readonly shown: Shown } | undefined;

  constructor(world: World, machine: Machine, random: Random) {
    this.#world = world;
    this.machine = machine;
    this.#random = random;
    this.user = this.password = machine.name;
  }

  start(): void {
    this.#world.scheduler.after(this.#random.exponential(PAUSE_MS), () => this.#act());
  }

  /** Makes it log in again before its next write. */
  forgetToken(): void {
    this.#login = undefined;
  }

  #act(): void {
    const { process } = this.machine;
    if (this.isResting || !process?.isReady || !process.isPublished) return this.start();
    if (this.#login === undefined) return this.#logIn(process);
    const openCount = this.writes.filter((write) => write.process === process && write.end === undefined).length;
    for (let left = Math.min(this.#random.within(1, BURST_MAX), OPEN_MAX - openCount); left > 0; left--) {
      this.#write(process);
    }
    this.start();
  }

  #logIn(process: Process): void {
    const { user: name, password } = this;
    const bytes = toBinary(AuthenticateRequestSchema, create(AuthenticateRequestSchema, { name, password }));
    const options = { path: "/etcdserverpb.Auth/Authenticate", bytes, timeoutMs: LOGIN_MS };
    startCall(this.#world, process, options, (answer) => {
      if (answer) {
        this.#login = { password, shown: withToken(fromBinary(AuthenticateResponseSchema, answer).token) };
      }
      this.start();
    });
  }

  /** Calls arrive without a delay, so that they keep their order as on one connection. */
  #write(process: Process): void {
    const { scheduler, story } = this.#world;
    const login = this.#login!;
    const key = `${this.user}/${this.writes.length}`;
    const write: Write = { key, process, password: login.password, beganMs: scheduler.nowMs };
    this.writes.push(write);
    const put = create(PutRequestSchema, { key: utf8(key) });
    const txn = create(TxnRequestSchema, { success: [{ request: { case: "requestPut", value: put } }] });
    const [name, bytes] = this.#random.chance(0.7)
      ? ["Put", toBinary(PutRequestSchema, put)]
      : ["Txn", toBinary(TxnRequestSchema, txn)];
    const patienceMs = this.#random.chance(IMPATIENT_SHARE) ? this.#random.between(5, 500) : undefined;
    const end = (error: string | undefined): void => {
      write.end = { ms: scheduler.nowMs, error };
      story.tell(() => `${key}, sent at ${write.beganMs.toFixed(0)} ms: ${error ?? "done"}`);
      if (error === INVALID_TOKEN && this.#login === login) this.#login = undefined;
    };
    process.time.run(0, () => {
      const method = process.methods.get(`/etcdserverpb.KV/${name}`) as UnaryMethod;
      const call = startUnary(method, bytes, { ...login.shown, budget: process.budget });
      call.response.then(() => end(undefined), (error: RpcError) => end(error.message));
      if (patienceMs === undefined) return;
      process.time.run(patienceMs, () => {
        if (call.isClosed) return;
        write.canceledMs = scheduler.nowMs;
        call.cancel(CANCELED);
      });
    });
  }
}

export const TOO_MANY_REQUESTS = "etcdserver: too many requests";
export const INVALID_TOKEN = "etcdserver: invalid auth token";
