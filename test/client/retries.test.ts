/**
 * Tests which calls are retried, at which endpoint and with which token. The rules are those of Go's client, and the
 * endpoints are scripted.
 */

import { expect, spyOn, test } from "bun:test";
import { Caller, type CallerOptions, EtcdError, type Transport } from "../../src/client/mod.ts";
import { Auth, KV, Lease, type Method } from "../../src/client/messages/mod.ts";
import type { CallListener, Headers, TransportCall } from "../../src/client/transport.ts";
import { delay, until } from "../harness/until.ts";

type Answer = EtcdError | Uint8Array;

class ScriptedEndpoint implements Transport {
  readonly endpoint = "scripted";
  readonly isBidirectional = true;
  readonly mayRepeat = false;
  readonly tellsUnsent: boolean;
  readonly calls: { readonly method: string; readonly token: string | undefined }[] = [];
  probeResponse: Answer = DONE;
  probeDelayMs = 0;
  probeCount = 0;
  isClosed = false;
  another?: () => Transport;
  readonly #answer: (method: string, token: string | undefined) => Answer;

  constructor(answer: (method: string, token: string | undefined) => Answer, tellsUnsent = true) {
    this.#answer = answer;
    this.tellsUnsent = tellsUnsent;
  }

  open(path: string, headers: Headers, listener: CallListener): TransportCall {
    const method = path.slice(path.lastIndexOf("/") + 1);
    const token = headers.find(([name]) => name === "token")?.[1];
    const isProbe = method === "Check";
    let isGivenUp = false;
    const answer = () => {
      if (isGivenUp) return;
      const given = isProbe ? this.probeResponse : this.#answer(method, token);
      if (given instanceof Uint8Array) listener.onMessage(given);
      listener.onEnd(given instanceof Uint8Array ? undefined : given);
    };
    return {
      send: () => {},
      end: () => {
        if (!isProbe) this.calls.push({ method, token });
        else this.probeCount++;
        if (isProbe && this.probeDelayMs > 0) setTimeout(answer, this.probeDelayMs);
        else queueMicrotask(answer);
      },
      cancel: () => void (isGivenUp = true),
      pause: () => {},
      resume: () => {},
    };
  }

  close(): void {
    this.isClosed = true;
  }
}

const DONE = new Uint8Array(0);

/** Fails `count` times, then succeeds. */
function failing(count: number, error: EtcdError): ScriptedEndpoint {
  let left = count;
  return new ScriptedEndpoint(() => left-- > 0 ? error : DONE);
}

const unavailable = new EtcdError("UNAVAILABLE", "the connection was lost");
const unsent = new EtcdError("UNAVAILABLE", "connection refused", { isUnsent: true });
const noLeader = new EtcdError("UNAVAILABLE", "etcdserver: no leader");
const learner = new EtcdError("FAILED_PRECONDITION", "etcdserver: rpc not supported for learner");
const compacted = new EtcdError("OUT_OF_RANGE", "etcdserver: mvcc: required revision has been compacted");

/** Whether a call is retried, by error and method. */
const RULES: readonly (readonly [error: EtcdError, method: Method<object, object>, isRepeated: boolean])[] = [
  [unavailable, KV.range, true],
  [unavailable, KV.put, false],
  [unavailable, KV.txn, false],
  [unavailable, KV.deleteRange, false],
  [unavailable, KV.compact, false],
  [unavailable, Lease.grant, true],
  [unavailable, Lease.revoke, true],
  [noLeader, KV.range, true],
  [noLeader, KV.put, false],
  [compacted, KV.range, false],
  [learner, KV.put, true],
  [learner, KV.range, true],
  [unsent, KV.range, true],
  [unsent, KV.put, true],
  [new EtcdError("DEADLINE_EXCEEDED", "context deadline exceeded"), KV.range, true],
  [new EtcdError("DEADLINE_EXCEEDED", "context deadline exceeded"), KV.put, false],
  [new EtcdError("RESOURCE_EXHAUSTED", "etcdserver: too many requests"), KV.range, false],
];

