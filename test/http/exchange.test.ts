import { expect, test } from "bun:test";
import type { Context } from "hono";
import { Budget } from "../../src/transport/admission/budget.ts";
import { createRefusalApp } from "../../src/http/app/mod.ts";
import { HTTP_REQUEST_COST, type HttpApp } from "../../src/http/exchange/mod.ts";
import { http2Handler } from "../../src/http/server/engines.ts";
import { systemClock } from "../../src/io/system/mod.ts";
import { tryLater } from "../../src/transport/rpc/call/mod.ts";
import { exchangeApplication } from "../../src/transport/rpc/http2/mod.ts";
import { FrameType } from "../../src/transport/rpc/common/mod.ts";
import { frame, makeServer, RawPeer, requestFields, uint32 } from "../transport/rpc/peer.ts";
import { until } from "../harness/until.ts";
import { appOf } from "./support.ts";

const REFUSAL = createRefusalApp(tryLater("TOO_MANY_HTTP_REQUESTS"), undefined);

function applicationOf(app: HttpApp) {
  return exchangeApplication(http2Handler((request) => request.tryAdmit() ? app : REFUSAL, systemClock));
}

test("the body of an answer is cancelled, though its client left before there was one", async () => {
  let isCancelled = false;
  const route = () => {
    peer.send(frame(FrameType.RST_STREAM, 0, 1, uint32(8)));
    return Promise.resolve(new Response(new ReadableStream({ cancel: () => void (isCancelled = true) })));
  };
  const application = applicationOf(appOf(route));
  const peer: RawPeer = new RawPeer(makeServer({ application }).server);
  peer.request(1, requestFields("/"), true);
  await peer.settled();
  expect(isCancelled).toBe(true);
});

test("a request counts for as long as it is served, and one for which there is no room is refused", async () => {
  let served = 0;
  const route = () => {
    served++;
    return new Promise<Response>(() => {});
  };
  const application = applicationOf(appOf(route));
  const budget = new Budget(1 << 20);
  const { server, clock } = makeServer({ application, budget });
  const peer: RawPeer = new RawPeer(server);
  for (let id = 1; id < 200; id += 2) peer.request(id, requestFields("/"), true);
  const frames = await peer.settled();
  expect(served).toBeGreaterThan(5);
  expect(served * HTTP_REQUEST_COST).toBeLessThan(1 << 20);
  const refused = frames.filter(({ type, payload }) =>
    type === FrameType.HEADERS && peer.decode(payload)[":status"] === "503"
  );
  expect(refused.length).toBe(100 - served);
  peer.stream.listener!.onClose();
  await clock.settle();
  expect(budget.used).toBe(0);
});

test("a client that expects 100 Continue gets it before it sends the body", async () => {
  const route = async ({ req }: Context) => new Response(await req.arrayBuffer());
  const application = applicationOf(appOf(route));
  const peer = new RawPeer(makeServer({ application }).server);
  const statuses = async () =>
    (await peer.settled()).filter(({ type }) => type === FrameType.HEADERS)
      .map(({ payload }) => peer.decode(payload)[":status"]);
  peer.request(1, requestFields("/", [["expect", "100-Continue"]]));
  expect(await statuses()).toEqual(["100"]);
  peer.data(1, Uint8Array.of(1), true);
  await until(async () => (await statuses()).includes("200"));
});
