/** On every protocol, a failed assertion ends the process, and any other exception is logged with its stack. */
import { afterAll, describe, expect, test } from "bun:test";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { until } from "../harness/until.ts";
import { ask, askHttp2 } from "./support.ts";

const child = spawn(process.execPath, [join(import.meta.dirname, "faulty_server.ts")], {
  stdio: ["pipe", "pipe", "inherit"],
});
afterAll(() => void child.kill("SIGKILL"));
const lines: string[] = [];
createInterface(child.stdout).on("line", (line) => lines.push(line));

/** Returns the first line that has `text`, or waits for it. */
async function lineWith(text: string): Promise<Record<string, unknown>> {
  return JSON.parse(await until(() => lines.find((line) => line.includes(text)), `a line with ${text}`));
}

async function openPort(settings: string): Promise<string> {
  lines.length = 0;
  child.stdin.write(`${settings}\n`);
  return (await lineWith('"url"')).url as string;
}

const UNARY = "/etcdserverpb.KV/Range";
const STREAM = "/v3electionpb.Election/Observe";
const BIDI = "/etcdserverpb.Watch/Watch";
const EMPTY_ENVELOPE = "\0\0\0\0\0";

const CALLS = [
  ["gRPC", "direct", askHttp2, UNARY, "grpc", EMPTY_ENVELOPE],
  ["a stream of gRPC", "direct", askHttp2, STREAM, "grpc", EMPTY_ENVELOPE],
  ["a bidirectional stream of gRPC", "direct", askHttp2, BIDI, "grpc", EMPTY_ENVELOPE],
  ["Connect", "direct", ask, UNARY, "proto", ""],
  ["Connect with JSON on HTTP/2", "direct", askHttp2, UNARY, "json", "{}"],
  ["Connect through the router", "router", ask, UNARY, "proto", ""],
  ["a stream of Connect", "direct", ask, STREAM, "connect+proto", EMPTY_ENVELOPE],
  ["a bidirectional stream of Connect", "direct", askHttp2, BIDI, "connect+proto", EMPTY_ENVELOPE],
  ["gRPC-Web", "direct", ask, UNARY, "grpc-web", EMPTY_ENVELOPE],
  ["gRPC-Web through the router", "router", ask, UNARY, "grpc-web", EMPTY_ENVELOPE],
  ["a stream of gRPC-Web", "direct", ask, STREAM, "grpc-web", EMPTY_ENVELOPE],
  ["the gateway", "direct", ask, "/v3/kv/range", "json", "{}"],
  ["a stream of the gateway", "direct", ask, "/v3/election/observe", "json", "{}"],
  ["a bidirectional stream of the gateway", "direct", ask, "/v3/watch", "json", "{}"],
  ["a get of /kv", "direct", ask, "/kv/a", "json", undefined],
  ["a list of /kv", "direct", ask, "/kv?prefix=a", "json", undefined],
  ["a watch of /kv", "direct", ask, "/kv/a?watch", "json", undefined],
] as const;

const MOMENTS = [
  "throws",
  "rejects",
  "cannot read its small response",
  "cannot read its large response",
  "cannot read the end of its response",
];

describe.each(["core", "front"])("on a %s thread", (thread) => {
  describe.each(CALLS)("%s", (name, route, ask, path, type, body) => {
    function call(url: string, authorization: string): Promise<unknown> {
      const headers = { "content-type": `application/${type}`, te: "trailers", authorization };
      // A response that has begun is broken off.
      return ask(url, path, { method: body === undefined ? "GET" : "POST", headers, body }).catch(() => {});
    }

    test.each(MOMENTS)(
      "logs a TypeError with its stack, and exits at a failed assertion, if its handler %s",
      async (moment) => {
        const url = await openPort(`${thread} ${route}`);
        const order = `${moment} (${name}, ${thread})`;
        await call(url, `compaction ${order}`);
        await call(url, `TypeError ${order}`);
        expect((await lineWith(`TypeError ${order}`)).stack).toMatch(/^TypeError: .*\n.*faulty_server\.ts/);
        void call(url, `assertion ${order}`);
        expect((await lineWith(`assertion ${order}`)).exitCode).toBe(1);
        expect(lines.filter((line) => line.includes(`TypeError ${order}`))).toHaveLength(1);
        expect(lines.filter((line) => line.includes("CompactedError"))).toEqual([]);
      },
    );
  });
});
