/**
 * Sends every kind of request to a member whose values are all marked, and searches the responses for the marks. So a
 * new method that returns values is judged without being listed here.
 */
import { expect, test } from "bun:test";
import { latin1, utf8 } from "../../src/base/bytes.ts";
import { prefixSpan } from "../../src/base/key_spans.ts";
import { Auth } from "../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { Code, type MessageBody, RpcError } from "../../src/transport/rpc/call/call.ts";
import { startStream, startUnary } from "../../src/transport/rpc/call/local.ts";
import { type Shown, TestMember, type TestMemberOptions } from "../harness/member.ts";
import { SimulatedClock } from "../harness/simulated_clock.ts";
import { enableAccess, logIn } from "../harness/users.ts";
import { wholeMessage } from "../harness/whole_message.ts";
import { Random } from "../simulation/world/random.ts";
import { drawRequest, KEYS, LEASES, type Request } from "./access_oracle/requests.ts";

const CASE_COUNT = 2500;
/** After this many idle turns, a call is taken to have sent all that it will. */
const IDLE_TURNS = 10;
/** The mark is short enough for the excerpt of a search, and contains the texts that are searched for. */
const MARK = "<abcd>";
const CHOSEN = "b/1";

async function started(options: TestMemberOptions = {}): Promise<TestMember> {
  const clock = new SimulatedClock();
  const server = await clock.run(TestMember.begin({ ...options, clock, seed: 1 }));
  for (const ID of LEASES) await server.call(Lease.method.leaseGrant, { ID, TTL: 1_000_000n });
  return server;
}

/** Returns all that the request gets, including the events of the writes that `mark` makes while the call is open. */
async function responsesTo(server: TestMember, request: Request, shown: Shown, mark: () => Promise<unknown>) {
  let text = "";
  const take = (message: Uint8Array | MessageBody): void => void (text += latin1(wholeMessage(message)));
  const takeError = (error: Error): void => void (text += error.message);
  const wait = async (): Promise<void> => {
    for (let idleTurns = 0; idleTurns < IDLE_TURNS;) idleTurns = await server.clock.turn() ? 0 : idleTurns + 1;
  };
  const method = server.methods.get(request.path)!;
  let call: { cancel(cause: RpcError): void };
  if (method.kind === "unary") {
    const unary = call = startUnary(method, request.bytes, shown);
    unary.response.then(take, takeError);
  } else {
    const isServerStream = method.kind === "server_streaming";
    const stream = call = startStream(method, isServerStream ? request.bytes : undefined, shown);
    if (!isServerStream) stream.write(request.bytes);
    const read = async (): Promise<void> => {
      for (let message; (message = await stream.receive()) !== undefined;) take(message);
    };
    read().catch(takeError);
  }
  await wait();
  await mark();
  await wait();
  call.cancel(new RpcError(Code.CANCELED, "context canceled"));
  await server.clock.settle();
  return text;
}

function marker(server: TestMember, keys: readonly string[], shown?: Shown): () => Promise<unknown> {
  const success = keys.map((key) => ({
    request: { case: "requestPut" as const, value: { key: utf8(key), value: utf8(MARK), lease: LEASES[0] } },
  }));
  return async () => {
    await server.errorOf(Lease.method.leaseGrant, { ID: LEASES[0], TTL: 1_000_000n }, shown);
    await server.call(KV.method.txn, { success }, shown);
  };
}

test("a user with the roles keelson:monitor and keelson:compactor gets no value from any method", async () => {
  const server = await started();
  await enableAccess(server, { ann: [] });
  const root = await logIn(server, "root");
  for (const role of ["keelson:monitor", "keelson:compactor"]) {
    await server.call(Auth.method.roleAdd, { name: role }, root);
    await server.call(Auth.method.userGrantRole, { user: "ann", role }, root);
  }
  const ann = await logIn(server, "ann");
  const mark = marker(server, KEYS, root);
  await mark();
  const random = new Random(1);
  const untried = new Set(server.methods.keys());
  for (let i = 0; i < CASE_COUNT; i++) {
    const request = drawRequest(random);
    untried.delete(request.path);
    if (request.path.endsWith("/Logout")) continue;
    const text = await responsesTo(server, request, ann, mark);
    expect(text.includes(MARK) ? request.path : undefined).toBeUndefined();
  }
  expect([...untried]).toEqual([]);
  await server.stop();
}, 600_000);

test("every response with a chosen value has a line that names the reader, while its call is still open", async () => {
  const lines: string[] = [];
  const audit = { takesCalls: true, write: (fields: string) => void lines.push(`{${fields}}`) };
  const server = await started({ audit, auditedReads: [prefixSpan(utf8("b/"))] });
  const mark = marker(server, [CHOSEN]);
  await mark();
  const random = new Random(1);
  const disclosing = new Set<string>();
  for (let i = 0; i < CASE_COUNT; i++) {
    const request = drawRequest(random);
    if (request.path.includes(".Auth/")) continue;
    let written: string[] = [];
    lines.length = 0;
    const text = await responsesTo(server, request, {}, () => (written = [...lines], mark()));
    if (!text.includes(MARK)) continue;
    disclosing.add(request.path);
    const recorded = written.map((line) => JSON.parse(line)).filter(({ keys = [] }) => keys.some(readsChosen));
    expect(recorded).toMatchObject([{ method: request.path, code: "OK" }]);
  }
  expect([...disclosing].sort()).toEqual([
    "/etcdserverpb.KV/DeleteRange",
    "/etcdserverpb.KV/Put",
    "/etcdserverpb.KV/Range",
    "/etcdserverpb.KV/RangeStream",
    "/etcdserverpb.KV/Txn",
    "/etcdserverpb.Maintenance/Snapshot",
    "/etcdserverpb.Watch/Watch",
    "/keelson.v1.Inspect/History",
    "/keelson.v1.Inspect/Search",
    "/keelson.v1.Watch/Observe",
    "/keelson.v1.Watch/Watch",
    "/v3electionpb.Election/Leader",
    "/v3electionpb.Election/Observe",
  ]);
  await server.stop();
}, 600_000);

function readsChosen({ do: use, key, end }: { do: string; key: string; end?: string }): boolean {
  const covers = end === undefined ? key === CHOSEN : key <= CHOSEN && (end === "\0" || CHOSEN < end);
  return covers && (use === "read" || use === "watch");
}
