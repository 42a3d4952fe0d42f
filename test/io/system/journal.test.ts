import { expect } from "bun:test";
import { openJournal } from "../../../src/io/system/journal.ts";
import { received } from "./datagrams.ts";
import { LINUX } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";

testWith([LINUX], "an entry reaches the journal with its fields", async () => {
  const socket = `@keelson-journal-${process.pid}`;
  const entry = await received(socket, async () => {
    const send = await openJournal(socket);
    expect(send({ PRIORITY: 6, MESSAGE: '{"msg":"ready"}' })).toBe(true);
  });
  expect(entry).toBe('PRIORITY=6\nMESSAGE={"msg":"ready"}\n');
});

testWith(
  [LINUX],
  "a machine without a journal is told of at the start, and one that goes away later costs no line",
  async () => {
    await expect(openJournal("@keelson-no-journal")).rejects.toThrow("can't find journal");
    const socket = `@keelson-short-journal-${process.pid}`;
    let send: Awaited<ReturnType<typeof openJournal>> | undefined;
    await received(socket, async () => void (send = await openJournal(socket)));
    expect(send!({ MESSAGE: "x" })).toBe(false);
  },
);
