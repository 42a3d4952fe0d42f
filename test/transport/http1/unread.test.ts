/** Input that a connection has read and cannot process yet counts in the budget, and is evicted when that is exceeded. */
import { expect, test } from "bun:test";
import { Budget } from "../../../src/transport/admission/mod.ts";
import type { Http1Exchange } from "../../../src/transport/http1/mod.ts";
import { ClientPort } from "./support.ts";

const LIMIT = 1 << 20;
const PUT = "PUT / HTTP/1.1\r\nHost: x\r\n";
const FILL = "a".repeat(50_000);
const SIZED_PUT = `${PUT}Content-Length: 1000000\r\n\r\n`;

/** The handler pauses at the first piece of a body, as one does that waits for memory. */
async function flood(input: string) {
  const exchanges: Http1Exchange[] = [];
  const port = new ClientPort((exchange) => {
    exchanges.push(exchange);
    exchange.onData(() => exchange.pause());
  }, new Budget(LIMIT));
  const clients = Array.from({ length: 50 }, () => port.connect());
  for (const client of clients) {
    client.send(input);
    await port.clock.settle();
  }
  return { ...port, clients, exchanges };
}

test.each([
  ["a head", `${PUT}x: ${FILL}`],
  ["no body", SIZED_PUT],
  ["one piece of a body", SIZED_PUT + FILL],
  ["several pieces", SIZED_PUT + FILL.repeat(4)],
  ["trailers", `${PUT}Transfer-Encoding: chunked\r\n\r\n0\r\nx: ${FILL}`],
])("of too many requests that stop after %s, the oldest get 429", async (_, input) => {
  const { budget, clock, clients } = await flood(input);
  expect(clients[0].received).toMatch(/^HTTP\/1.1 429 .*--max-buffered-bytes/s);
  expect(clients.at(-1)!.received).toBe("");
  const waitingCount = clients.filter(({ received }) => received === "").length;
  expect(budget.used).toBeWithin(0.99 * waitingCount * input.length, LIMIT);
  for (const client of clients) client.destroy();
  await clock.settle();
  expect(budget.used).toBe(0);
});

test("a complete request gets its own response when the input behind it is evicted, and no later one is read", async () => {
  const { clock, clients: [client], exchanges } = await flood(`${PUT}\r\n${SIZED_PUT}${FILL}`);
  client.send(`${PUT}\r\n`);
  exchanges[0].respond(204, []);
  exchanges[0].end();
  await clock.settle();
  expect(client.received).toBe("HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n");
  expect(exchanges.length).toBe(50);
});
