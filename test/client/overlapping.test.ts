/** Overlapping updates through one handle end with the last value, and cost one request each. */

import { afterAll, describe, expect, test } from "bun:test";
import * as v from "valibot";
import { latin1 } from "../../src/base/bytes.ts";
import { ConnectTransport } from "../../src/client/connect_transport.ts";
import { GrpcTransport } from "../../src/client/grpc/mod.ts";
import { Client, connect, type Transport, ValueError } from "../../src/client/mod.ts";
import { until } from "../harness/until.ts";
import { startServer } from "../http/support.ts";

const server = await startServer();
const direct = connect(server.url);
afterAll(() => direct.close().then(() => server.stop()));

const VALUES = ["a", "b", "a", "c", "c", "d", "e", "a"];

describe.each([["Connect", ConnectTransport], ["gRPC", GrpcTransport]] as const)("over %s", (protocol, Kind) => {
  let count = 0;

  /** A client, a key of its own, and the requests that have named that key. */
  function open() {
    const key = `${protocol}/${++count}`;
    const sent: { method: string; text: string }[] = [];
    const transport: Transport = new Kind(server.url);
    const openCall = transport.open.bind(transport);
    transport.open = (path, headers, listener) => {
      const call = openCall(path, headers, listener);
      const send = (message: Uint8Array) => {
        if (latin1(message).includes(key)) sent.push({ method: path.split("/")[2], text: latin1(message) });
        call.send(message);
      };
      return { ...call, send };
    };
    const etcd = new Client([transport], {});
    return { etcd, key, sent, [Symbol.asyncDispose]: () => etcd.close() };
  }

  test.each(["proclaim", "put of a registration"])("each %s is one request, and the last value stays", async (kind) => {
    await using own = open();
    const { etcd, key, sent } = own;
    const handle = await (kind === "proclaim" ? etcd.election(key).campaign("") : etcd.register(key, ""));
    await until(() => sent.some(({ method }) => method === "Watch"), "the handle watches its key");
    sent.length = 0;
    for (let round = 0; round < 3; round++) {
      await Promise.all(VALUES.map((value) => "put" in handle ? handle.put(value) : handle.proclaim(value)));
    }
    expect(await direct.get(handle.key)).toMatchObject({ value: VALUES.at(-1), version: 1 + 3 * VALUES.length });
    expect(sent.length).toBe(3 * VALUES.length);
  });

  test.each(["its own", "a given"])("on %s lease, release follows earlier proclamations", async (kind) => {
    await using own = open();
    const { etcd, key } = own;
    const held = await etcd.election(key).campaign("", kind === "a given" ? { lease: await etcd.lease(60) } : {});
    const calls = [...VALUES.map((value) => held.proclaim(value)), held.release()];
    expect(held.lost.aborted).toBe(true);
    await Promise.all(calls);
    expect(await direct.get(held.key)).toBeUndefined();
  });

  test("a signal takes a proclamation out of the queue, and close ends all", async () => {
    await using own = open();
    const held = await own.etcd.election(own.key).campaign("");
    const giveUp = new AbortController();
    const outcomes = (calls: Promise<void>[]) => Promise.all(calls.map((call) => call.catch(({ code }) => code)));
    const first = outcomes([held.proclaim("a"), held.proclaim("b", { signal: giveUp.signal }), held.proclaim("c")]);
    giveUp.abort();
    expect(await first).toEqual([undefined, "CANCELED", undefined]);
    expect(await direct.get(held.key)).toMatchObject({ value: "c", version: 3 });
    const last = outcomes(VALUES.map((value) => held.proclaim(value)));
    await own.etcd.close();
    expect(await last).toEqual(VALUES.map(() => "CANCELED"));
  });

  test("the client's next write does not pass that of a handle", async () => {
    await using own = open();
    const { etcd, key, sent } = own;
    const view = etcd.view(key, v.string());
    const held = await etcd.election(key).campaign("");
    const registration = await etcd.register(key, "");
    await Promise.all([
      ...[view.put("-a", "<<1>>"), view.put("-a", "<<2>>"), view.delete("<<3>>")],
      ...[registration.put("<<4>>"), held.proclaim("<<5>>"), etcd.put(`${key}-b`, "<<6>>")],
    ]);
    expect(sent.map(({ text }) => /<<(\d)>>/.exec(text)?.[1]).join("")).toBe("123456");
  });

  test("a slow schema holds back the later writes of that name, and no others", async () => {
    await using own = open();
    const { etcd, key, sent } = own;
    const slow = Promise.withResolvers<boolean>();
    const isValid = (text: string) => text === "slow" ? slow.promise : text !== "bad";
    const view = etcd.view(key, v.pipeAsync(v.string(), v.checkAsync(isValid)));
    const calls = [
      view.put("a", "slow"),
      view.put("a", "bad").catch((e) => e),
      view.delete("a"),
      view.put("a", "last"),
    ];
    await view.put("b", "other");
    slow.resolve(true);
    expect((await Promise.all(calls))[1]).toBeInstanceOf(ValueError);
    expect(sent.map(({ method, text }) => /"(\w+)"/.exec(text)?.[1] ?? method))
      .toEqual(["other", "slow", "DeleteRange", "last"]);
  });

  test("each update of a key is one read and one write", async () => {
    await using own = open();
    const { etcd, key, sent } = own;
    const view = etcd.view(key, v.string());
    await Promise.all(VALUES.map((value) => view.update("", (text = "") => text + value)));
    expect(sent.length).toBe(2 * VALUES.length);
    expect(await view.get("")).toBe(VALUES.join(""));
  });
});
