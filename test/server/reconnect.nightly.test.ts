/** Which clients a member without a quorum asks to reconnect. */

import { expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { Agent, request } from "node:http";
import { connect } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { pathOf } from "../../src/transport/rpc/call/mod.ts";
import { freePorts } from "../harness/free_ports.ts";
import { until } from "../harness/until.ts";
import { ask } from "../http/support.ts";
import { Process } from "../processes/process.ts";
import { builtExecutable } from "../runner/mod.ts";

type Probe = readonly [method: string, path: string, type?: string, body?: string];

const RANGE = pathOf(KV.method.range);
const JSON_KEY = '{"key":"YQ=="}';
const FRAMED_KEY = "\0\0\0\0\x03\n\x01a";
const WATCH: Probe = ["GET", "/kv/a?watch"];
const WEB: Probe = ["POST", RANGE, "application/grpc-web+proto", FRAMED_KEY];
const MOVED: Probe[] = [WATCH, WEB, ["POST", RANGE, "application/json", JSON_KEY]];
const WEB_SERIALIZABLE: Probe = ["POST", `${RANGE}?serializable`, WEB[2], "\0\0\0\0\x05\n\x01a\x38\x01"];
const KEPT: Probe[] = [WEB_SERIALIZABLE, ["GET", "/kv/a?serializable"], ["GET", "/console/"], ["GET", "/health"], [
  "POST",
  "/v3/kv/range",
  "application/json",
  JSON_KEY,
]];
const WAITING = { timeoutMs: 30_000, pollMs: 50 };

/** It makes the other probes fail at once, but would also refuse a serializable read. */
const hasleader = (path: string) => String(!path.endsWith("?serializable"));

/** Longer than a new connection is kept in the first seconds of an outage. */
const REPEATED_MS = 4000;

/** Repeats a request on one connection until that is asked to close, for at most `ms`. */
async function isAskedToClose(request: () => Promise<boolean>, ms: number): Promise<boolean> {
  let isAsked = false;
  const endMs = performance.now() + ms;
  await until(async () => (isAsked = await request()) || performance.now() > endMs, "a response", WAITING);
  return isAsked;
}

async function closes(port: number, [method, path, type = "text/plain", body]: Probe, ms: number): Promise<boolean> {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const headers = { "content-type": type, hasleader: hasleader(path), "grpc-metadata-hasleader": "true" };
  let count = 0;
  return await isAskedToClose(async () => {
    const sent = request({ host: "127.0.0.1", port, method, path, headers, agent }).end(body);
    // The member closes an idle connection at once. The next request then gets a reset, or needs a new connection.
    const [response] = await once(sent, "response").catch((error) => sent.reusedSocket ? [] : Promise.reject(error));
    if (response === undefined) return true;
    await once(response.resume(), "end");
    return response.headers.connection === "close" || (count++ > 0 && !sent.reusedSocket);
  }, ms).finally(() => agent.destroy());
}

async function sendsGoaway(
  port: number,
  [method, path, type = "text/plain", body]: Probe,
  ms: number,
): Promise<boolean> {
  const session = connect(`http://127.0.0.1:${port}`);
  let hasGoaway = false;
  session.on("goaway", () => hasGoaway = true);
  const headers = { "content-type": type, hasleader: hasleader(path), "grpc-metadata-hasleader": "true" };
  return await isAskedToClose(async () => {
    if (hasGoaway) return true;
    // A request that crosses the GOAWAY is refused.
    await once(session.request({ ":method": method, ":path": path, ...headers }).end(body).resume(), "end")
      .catch((error) => hasGoaway || Promise.reject(error));
    return hasGoaway;
  }, ms).finally(() => session.destroy());
}

test.each([0, 2])("with %d front threads, pages must reconnect only while the leader stays lost", async (count) => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-reconnect-"));
  const ports = await freePorts(4);
  const [port] = ports;
  const urls = ports.map((each) => `http://127.0.0.1:${each}`);
  const members = [0, 1].map((index) => new Process(join(directory, `${index}.log`)));
  const launch = (index: number) =>
    members[index].launch([
      ...[builtExecutable(), `--name=m${index}`, "--http-keys", `--front-threads=${count}`],
      ...["--listen-client-urls", urls[index], "--advertise-client-urls", urls[index]],
      ...["--listen-peer-urls", urls[index + 2], "--initial-advertise-peer-urls", urls[index + 2]],
      `--initial-cluster=m0=${urls[2]},m1=${urls[3]}`,
    ], { directory });
  try {
    [0, 1].forEach(launch);
    await members[0].logs("ready to serve client requests");
    await ask(urls[0], "/kv/a", { method: "PUT", body: "1" });
    await members[1].stop("SIGKILL", 10_000);
    const isElecting = async () => (await ask(urls[0], "/metrics")).body.includes("\netcd_server_has_leader 0");
    await until(isElecting, "an election", WAITING);
    expect([await closes(port, WATCH, 0), await sendsGoaway(port, WATCH, 0)]).toEqual([false, false]);

    expect(await closes(port, WATCH, 20_000)).toBe(true);
    const native = sendsGoaway(port, ["POST", RANGE, "application/grpc", FRAMED_KEY], REPEATED_MS);
    await Promise.all([...MOVED, ...KEPT].map(async (probe) => {
      const isMoved = MOVED.includes(probe);
      const ms = isMoved ? 20_000 : REPEATED_MS;
      const seen = await Promise.all([closes(port, probe, ms), sendsGoaway(port, probe, ms)]);
      expect([probe, ...seen]).toEqual([probe, isMoved, isMoved]);
    }));
    expect(await native).toBe(false);
    expect((await ask(urls[0], "/kv/a?serializable")).body).toBe("1");

    launch(1);
    await until(
      async () => (await ask(urls[0], "/kv/a", { headers: { hasleader: "true" } })).status === 200,
      "the end of the outage",
      WAITING,
    );
    expect(await closes(port, WEB, 1000)).toBe(false);
  } finally {
    await Promise.all(members.map((member) => member.stop("SIGKILL", 10_000)));
    rmSync(directory, { recursive: true });
  }
});
