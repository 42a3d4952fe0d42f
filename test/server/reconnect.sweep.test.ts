/** Which clients a member without a quorum asks to reconnect. */

import { expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { pathOf } from "../../src/transport/rpc/call/mod.ts";
import { freePorts } from "../harness/free_ports.ts";
import { until } from "../harness/until.ts";
import { ask, RawConnection } from "../http/support.ts";
import { Process } from "../processes/process.ts";
import { builtExecutable } from "../runner/mod.ts";

type Probe = readonly [method: string, path: string, type?: string, body?: string];

const RANGE = pathOf(KV.method.range), JSON_KEY = '{"key":"YQ=="}', FRAMED_KEY = "\0\0\0\0\x03\n\x01a";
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

async function closes(port: number, [method, path, type = "text/plain", body = ""]: Probe): Promise<boolean> {
  const connection = new RawConnection(port);
  connection.send(
    `${method} ${path} HTTP/1.1\r\nHost: localhost\r\nhasleader: ${
      hasleader(path)
    }\r\nGrpc-Metadata-hasleader: true\r\n`,
  );
  connection.send(`Content-Type: ${type}\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  const isLast = /^connection: close/im.test(await connection.until((text) => text.includes("\r\n\r\n")));
  if (isLast) await connection.closed();
  connection.socket.destroy();
  return isLast;
}

async function sendsGoaway(port: number, [method, path, type = "text/plain", body]: Probe): Promise<boolean> {
  const session = connect(`http://127.0.0.1:${port}`);
  let hasGoaway = false;
  session.on("goaway", () => hasGoaway = true);
  const headers = { "content-type": type, hasleader: hasleader(path), "grpc-metadata-hasleader": "true" };
  await once(session.request({ ":method": method, ":path": path, ...headers }).end(body).resume(), "end");
  session.destroy();
  return hasGoaway;
}

test.each([0, 2])("with %d front threads, pages must reconnect only while the leader stays lost", async (count) => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-reconnect-"));
  const ports = await freePorts(4), [port] = ports, urls = ports.map((each) => `http://127.0.0.1:${each}`);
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
    expect([await closes(port, WATCH), await sendsGoaway(port, WATCH)]).toEqual([false, false]);

    await until(() => closes(port, WATCH), "a request to reconnect", WAITING);
    await Promise.all([...MOVED, ...KEPT].map(async (probe) => {
      const isMoved = MOVED.includes(probe);
      const seen = await Promise.all([closes(port, probe), sendsGoaway(port, probe)]);
      expect([probe, ...seen]).toEqual([probe, isMoved, isMoved]);
    }));
    expect(await sendsGoaway(port, ["POST", RANGE, "application/grpc", FRAMED_KEY])).toBe(false);
    expect((await ask(urls[0], "/kv/a?serializable")).body).toBe("1");

    launch(1);
    await until(async () => !await closes(port, WEB), "a connection that stays open", WAITING);
  } finally {
    await Promise.all(members.map((member) => member.stop("SIGKILL", 10_000)));
    rmSync(directory, { recursive: true });
  }
});
