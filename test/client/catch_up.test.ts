/** Tests the reads of an observer whose watch has reconnected, at a scripted endpoint. */

import { expect, test } from "bun:test";
import { KV, WatchResponse } from "../../src/client/messages/mod.ts";
import { Client, EtcdError, type Transport } from "../../src/client/mod.ts";
import type { CallListener } from "../../src/client/transport.ts";
import { until } from "../harness/until.ts";

interface Opened {
  readonly path: string;
  readonly listener: CallListener;
  isCanceled: boolean;
}

test("an observer that must read all keys again cancels the read by which it would have caught up", async () => {
  const opened: Opened[] = [];
  const transport: Transport = {
    endpoint: "scripted",
    isBidirectional: true,
    mayRepeat: false,
    tellsUnsent: true,
    open(path, _, listener) {
      const call = { path, listener, isCanceled: false };
      opened.push(call);
      return { send() {}, end() {}, pause() {}, resume() {}, cancel: () => void (call.isCanceled = true) };
    },
    close() {},
  };
  const next = async (method: string): Promise<Opened> => {
    const find = () => opened.findIndex(({ path }) => path.endsWith(`/${method}`));
    await until(() => find() >= 0);
    return opened.splice(find(), 1)[0];
  };
  const respond = ({ listener }: Opened, revision: bigint): void => {
    listener.onMessage(KV.range.response.encode({ header: { revision } }));
    listener.onEnd(undefined);
  };
  await using etcd = new Client([transport], {});
  const observing = etcd.observe("key");
  respond(await next("Range"), 1n);
  using observed = await observing;
  (await next("Watch")).listener.onEnd(new EtcdError("UNAVAILABLE", "the connection was lost"));

  const { listener } = await next("Watch");
  const place = { header: { revision: 9n }, watch_id: 1n };
  listener.onMessage(WatchResponse.encode({ ...place, created: true }));
  const goal = await next("Range");
  listener.onMessage(WatchResponse.encode({ ...place, canceled: true, compact_revision: 5n }));
  respond(await next("Range"), 9n);
  await observed.until(({ isCurrent }) => isCurrent);
  expect([goal.isCanceled, observed.revision]).toEqual([true, 9]);
});
