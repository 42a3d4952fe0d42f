import { connect } from "node:net";
import { afterAll, beforeAll, expect, test } from "bun:test";
import { startServer, type TestServer } from "../../support.ts";
import { type GatewayAnswer, gatewayAnswer } from "./answers.ts";
import recorded from "./recorded.json" with { type: "json" };
import { GATEWAY_REQUESTS } from "./requests.ts";

let server: TestServer;
beforeAll(async () => {
  server = await startServer();
});
afterAll(() => server.stop());

test("every request of the table is answered as etcd 3.7.1 answered it", async () => {
  expect(recorded).toHaveLength(GATEWAY_REQUESTS.length);
  const differences: unknown[] = [];
  for (const [index, request] of GATEWAY_REQUESTS.entries()) {
    const answer = await gatewayAnswer(server.url, request);
    const expected = recorded[index] as GatewayAnswer;
    if (!Bun.deepEquals(answer, expected)) differences.push({ request, expected, answer });
  }
  expect(differences).toEqual([]);
});

test.each(["/v3/kv/txn", "/etcdserverpb.KV/Txn"])(
  "%s refuses JSON of too many values before it reads them",
  async (path) => {
    // The last operation is invalid by itself.
    const body = `{"success":[${"{},".repeat(100_000)}{"requestPut":7}]}`;
    const answer = await fetch(server.url + path, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body,
    });
    expect([answer.status, await answer.text()]).toEqual([429, expect.stringContaining("may have 100000 values")]);
  },
);

test("a number is read in a time that grows with its length, not with its square", async () => {
  // With a quadratic cost, this would take minutes.
  const body = `{"key":"YQ==","limit":1.${"0".repeat(500_000)}1}`;
  const answer = await fetch(`${server.url}/v3/kv/range`, { method: "POST", body });
  expect([answer.status, (await answer.text()).slice(0, 70)]).toEqual([
    400,
    '{"code":3,"message":"proto: (line 1:23): invalid value for int64 field',
  ]);
});

test("over Connect a very long number is refused before it is read, and a value of digits is not", async () => {
  const digits = "1".repeat(500_000);
  const ask = (put: string) =>
    fetch(`${server.url}/etcdserverpb.KV/Txn`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: `{"success":[{"requestPut":{"key":"YQ==",${put}}}]}`,
    }).then((answer) => answer.text());
  expect(await ask(`"lease":"${digits}"`)).toContain("the value of lease is too long for a number");
  expect(await ask(`"value":"${digits}"`)).not.toContain("invalid_argument");
});

test("a watch response of several megabytes is one HTTP chunk", async () => {
  const post = (path: string, body: unknown) =>
    fetch(`${server.url}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  const key = btoa("large");
  const value = btoa("v".repeat(900_000));
  let revision = 0;
  for (let i = 0; i < 3; i++) revision = Number((await (await post("kv/put", { key, value })).json()).header.revision);
  const body = JSON.stringify({ create_request: { key, start_revision: revision - 2 } });
  const socket = connect(Number(new URL(server.url).port), "127.0.0.1").setEncoding("latin1");
  socket.write(`POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  let text = "";
  for await (const received of socket) {
    text += received;
    if (text.length > 3 * value.length && text.endsWith("\n\r\n")) break;
  }
  // Sizes and chunks alternate, and the first chunk confirms the watch.
  const [, , , chunk, ...rest] = text.split("\r\n\r\n")[1].split("\r\n");
  expect(rest).toEqual([""]);
  expect(JSON.parse(chunk).result.events).toMatchObject(Array(3).fill({ kv: { key, value } }));
});
