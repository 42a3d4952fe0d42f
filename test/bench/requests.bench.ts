/**
 * What the main thread does for a get and for a put, from the service to the answer and without a transport:
 * `bun test/bench/requests.bench.ts [requests]`. Prints microseconds of that thread's processor time per request (Linux
 * tells it), those of the quickest tenth of all rounds, since other programs on the machine disturb the rest. Capacity is
 * the inverse: this thread is the one that everything waits for.
 */
import {
  create,
  type DescMessage,
  type DescMethodUnary,
  fromBinary,
  type MessageInitShape,
  toBinary,
} from "@bufbuild/protobuf";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { services } from "../../src/api/mod.ts";
import { Budget } from "../../src/transport/admission/budget.ts";
import { utf8 } from "../../src/base/bytes.ts";
import { WireWriter } from "../../src/base/varint.ts";
import { Permission_Type } from "../../src/gen/authpb/auth_pb.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { silentLogger } from "../../src/io/log.ts";
import type { Method, UnaryCall } from "../../src/transport/rpc/call/call.ts";
import { callUnary, type UnaryMethod } from "../../src/transport/rpc/call/local.ts";
import { systemClock, systemCrypto, systemDisk, systemEntropy } from "../../src/io/system/mod.ts";
import { Member } from "../../src/member/mod.ts";
import { MEMBER_DEFAULTS } from "../harness/member.ts";

const requests = Number(process.argv[2] ?? 300_000);
const ROUND = 5000;
/** Requests that come in one turn. */
const TURN = 100;
const KEYS = 10_000;

const directory = mkdtempSync(join(tmpdir(), "keelson-bench-"));
const member = await Member.start({
  ...MEMBER_DEFAULTS,
  disk: systemDisk,
  clock: systemClock,
  entropy: systemEntropy,
  name: "bench",
  dataDirectory: directory,
  walSegmentSize: 64 << 20,
  peerUrls: ["http://localhost:2380"],
  clientUrls: ["http://localhost:2379"],
  clusterToken: "bench",
  warningApplyMs: () => 1000,
  onFatal: (reason) => {
    throw reason;
  },
});
const methods = services(member, {
  txnOperationsMax: 128,
  requestSizeMax: 1 << 20,
  watchProgressIntervalMs: 600_000,
  clock: systemClock,
  crypto: systemCrypto,
  log: silentLogger,
  warningUnaryMs: () => 10_000,
});

function method(name: string): Extract<Method, { kind: "unary" }> {
  const found = methods.find(({ path }) => path === `/etcdserverpb.KV/${name}`);
  if (found?.kind !== "unary") throw new Error(`${name} is not served`);
  return found;
}

/** Nanoseconds for which the main thread has run. */
function threadNs(): number {
  return Number(readFileSync(`/proc/self/task/${process.pid}/schedstat`, "utf8").split(" ", 1)[0]);
}

const budget = new Budget().share("bench");
let answered = 0;
let onTurnAnswered = () => {};

/** What calls show: a token, once access control is enabled. */
const shown = new Map<string, string>();

class Call implements UnaryCall {
  readonly path = "";
  readonly metadata = { get: (name: string) => shown.get(name), entries: () => [] };
  readonly peer = "bench";
  readonly certificate = undefined;
  readonly deadlineMs = Infinity;
  readonly budget = budget;
  isClosed = false;
  onCancel(): void {}
  reply(): void {
    this.isClosed = true;
    if (++answered % TURN === 0) onTurnAnswered();
  }
  replyBody(): void {
    throw new Error("an answer is larger than it should be");
  }
  fail(code: number, message: string): void {
    throw new Error(`${code} ${message}`);
  }
}

async function measure(name: string, method: Extract<Method, { kind: "unary" }>, messages: Uint8Array[]) {
  const rounds: number[] = [];
  let startNs = threadNs();
  for (let next = 0; next < requests;) {
    const turn = new Promise<void>((resolve) => onTurnAnswered = resolve);
    for (let i = 0; i < TURN; i++) void method.handle(new Call(), messages[next++ % messages.length]);
    await turn;
    if (next % ROUND > 0) continue;
    const nowNs = threadNs();
    rounds.push(nowNs - startNs);
    startNs = nowNs;
  }
  const quickest = rounds.sort((a, b) => a - b).slice(0, Math.ceil(rounds.length / 10));
  const ns = quickest.reduce((sum, round) => sum + round, 0) / (quickest.length * ROUND);
  console.log(`${name}: ${(ns / 1000).toFixed(2)} us`);
}

/** Returns the token of a user who may read and write everything by a role. */
async function enableAccess(): Promise<string> {
  const call = async <I extends DescMessage, O extends DescMessage>(
    { name, input, output }: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
  ) => {
    const path = `/etcdserverpb.Auth/${name}`;
    const method = methods.find((method) => method.path === path) as UnaryMethod;
    return fromBinary(output, await callUnary(method, toBinary(input, create(input, request))));
  };
  const { userAdd, userGrantRole, roleAdd, roleGrantPermission, authEnable, authenticate } = Auth.method;
  const user = { name: "user", password: "secret" };
  const perm = { permType: Permission_Type.READWRITE, key: new Uint8Array(1), rangeEnd: new Uint8Array(1) };
  await call(userAdd, user);
  await call(userAdd, { ...user, name: "root" });
  await call(roleAdd, { name: "all" });
  await call(roleGrantPermission, { name: "all", perm });
  await call(userGrantRole, { user: "user", role: "all" });
  await call(userGrantRole, { user: "root", role: "root" });
  await call(authEnable, {});
  return (await call(authenticate, user)).token;
}

/** Key, and value if there is one: both messages begin alike. */
function message(key: string, value?: Uint8Array): Uint8Array {
  const writer = new WireWriter(512);
  writer.bytesField(1, utf8(key));
  if (value !== undefined) writer.bytesField(2, value);
  return writer.finish();
}

const keys = Array.from({ length: KEYS }, (_, i) => String(i).padStart(32, "0"));
const value = new Uint8Array(256).fill(120);
await measure("put", method("Put"), keys.map((key) => message(key, value)));
await measure("get", method("Range"), keys.map((key) => message(key)));
shown.set("token", await enableAccess());
await measure("put with access control", method("Put"), keys.map((key) => message(key, value)));
await measure("get with access control", method("Range"), keys.map((key) => message(key)));
await member.stop();
rmSync(directory, { recursive: true });
process.exit(0);