for (const [error, method, isRepeated] of RULES) {
  const name = method.path.slice(method.path.lastIndexOf("/") + 1);
  test(`${name} after "${error.message}" is ${isRepeated ? "made again, at the next endpoint" : "not made again"}`, async () => {
    const first = failing(Infinity, error);
    const second = failing(0, error);
    const outcome = await new Caller([first, second], {}).call(method, {}).then(() => undefined, (reason) => reason);
    expect(outcome).toBe(isRepeated ? undefined : error);
    expect([first.calls.length, second.calls.length]).toEqual([1, isRepeated ? 1 : 0]);
  });
}

test("a call that was not repeated leaves its endpoint to those after it", async () => {
  const first = failing(Infinity, unavailable);
  const second = failing(0, unavailable);
  const caller = new Caller([first, second], {});
  await expect(caller.call(KV.put, {})).rejects.toBe(unavailable);
  await caller.call(KV.put, {});
  expect(second.calls.length).toBe(1);
});

test("where nobody can be reached the call ends after the time for connecting, but not before all were asked", async () => {
  const endpoints = [failing(Infinity, unsent), failing(Infinity, unsent), failing(Infinity, unsent)];
  await expect(new Caller(endpoints, { connectTimeoutMs: 0 }).call(KV.put, {})).rejects.toBe(unsent);
  expect(endpoints.map(({ calls }) => calls.length)).toEqual([1, 1, 1]);
});

test("a call that joins the search of another still has its own time for connecting", async () => {
  const endpoints = [failing(0, unsent), failing(0, unsent)];
  for (const endpoint of endpoints) endpoint.probeResponse = unsent;
  let nowMs = 0;
  using _ = spyOn(performance, "now").mockImplementation(() => nowMs);
  const caller = new Caller(endpoints, { connectTimeoutMs: 5000 });
  const first = caller.call(KV.put, {}).catch(({ code }) => code);
  await delay(0);
  nowMs = 4000;
  const second = caller.call(KV.put, {});
  nowMs = 5000;
  expect(await first).toBe("UNAVAILABLE");
  endpoints[0].probeResponse = DONE;
  await second;
  expect(endpoints.map(({ calls }) => calls.length)).toEqual([1, 0]);
});

test("an unknown name is not tried again, but the other endpoints are", async () => {
  const cause = Object.assign(new Error("getaddrinfo ENOTFOUND nowhere"), { code: "ENOTFOUND" });
  const unknown = new EtcdError("UNAVAILABLE", cause.message, { cause, isUnsent: true });
  await expect(new Caller([failing(Infinity, unknown)], {}).call(KV.range, {})).rejects.toBe(unknown);
  await new Caller([failing(Infinity, unknown), failing(0, unknown)], {}).call(KV.range, {});
});

test.each([["is lost", unavailable], ["has no leader", noLeader]])(
  "a write is not sent to an endpoint whose probe finds that it %s",
  async (_, response) => {
    const first = new ScriptedEndpoint(() => response, false);
    const second = new ScriptedEndpoint(() => DONE, false);
    first.probeResponse = response;
    await new Caller([first, second], {}).call(KV.put, {});
    expect([first.calls.length, second.calls.length]).toEqual([0, 1]);
  },
);

test.each(
  [
    ["etcdserver: user name is empty", "INVALID_ARGUMENT", [1, 0]],
    ["etcdserver: request timed out", "UNAVAILABLE", [0, 1]],
  ] as const,
)("etcd is probed with a member list, which ends with '%s'", async (text, status, puts) => {
  const etcd = new ScriptedEndpoint((method) => method === "MemberList" ? new EtcdError(status, text) : DONE);
  etcd.probeResponse = new EtcdError("NOT_FOUND", "unknown service");
  const endpoints = [etcd, failing(0, unavailable)];
  await new Caller(endpoints, {}).call(KV.put, {});
  expect(etcd.calls[0].method).toBe("MemberList");
  expect(endpoints.map(({ calls }) => calls.filter(({ method }) => method === "Put").length)).toEqual([...puts]);
});

