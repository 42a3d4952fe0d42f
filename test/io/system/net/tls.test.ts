/**
 * TLS handshakes of a listening socket and of a client: which clients are accepted or refused and why, and what a
 * hostile client cannot do.
 */

import { afterEach, describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { connect, type Socket } from "node:net";
import { Duplex } from "node:stream";
import * as nodeTls from "node:tls";
import type { ByteStream, Network, StreamServer, TlsError, TlsServer, TlsVersion } from "../../../../src/io/net.ts";
import { bunNetwork, nodeNetwork } from "../../../../src/io/system/mod.ts";
import { Authority, type Identity } from "../../../harness/certificates.ts";
import { until } from "../../../harness/until.ts";

const DAY_MS = 86_400_000;
const trusted = await Authority.create("trusted");
const foreign = await Authority.create("foreign");
const server = await trusted.issue("server", { names: ["localhost", "127.0.0.1"] });
const client = await trusted.issue("client");
const VERSIONS: { versionMin: TlsVersion; versionMax: TlsVersion } = { versionMin: "1.2", versionMax: "1.3" };

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

/** A server that sends "hello" to every accepted client, and echoes what it receives. */
class Greeter {
  readonly streams: ByteStream[] = [];
  readonly refusals: string[] = [];
  readonly reasons: TlsError[] = [];
  connectionCount = 0;
  closedCount = 0;
  handshakeEndCount = 0;
  #server: StreamServer | undefined;

  static async start(network: Network, tls: Partial<TlsServer> = {}): Promise<Greeter> {
    const greeter = new Greeter();
    greeter.#server = await network.listen({ host: "127.0.0.1", port: 0 }, {
      admitsConnection: () => ++greeter.connectionCount > 0,
      scheduleHandshake: (_address, _clock, begin) => (begin(() => greeter.handshakeEndCount++), true),
      onStream(stream) {
        greeter.streams.push(stream);
        stream.listen({
          onData: (bytes) => void stream.write(bytes.slice()),
          onEnd: () => stream.end(),
          onDrain() {},
          onClose() {},
        });
        stream.write(new TextEncoder().encode("hello"));
      },
      onStreamClosed: () => greeter.closedCount++,
    }, {
      allowsCleartext: false,
      requiresCertificate: true,
      protocols: ["h2", "http/1.1"],
      settings: () => ({ ...server, caBundle: trusted.certificate, ...VERSIONS }),
      admit() {},
      refused: (_address, _name, reason) => {
        greeter.refusals.push(reason.code);
        greeter.reasons.push(reason);
      },
      ...tls,
    });
    cleanups.push(() => greeter.#server!.close());
    return greeter;
  }

  get port(): number {
    return Number(this.#server!.address.split(":").at(-1));
  }
}

/** Returns what a client receives before the connection ends or the greeting is complete. */
function hearFrom(greeter: Greeter, options: nodeTls.ConnectionOptions): Promise<string> {
  return new Promise((resolve) => {
    const socket = nodeTls.connect({ port: greeter.port, host: "127.0.0.1", ca: trusted.certificate, ...options });
    cleanups.push(() => socket.destroy());
    socket.on("data", (bytes) => resolve(String(bytes)));
    socket.on("error", () => resolve("refused"));
    socket.on("close", () => resolve("refused"));
  });
}

function shown({ certificate, key }: Identity) {
  return { cert: certificate, key };
}

function plain(greeter: Greeter): Socket {
  const socket = connect(greeter.port, "127.0.0.1");
  socket.on("error", () => {});
  cleanups.push(() => socket.destroy());
  return socket;
}

describe.each([["Bun's sockets", bunNetwork], ["node:net", nodeNetwork]] as const)("TLS on %s", (_name, network) => {
  test("a client with a certificate of a trusted authority is let in, and known by it", async () => {
    const greeter = await Greeter.start(network);
    expect(await hearFrom(greeter, { ...shown(client), servername: "localhost", ALPNProtocols: ["h2"] })).toBe("hello");
    const { security } = greeter.streams[0];
    expect(security!.protocol).toBe("h2");
    expect(security!.serverName).toBe("localhost");
    expect(security!.certificates.map((der) => Buffer.from(der).toString("base64"))).toEqual(
      [client.certificate.replace(/-----.*-----|\s/g, "")],
    );
  });

  test("a certificate is accepted through an authority in between, whose own comes with it", async () => {
    const greeter = await Greeter.start(network);
    const between = await trusted.subordinate("between");
    expect(await hearFrom(greeter, shown(await between.issue("client")))).toBe("hello");
    expect(greeter.streams[0].security!.certificates.length).toBeGreaterThanOrEqual(2);
  });

  test("without a certificate, or with one of a foreign authority or of yesterday, nobody is let in", async () => {
    const greeter = await Greeter.start(network);
    const expired = await trusted.issue("late", { validUntil: new Date(Date.now() - DAY_MS / 2) });
    const future = await trusted.issue("early", { validFrom: new Date(Date.now() + DAY_MS) });
    for (const identity of [undefined, await foreign.issue("client"), expired, future]) {
      expect(await hearFrom(greeter, identity === undefined ? {} : shown(identity))).toBe("refused");
    }
    await until(() => greeter.refusals.length === 4);
    expect(greeter.refusals).toEqual([
      "PEER_DID_NOT_RETURN_A_CERTIFICATE",
      expect.stringMatching(/^(UNABLE_TO_VERIFY_LEAF_SIGNATURE|UNABLE_TO_GET_ISSUER_CERT_LOCALLY)$/),
      "CERT_HAS_EXPIRED",
      "CERT_NOT_YET_VALID",
    ]);
    expect(greeter.streams).toEqual([]);
    await until(() => greeter.closedCount === 4);
  });

  test("whom `admit` refuses, at once or later, is closed before anything it sent is heard", async () => {
    for (
      const admit of [
        () => {
          throw new Error("revoked");
        },
        () => new Promise<void>((_, reject) => setTimeout(() => reject(new Error("revoked")), 20)),
      ]
    ) {
      const greeter = await Greeter.start(network, { admit });
      expect(await hearFrom(greeter, shown(client))).toBe("refused");
      await until(() => greeter.refusals.length === 1);
      expect(greeter.reasons[0].message).toBe("revoked");
      expect(greeter.streams).toEqual([]);
    }
  });

  test("a certificate that changes is shown without a restart", async () => {
    let settings = { ...server, caBundle: trusted.certificate, ...VERSIONS };
    const greeter = await Greeter.start(network, { settings: () => settings });
    expect(await hearFrom(greeter, shown(client))).toBe("hello");
    settings = {
      ...await foreign.issue("localhost", { names: ["127.0.0.1"] }),
      caBundle: trusted.certificate,
      ...VERSIONS,
    };
    // With Bun's sockets the change applies from the next connection on, and with node's within a second.
    if (network === nodeNetwork) await new Promise((resolve) => setTimeout(resolve, 1500));
    expect(await hearFrom(greeter, shown(client))).toBe("refused");
    expect(await hearFrom(greeter, { ...shown(client), ca: foreign.certificate })).toBe("hello");
  });

  test("an old version of TLS is refused", async () => {
    const greeter = await Greeter.start(network, {
      settings: () => ({ ...server, caBundle: trusted.certificate, versionMin: "1.3", versionMax: "1.3" }),
    });
    expect(await hearFrom(greeter, { ...shown(client), maxVersion: "TLSv1.2" })).toBe("refused");
    expect(await hearFrom(greeter, shown(client))).toBe("hello");
  });

  test("cleartext, garbage and silence are refused, and others are served meanwhile", async () => {
    const greeter = await Greeter.start(network);
    plain(greeter).write("GET / HTTP/1.1\r\n\r\n");
    plain(greeter).write(new Uint8Array([0x16, 3, 1, 0, 5, 1, 2, 3, 4, 5]));
    plain(greeter).end();
    for (let i = 0; i < 50; i++) plain(greeter);
    expect(await hearFrom(greeter, shown(client))).toBe("hello");
    await until(() => greeter.refusals.length >= 3);
    expect(greeter.streams.length).toBe(1);
  });

  test("a session of a port that demands nothing does not open the port that does", async () => {
    const open = await Greeter.start(network, { requiresCertificate: false });
    const closed = await Greeter.start(network);
    const session = await new Promise<Buffer | undefined>((resolve) => {
      const socket = nodeTls.connect({
        port: open.port,
        host: "127.0.0.1",
        ca: trusted.certificate,
        maxVersion: "TLSv1.2",
      });
      socket.on("data", () => resolve(socket.getSession()));
      cleanups.push(() => socket.destroy());
    });
    expect(await hearFrom(closed, { session, maxVersion: "TLSv1.2" })).toBe("refused");
    expect(closed.streams).toEqual([]);
  });

  test("a server is trusted by authority and name, or not at all", async () => {
    const greeter = await Greeter.start(network, { requiresCertificate: false });
    const dial = (caBundle: string, serverName?: string, skipsVerification = false) =>
      network.connect({ host: "127.0.0.1", port: greeter.port }, 2000, {
        serverName,
        skipsVerification,
        settings: () => ({ caBundle, ...VERSIONS }),
        admit() {},
      }).then((stream) =>
        new Promise<string>((resolve) =>
          stream.listen({
            onData(bytes) {
              resolve(new TextDecoder().decode(bytes));
              stream.destroy();
            },
            onEnd() {},
            onDrain() {},
            onClose: () => resolve("closed"),
          })
        ), (error: TlsError) => `${error.name} ${error.code}`);
    expect(await dial(trusted.certificate)).toBe("hello");
    expect(await dial(trusted.certificate, "localhost")).toBe("hello");
    expect(await dial(trusted.certificate, "elsewhere.example")).toBe("TlsError ERR_TLS_CERT_ALTNAME_INVALID");
    expect(await dial(foreign.certificate)).toMatch(/^TlsError (SELF_SIGNED|UNABLE_TO)/);
    expect(await dial(foreign.certificate, "elsewhere.example", true)).toBe("hello");
  });

  test("a server that never answers the handshake is given up in time", async () => {
    const silent = await network.listen({ host: "127.0.0.1", port: 0 }, { onStream() {}, onStreamClosed() {} });
    cleanups.push(() => silent.close());
    const port = Number(silent.address.split(":").at(-1));
    const tls = { skipsVerification: true, settings: () => VERSIONS, admit() {} };
    const code = await network.connect({ host: "127.0.0.1", port }, 100, tls).then(
      () => "connected",
      (error) => error.code,
    );
    expect(code).toBe("ETIMEDOUT");
  });
});

test("on one address a client may speak TLS or cleartext", async () => {
  const greeter = await Greeter.start(bunNetwork, { allowsCleartext: true });
  expect(await hearFrom(greeter, shown(client))).toBe("hello");
  const socket = plain(greeter);
  let heard = "";
  socket.on("data", (bytes) => heard += String(bytes));
  socket.write("plain");
  await until(() => heard === "helloplain");
  expect(greeter.streams.map(({ security }) => security === undefined)).toEqual([false, true]);
});

test("a client's first message may come in pieces", async () => {
  const greeter = await Greeter.start(bunNetwork);
  const raw = plain(greeter).setNoDelay(true);
  const wire = new Duplex({
    read() {},
    async write(bytes: Uint8Array, _encoding, done) {
      for (const [begin, end] of [[0, 1], [1, 4], [4, 50], [50, bytes.length]]) {
        raw.write(bytes.subarray(begin, end));
        await new Promise((resolve) => setTimeout(resolve, 5));
      }
      done();
    },
  });
  raw.on("data", (bytes) => wire.push(bytes));
  const socket = nodeTls.connect({ socket: wire, ca: trusted.certificate, servername: "localhost", ...shown(client) });
  cleanups.push(() => socket.destroy());
  expect(await new Promise((resolve) => socket.once("data", (bytes) => resolve(String(bytes))))).toBe("hello");
});

test("settings that the runtime cannot use refuse the client, and do not end the process", async () => {
  const greeter = await Greeter.start(bunNetwork, {
    settings: () => ({
      ...server,
      caBundle: "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----",
      ...VERSIONS,
    }),
  });
  expect(await hearFrom(greeter, shown(client))).toBe("refused");
  expect(greeter.reasons.map(({ message }) => message)).toEqual(["Invalid CA"]);
  await until(() => greeter.closedCount === 1);
});

test("a damaged record after the handshake ends its connection and nothing else", async () => {
  const greeter = await Greeter.start(bunNetwork);
  const raw = plain(greeter);
  const socket = nodeTls.connect({ socket: raw, ca: trusted.certificate, servername: "localhost", ...shown(client) });
  socket.on("error", () => {});
  await new Promise((resolve) => socket.once("data", resolve));
  raw.write(new Uint8Array([0x17, 3, 3, 0, 20, ...new Array(20).fill(7)]));
  await until(() => greeter.closedCount === 1);
  expect(await hearFrom(greeter, shown(client))).toBe("hello");
});

test("on Bun, the acceptor hears once of the end of each handshake that it has scheduled", async () => {
  const greeter = await Greeter.start(bunNetwork);
  expect(await hearFrom(greeter, shown(client))).toBe("hello");
  expect(greeter.handshakeEndCount).toBe(1);
  expect(await hearFrom(greeter, {})).toBe("refused");
  greeter.streams[0].destroy();
  await until(() => greeter.closedCount === 2, "both connections are closed");
  expect(greeter.handshakeEndCount).toBe(2);
});

// Verification tries every path, as Go does.
test.each(["1.2", "1.3"] as const)(
  "on Bun, both sides of TLS %s get every certificate that was sent",
  async (version) => {
    const settingsOf = (own: Identity, extra: Identity) => () => ({
      certificate: [own, extra, trusted].map(({ certificate }) => certificate).join("\n"),
      key: own.key,
      caBundle: trusted.certificate,
      versionMin: version,
      versionMax: version,
    });
    const greeter = await Greeter.start(bunNetwork, { settings: settingsOf(server, client) });
    const tls = { skipsVerification: false, settings: settingsOf(client, server), admit() {} };
    const dialed = await bunNetwork.connect({ host: "127.0.0.1", port: greeter.port }, 60_000, tls);
    cleanups.push(() => dialed.destroy());
    await until(() => greeter.streams.length === 1);
    const subjectsOf = ({ security }: ByteStream) =>
      security!.certificates.map((der) => new X509Certificate(der).subject);
    expect([dialed, ...greeter.streams].map(subjectsOf)).toEqual([["CN=server", "CN=client"], [
      "CN=client",
      "CN=server",
    ]]);
  },
);
