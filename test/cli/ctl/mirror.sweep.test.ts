import { afterAll, beforeAll, expect, test } from "bun:test";
import { startServer, type TestServer } from "../../http/support.ts";
import { until } from "../../harness/until.ts";
import { runTool } from "../tool.ts";

let source: TestServer;
let destination: TestServer;
beforeAll(async () => {
  [source, destination] = await Promise.all([startServer(), startServer()]);
});
afterAll(() => Promise.all([source.stop(), destination.stop()]));

async function at(server: TestServer, ...args: string[]): Promise<string> {
  const { code, out, error } = await runTool([...args, "--endpoints", `127.0.0.1:${server.port}`], {
    program: "keelson",
  });
  expect([args, code, error]).toEqual([args, 0, ""]);
  return out;
}

/** Resolves once a running mirror has copied everything and follows changes: it has passed on a put and a delete. */
async function caughtUp(from: string, to: string): Promise<void> {
  await at(source, "put", `${from}marker`, "x");
  await until(async () => await at(destination, "get", `${to}marker`) !== "");
  await at(source, "del", `${from}marker`);
  await until(async () => await at(destination, "get", `${to}marker`) === "");
}

/** Mirrors one prefix to another until it has caught up, and returns the revision at which the next one continues. */
async function mirror(from: string, to: string, ...more: string[]): Promise<string> {
  const flags = ["--prefix", from, ...to === "" ? ["--no-dest-prefix"] : ["--dest-prefix", to], ...more];
  const { code, error } = await runTool(
    ["make-mirror", `127.0.0.1:${destination.port}`, "--endpoints", `127.0.0.1:${source.port}`, ...flags],
    { program: "etcdctl", interruptWhen: () => caughtUp(from, to) },
  );
  expect([flags, code]).toEqual([flags, 130]);
  return /to continue: --rev (\d+)/.exec(error)![1];
}

test("keys are copied as they are, then as they change, and the next mirror goes on where one ended", async () => {
  for (let index = 0; index < 300; index++) await at(source, "put", `app/${index}`, `value ${index}`);
  await at(source, "put", "other", "not this one");
  const next = await mirror("app/", "copy/");
  expect(await at(destination, "get", "copy/", "--prefix", "--count-only", "-w", "fields")).toContain('"Count" : 300');
  expect(await at(destination, "get", "copy/299")).toBe("copy/299\nvalue 299\n");
  expect(await at(destination, "get", "other")).toBe("");

  await at(source, "del", "app/1", "app/2", "--range");
  await at(source, "put", "app/new", "later");
  await mirror("app/", "copy/", "--rev", next);
  expect(await at(destination, "get", "copy/new")).toBe("copy/new\nlater\n");
  expect(await at(destination, "get", "copy/1")).toBe("");
});

test("changes travel while it runs, and without a prefix where that is asked for", async () => {
  const mirrored = mirror("live/", "");
  await at(source, "put", "live/key", "on its way");
  await mirrored;
  expect(await at(destination, "get", "key")).toBe("key\non its way\n");
});

test("a destination that refuses connections ends it before anything is copied", async () => {
  const { code, error } = await runTool(
    ["make-mirror", "127.0.0.1:1", "--endpoints", `127.0.0.1:${source.port}`, "--dial-timeout", "1s"],
    { program: "etcdctl" },
  );
  expect([code, error]).toEqual([1, expect.stringContaining("127.0.0.1:1 refuses connections")]);
});