test("if no endpoint has a leader, a write gets their own refusal", async () => {
  const endpoints = [failing(Infinity, noLeader), failing(Infinity, noLeader)];
  for (const endpoint of endpoints) endpoint.probeResponse = noLeader;
  await expect(new Caller(endpoints, {}).call(KV.put, {})).rejects.toBe(noLeader);
});

test.concurrent("a write prefers a distant member to one without a leader", async () => {
  const near = failing(Infinity, noLeader);
  const distant = failing(0, noLeader);
  near.probeResponse = noLeader;
  distant.probeDelayMs = 700;
  await new Caller([near, distant], {}).call(KV.put, {});
  expect([near.calls.length, distant.calls.length]).toEqual([0, 1]);
});

test.concurrent.each([["keeps its connection through an election", 1200, 0], [
  "leaves a partitioned member",
  60_000,
  1,
]])(
  "with one URL, the client %s",
  async (_, outageMs, newCount) => {
    const member: ScriptedEndpoint = new ScriptedEndpoint(() => member.probeResponse);
    let openedCount = 0;
    member.probeResponse = noLeader;
    member.another = () => (openedCount++, failing(0, noLeader));
    const timer = setTimeout(() => member.probeResponse = DONE, outageMs);
    const caller = new Caller([member], {});
    await Promise.all([caller.persist(() => caller.call(KV.range, {}), undefined), delay(2800)]);
    expect([openedCount, member.isClosed]).toEqual([newCount, newCount > 0]);
    clearTimeout(timer);
    caller.close();
  },
  20_000,
);

/** An endpoint with authentication that accepts one token at a time. */
class Guarded extends ScriptedEndpoint {
  valid = 0;

  constructor(refusal = "etcdserver: invalid auth token") {
    super((method, token) => {
      if (method === "Authenticate") return Auth.authenticate.response.encode({ token: String(this.valid) });
      return token === String(this.valid) ? DONE : new EtcdError("UNAUTHENTICATED", refusal);
    });
  }

  get logins(): number {
    return this.calls.filter(({ method }) => method === "Authenticate").length;
  }
}

const PASSWORD: CallerOptions = { user: "root", password: "secret" };

test("logs in once for all calls, and once more when the token is refused", async () => {
  const endpoint = new Guarded();
  const caller = new Caller([endpoint], PASSWORD);
  await Promise.all(Array.from({ length: 5 }, () => caller.call(KV.put, {})));
  expect(endpoint.logins).toBe(1);
  endpoint.valid++;
  await Promise.all(Array.from({ length: 5 }, () => caller.call(KV.put, {})));
  expect(endpoint.logins).toBe(2);
});

test("a member that has forgotten the token is kept, and one that refuses a new token too is left", async () => {
  const [first, second] = [new Guarded(), new Guarded()];
  const caller = new Caller([first, second], PASSWORD);
  await caller.call(KV.put, {});
  first.valid++;
  await caller.call(KV.put, {});
  expect([first.logins, second.calls.length]).toEqual([2, 0]);
  await new Caller([first, second], { token: () => "0" }).call(KV.put, {});
  expect(second.calls).toEqual([{ method: "Put", token: "0" }]);
});

test("a member is kept if the tokens that it has just issued are revoked", async () => {
  let revokedCount = 0;
  const first = new ScriptedEndpoint((method) => {
    if (method === "Authenticate") return Auth.authenticate.response.encode({ token: String(revokedCount) });
    return revokedCount++ < 3 ? new EtcdError("UNAUTHENTICATED", "etcdserver: invalid auth token") : DONE;
  });
  const second = new Guarded();
  await new Caller([first, second], PASSWORD).call(KV.put, {});
  expect([first.calls.at(-1), second.calls]).toEqual([{ method: "Put", token: "3" }, []]);
});

test("a call that is given up while it logs in takes no other with it", async () => {
  const endpoint = new Guarded();
  const caller = new Caller([endpoint], PASSWORD);
  const abort = new AbortController();
  const first = caller.call(KV.put, {}, { signal: abort.signal });
  const second = caller.call(KV.put, {});
  abort.abort();
  await expect(first).rejects.toMatchObject({ code: "CANCELED" });
  await second;
});

