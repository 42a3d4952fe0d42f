/** Which clients count as stalled while calls wait for memory. */
import { expect, spyOn, test } from "bun:test";
import { Budget, type BudgetShare, Reservation, STALL_MS, Use } from "../../src/transport/admission/mod.ts";
import { until } from "../harness/until.ts";
import { RawConnection, startServer } from "./support.ts";

const CREATE = '{"create_request":{"key":"YQ=="}}';

const upgrade = (path: string): string =>
  `GET ${path} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n` +
  `Sec-WebSocket-Key: a\r\n\r\n\x81${String.fromCharCode(0x80 | CREATE.length)}\0\0\0\0${CREATE}`;

test("an unfinished request is ended, but not a silent watcher whose event waits for memory", async () => {
  const budget = new Budget(16 << 20);
  const shares: BudgetShare[] = [];
  const server = await startServer({ budget, adopt: (stream, share) => (shares.push(share), stream) });
  const open = async (request: string, response: string): Promise<RawConnection> => {
    const connection = new RawConnection(server.port);
    connection.send(request);
    await connection.until((text) => text.includes(response));
    return connection;
  };
  const chunked = `Transfer-Encoding: chunked\r\n\r\n${CREATE.length.toString(16)}\r\n${CREATE}\r\n`;
  const watchers = [
    await open(upgrade("/v3/watch"), "created"),
    await open(`POST /v3/watch HTTP/1.1\r\nHost: x\r\n${chunked}`, "created"),
  ];
  const unfinished = await open(upgrade("/v3/kv/range"), "101");
  for (const share of shares) new Reservation(share, Use.RESULT).tryHold(1000);
  for (const port of [1, 2]) void new Reservation(budget.share(`other:${port}`), Use.CONVERSION).expect(budget.limit);

  using sweeps = spyOn(budget, "pollStuck");
  await until(() => sweeps.mock.calls.length > 0);
  const now = performance.now.bind(performance);
  using _ = spyOn(performance, "now").mockImplementation(() => now() + STALL_MS);
  await unfinished.closed();
  expect([budget.refusals.bytes, ...watchers.map(({ isClosed }) => isClosed)]).toEqual([1, false, false]);
  await server.stop();
});
