/** All watches of a client take one stream, which opening or closing one does not restart. */

import { afterAll, expect, test } from "bun:test";
import { Namespaces } from "../../src/client/messages/mod.ts";
import { type ClientOptions, connect } from "../../src/client/mod.ts";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { connectErrorContent } from "../../src/http/routes/mod.ts";
import { ownError } from "../../src/transport/rpc/call/errors.ts";
import { until } from "../harness/until.ts";
import { startServer } from "../http/support.ts";

const server = await startServer();
afterAll(() => server.stop());

type Send = (url: string, init: RequestInit) => Promise<Response>;

/** A client whose calls of `Watch` and `Change` go through the given functions, and are counted. */
function open({ Watch = fetch, Change = fetch }: Record<string, Send> = {}, options: ClientOptions = {}) {
  const counts: Record<string, number> = {};
  const etcd = connect(server.url, {
    ...options,
    fetch(url, init) {
      const name = url.slice(url.lastIndexOf("/") + 1);
      counts[name] = (counts[name] ?? 0) + 1;
      return ({ Watch, Change }[name] ?? fetch)(url, init);
    },
  });
  return { etcd, counts };
}

const refusal = (code: string, status: number): Send => () => Promise.resolve(Response.json({ code }, { status }));

const CONNECTION_LIMIT = utf8Text(connectErrorContent(ownError("CONNECTION_LIMIT_EXCEEDED")).body!);

test("hundreds of watches come and go on one stream, in calls of limited size", async () => {
  const { etcd, counts } = open();
  const key = (i: number) => `many/${i}/`.padEnd(300, "x");
  await using _ = etcd;
  await etcd.call(Namespaces.create, { name: utf8("many"), prefix: utf8("many/"), limits: { watchers: 201n } });
  const first = etcd.watch("many/");
  await first.begun;
  for (const round of ["1", "2"]) {
    const watches = Array.from({ length: 200 }, (_, i) => etcd.watch(key(i)));
    await Promise.all(watches.map(({ begun }) => begun));
    const revision = await etcd.put(key(199), round);
    for (const watch of [first, watches[199]]) expect((await watch.next()).value).toMatchObject({ revision });
    await Promise.all(watches.map((watch) => watch.return()));
  }
  expect(counts["Watch"]).toBe(1);
  expect(counts["Change"]).toBeLessThan(16);
});

/** A proxy's own response. */
const page = (status: number, body = "<html>"): Send => () => Promise.resolve(new Response(body, { status }));

function everyOther(send: Send): Send {
  let count = 0;
  return (url, init) => (count++ % 2 === 0 ? send : fetch)(url, init);
}

const losingResponses = everyOther((url, init) => fetch(url, init).then(() => Promise.reject(new Error("lost"))));

test.each([
  ["a change whose response is lost is made once", { Change: losingResponses }, 1],
  ["a stream that cannot be found is reopened", { Change: refusal("not_found", 404) }, 3],
  ["after a proxy's refusal a watch gets another stream", { Change: page(401) }, 3],
  ["a change that a proxy throttles is repeated", { Change: everyOther(page(429)) }, 1],
  ["a change that a proxy fails is repeated", { Change: everyOther(page(500)) }, 1],
  ["a stream is reopened if its change reaches a server without that RPC", { Change: page(404) }, 3],
  ["after a refusal a watch gets another stream", { Change: refusal("permission_denied", 403) }, 3],
])("%s, and no event is lost or repeated", async (name, sends, streamCount) => {
  const { etcd, counts } = open(sends);
  const seen: string[] = [];
  await using _ = etcd;
  for (const own of ["a", "b", "c"]) {
    const watch = etcd.watch(name);
    await watch.begun;
    void (async () => {
      for await (const event of watch) seen.push(own + (event.type === "put" && event.entry.text()));
    })();
    await etcd.put(name, own);
  }
  await until(() => seen.length >= 6, "all events have come");
  expect([seen.sort().join(), counts["Watch"]]).toEqual(["aa,ab,ac,bb,bc,cc", streamCount]);
});

test.each<[string, Send, string]>([
  ...[200, 400, 404, 408, 429, 500, 501, 521].map((
    status,
  ): [string, Send, string] => [`a proxy's ${status}`, page(status), ""]),
  ["a gateway's own JSON", page(503, '{"code":"NoBackend"}'), ""],
  ["a bare gRPC status", refusal("unknown", 500), ""],
  ["the limit of connections", page(429, CONNECTION_LIMIT), ""],
  ["a proxy's 401", page(401), "UNAUTHENTICATED"],
  ["a proxy's 403", page(403), "PERMISSION_DENIED"],
])("a running watch that reconnects, and gets %s, ends only if access is denied", async (name, send, status) => {
  const lost = new AbortController();
  const sends: Send[] = [(url, init) => fetch(url, { ...init, signal: lost.signal }), send];
  await using etcd = open({ Watch: (url, init) => (sends.shift() ?? fetch)(url, init) }).etcd;
  const watch = etcd.watch(name);
  await watch.begun;
  lost.abort();
  const revision = await etcd.put(name, "");
  expect(await watch.next().then(({ value }) => value?.revision, (error) => error.status)).toBe(status || revision);
  expect(sends).toEqual([]);
});