test("without access control nobody logs in twice", async () => {
  const disabled = new EtcdError("FAILED_PRECONDITION", "etcdserver: authentication is not enabled");
  const endpoint = new ScriptedEndpoint((method) => method === "Authenticate" ? disabled : DONE);
  const caller = new Caller([endpoint], PASSWORD);
  for (let i = 0; i < 3; i++) await caller.call(KV.range, {});
  expect(endpoint.calls.map(({ method }) => method)).toEqual(["Authenticate", "Range", "Range", "Range"]);
});

test("a token that was given is not renewed", async () => {
  await expect(new Caller([new Guarded()], { token: "old" }).call(KV.range, {})).rejects.toMatchObject({
    code: "etcdserver: invalid auth token",
  });
});

test("a client with a certificate tries again when somebody has changed users meanwhile", async () => {
  const endpoint = failing(1, new EtcdError("INVALID_ARGUMENT", "etcdserver: revision of auth store is old"));
  await new Caller([endpoint], {}).call(KV.put, {});
  expect(endpoint.calls.length).toBe(2);
});

test("a stream hears of a signal that is aborted already, and leaves nothing on one that is not", async () => {
  const caller = new Caller([failing(0, unavailable)], {});
  const read = async (signal: AbortSignal) => {
    for await (const _ of caller.stream(KV.rangeStream, {}, { signal }));
  };
  await expect(read(AbortSignal.abort())).rejects.toMatchObject({ code: "CANCELED" });
  const { signal } = new AbortController();
  let listeners = 0;
  const add = signal.addEventListener.bind(signal);
  const remove = signal.removeEventListener.bind(signal);
  signal.addEventListener = (...args: Parameters<typeof add>) => (listeners++, add(...args));
  signal.removeEventListener = (...args: Parameters<typeof remove>) => (listeners--, remove(...args));
  await read(signal);
  expect(listeners).toBe(0);
});

test("a refusal does not say that a write was not applied, if an earlier attempt may have been", async () => {
  const errors = [unavailable, new EtcdError("PERMISSION_DENIED", "etcdserver: permission denied")];
  const caller = new Caller([new ScriptedEndpoint(() => errors.shift()!)], {});
  await expect(caller.call(Lease.revoke, {})).rejects.toMatchObject({ reason: "PERMISSION_DENIED", applied: "maybe" });
});

test("a closed client refuses calls at once", async () => {
  const endpoint = failing(0, unavailable);
  const caller = new Caller([endpoint], {});
  caller.close();
  await expect(caller.call(KV.range, {})).rejects.toMatchObject({ code: "CANCELED", message: "the client was closed" });
  expect(endpoint.calls.length).toBe(0);
});

test("only etcd's own refusal has the reason PERMISSION_DENIED, not a proxy's", () => {
  const reasonOf = (message: string) => new EtcdError("PERMISSION_DENIED", message).reason;
  expect(["etcdserver: permission denied", "RBAC: access denied"].map(reasonOf)).toEqual([
    "PERMISSION_DENIED",
    "FORBIDDEN",
  ]);
});

test(
  "with one URL, a write waits for a new connection if the member is known to have lost its leader",
  async () => {
    const member = failing(1, noLeader);
    const other = failing(0, noLeader);
    member.another = () => other;
    const caller = new Caller([member], {});
    member.probeResponse = noLeader;
    await expect(caller.call(KV.deleteRange, {})).rejects.toBe(noLeader);
    await until(() => member.probeCount > 0, "the member is probed");
    await caller.call(KV.put, {});
    expect([member, other].map(({ calls }) => calls.map(({ method }) => method))).toEqual([["DeleteRange"], ["Put"]]);
    caller.close();
  },
  30_000,
);

test("a member without a leader is not left for one that cannot be reached", async () => {
  const lost = failing(Infinity, unsent);
  const leaderless = new ScriptedEndpoint((method) => method === "Range" ? DONE : noLeader);
  const caller = new Caller([lost, leaderless], {});
  await caller.call(KV.range, {});
  await expect(caller.call(KV.put, {}, { requiresLeader: true })).rejects.toBe(noLeader);
  await caller.call(KV.range, {});
  expect(lost.calls.length).toBe(1);
  caller.close();
});
