import { expect, test } from "bun:test";
import { utf8Text } from "../../../src/base/bytes.ts";
import { Backlog, BACKLOG_SIZE_MAX } from "../../../src/observability/log/backlog.ts";
import { until } from "../../harness/until.ts";

/** An output that takes `room` more bytes; then it is stalled, or broken. */
function open() {
  const output = { text: "", room: Infinity, isBroken: false };
  const backlog = new Backlog((bytes) => {
    if (output.room === 0 && output.isBroken) throw new Error("ENOSPC");
    const taken = bytes.subarray(0, Math.min(bytes.length, output.room));
    output.text += utf8Text(taken);
    output.room -= taken.length;
    return taken.length;
  });
  const add = (line: string, isFinal = false) => backlog.add(`${line}\n`, isFinal, (count) => `dropped ${count}\n`);
  return { output, backlog, add };
}

test("a line is written before the call returns, or whole and in order once the reader continues", async () => {
  const { output, backlog, add } = open();
  output.room = 6;
  for (const line of ["one", "two", "three"]) add(line);
  expect(output.text).toBe("one\ntw");
  output.room = Infinity;
  await until(() => output.text === "one\ntwo\nthree\n");
  expect(backlog.droppedCount).toBe(0);
});

test("lines beyond the limit are dropped, counted, and reported without waiting for another line", async () => {
  const { output, backlog, add } = open();
  output.room = 0;
  const line = "x".repeat(BACKLOG_SIZE_MAX / 4);
  for (let i = 0; i < 7; i++) add(line);
  expect([backlog.droppedCount, backlog.isDropping]).toEqual([3, true]);
  output.room = Infinity;
  await until(() => output.text === `${`${line}\n`.repeat(4)}dropped 3\n`);
  expect(backlog.isDropping).toBe(false);
});

test("the last line of a process is kept, and the process ends even if the reader never continues", () => {
  const { output, backlog, add } = open();
  output.room = 0;
  add("x".repeat(BACKLOG_SIZE_MAX));
  add("lost");
  add("fatal", true);
  backlog.finish();
  output.room = Infinity;
  backlog.finish();
  expect(output.text).toEndWith("x\ndropped 1\nfatal\n");
});

test("an output that fails costs lines, and the report starts on a line of its own", () => {
  const { output, backlog, add } = open();
  Object.assign(output, { room: 2, isBroken: true });
  add("one");
  add("two");
  output.room = Infinity;
  add("three");
  expect([output.text, backlog.droppedCount]).toEqual(["on\ndropped 2\nthree\n", 2]);
});

/** A file whose background writes take at most `room` bytes each, and wait for `disk`. */
function openFile() {
  const file = { text: "", room: Infinity, disk: Promise.resolve(), writeCount: 0 };
  const take = (bytes: Uint8Array) => (file.text += utf8Text(bytes), bytes.length);
  const backlog = new Backlog(take, async (bytes) => {
    file.writeCount++;
    await file.disk;
    return take(bytes.subarray(0, file.room));
  });
  const add = (line: string, isFinal = false) => backlog.add(`${line}\n`, isFinal, (count) => `dropped ${count}\n`);
  return { file, backlog, add };
}

test("a file gets its lines in the background, whole and in order after short writes", async () => {
  const { file, backlog, add } = openFile();
  file.room = 5;
  for (const line of ["one", "two", "three"]) add(line);
  expect(file.text).toBe("");
  await backlog.drain();
  expect([file.text, file.writeCount]).toEqual(["one\ntwo\nthree\n", 3]);
});

test("a stalled disk holds one write, and the lines beyond the limit are reported once it continues", async () => {
  const { file, backlog, add } = openFile();
  const stall = Promise.withResolvers<void>();
  const line = "x".repeat(BACKLOG_SIZE_MAX / 4);
  file.disk = stall.promise;
  add(line);
  await until(() => file.writeCount > 0);
  for (let i = 0; i < 6; i++) add(line);
  expect([file.text, file.writeCount, backlog.droppedCount]).toEqual(["", 1, 3]);
  stall.resolve();
  await until(() => file.text === `${`${line}\n`.repeat(4)}dropped 3\n`);
});

test("a failed background write costs its lines, and the next line reports them", async () => {
  const { file, backlog, add } = openFile();
  file.disk = { then: (_: unknown, reject: (error: Error) => void) => reject(new Error("ENOSPC")) } as Promise<void>;
  add("one");
  await until(() => backlog.droppedCount === 1);
  file.disk = Promise.resolve();
  add("two");
  await until(() => file.text === "dropped 1\ntwo\n");
});

test("a file has a fatal line and all before it when the call returns", async () => {
  const { file, backlog, add } = openFile();
  add("one");
  add("fatal", true);
  expect(file.text).toBe("one\nfatal\n");
  await backlog.drain();
  expect(file.text).toBe("one\nfatal\n");
});

test("an exiting process writes the lines itself if the thread pool never gets to them", async () => {
  const { file, backlog, add } = openFile();
  file.disk = new Promise(() => {});
  add("one");
  await backlog.drain();
  expect([file.text, file.writeCount]).toEqual(["one\n", 1]);
});
