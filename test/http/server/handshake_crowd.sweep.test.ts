/** The runtime continues only a few TLS handshakes per iteration, newest first. This fails if a listener begins more than that. */

import { expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { Duplex } from "node:stream";
import { connect as connectTls } from "node:tls";
import { Listener } from "../../../src/http/mod.ts";
import { systemClock, systemNetwork } from "../../../src/io/system/mod.ts";
import { HandshakeSource, Scheduler } from "../../../src/transport/admission/mod.ts";
import { Authority } from "../../harness/certificates.ts";
import { until } from "../../harness/until.ts";

const CLIENT_COUNT = 150;
const identity = await (await Authority.create("authority")).issue("server");
const settings = { ...identity, versionMin: "1.2", versionMax: "1.3" } as const;

test.each([
  ["one round trip", "X25519"],
  // The server does not support the first group, and asks for another hello.
  ["two round trips", "P-521:X25519"],
])("a crowd's handshakes of %s end about in the order in which they arrived", async (_, ecdhCurve) => {
  // As on a machine that is never short of CPU time.
  using _tryRun = spyOn(Scheduler.of(systemClock), "tryRun").mockReturnValue(true);
  const arrived: string[] = [];
  const ended: string[] = [];
  const listener = await Listener.open({ scheme: "https", text: "", host: "127.0.0.1", port: "0", path: "" }, {
    traffic: "grpc+http",
    network: systemNetwork,
    limit: {
      tryConnect: () => true,
      disconnect() {},
      handshakesOf: (address) => (arrived.push(address), new HandshakeSource("clients")),
      onStream: ({ remoteAddress }) => void ended.push(remoteAddress),
    },
    security: {
      server: (offer) => ({ ...offer, requiresCertificate: false, settings: () => settings, admit() {}, refused() {} }),
    },
  });
  const port = Number(listener.address.split(":")[1]);
  const sockets = Array.from({ length: CLIENT_COUNT }, () => connect({ host: "127.0.0.1", port, noDelay: true }));
  try {
    await Promise.all(sockets.map((socket) => once(socket, "connect")));
    for (const socket of sockets) {
      // Over a stream, the clients' handshakes do not count against this thread's limit.
      const stream = new Duplex({ read() {}, write: (bytes, _, done) => (socket.write(bytes), done()) });
      socket.on("data", (bytes) => stream.push(bytes));
      connectTls({ socket: stream, rejectUnauthorized: false, ecdhCurve });
    }
    await until(() => ended.length === CLIENT_COUNT, "all handshakes have ended");
    const overtakenCounts = ended.map((address, index) => index - arrived.indexOf(address));
    expect(Math.max(...overtakenCounts)).toBeLessThan(CLIENT_COUNT / 3);
  } finally {
    for (const socket of sockets) socket.destroy();
    listener.close();
  }
});
