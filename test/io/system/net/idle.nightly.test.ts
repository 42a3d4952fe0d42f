import { describe, expect, test } from "bun:test";
import { delay, until } from "../../../harness/until.ts";
import { listen, PAIRS } from "./pairs.ts";

describe.each(PAIRS)("%s", (_name, open) => {
  test("a stream that waits for its client costs no CPU time, however the client has left it", async () => {
    const unread = await open();
    const unreadRecorder = listen(unread.stream);
    unread.stream.pause();
    unread.client.end("unread");
    const ended = await open();
    listen(ended.stream);
    ended.stream.pause();
    ended.client.write("unread");
    ended.stream.end();
    ended.client.end();
    const full = await open();
    listen(full.stream);
    full.client.pause();
    full.stream.write(new Uint8Array(50_000_000));
    // The garbage of earlier tests may be collected meanwhile. A stream that polls would keep every interval busy.
    await until(async () => {
      const before = process.cpuUsage();
      await delay(500);
      const { user, system } = process.cpuUsage(before);
      return (user + system) / 1000 < 250;
    }, "half a second with little CPU time");
    expect(unreadRecorder.events).toEqual([]);
  });
});
