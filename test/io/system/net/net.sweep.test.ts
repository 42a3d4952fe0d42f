/** What every byte stream of a real network promises, accepted or opened, on both of them. The other end is a node:net socket. */

import { describe, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ListenAddress } from "../../../../src/io/net.ts";
import { bunNetwork, nodeNetwork } from "../../../../src/io/system/mod.ts";
import { checkAfterTest } from "../../../harness/held.ts";
import { descriptorCount, startStalledServer } from "../../../harness/stalled_server.ts";
import { delay, until } from "../../../harness/until.ts";
import {
  accept,
  dial,
  listen,
  LOOPBACK,
  NETWORKS,
  nodeServer,
  PAIRS,
  portOf,
  Recorder,
  TLS_CLIENT,
  TLS_SERVER,
} from "./pairs.ts";
import { hasNoDelay } from "./socket_options.ts";

const settle = (ms = 50) => delay(ms);

/** The bytes differ by position, so that a misplaced one is noticed. */
function pattern(size: number): Uint8Array {
  const words = new Uint32Array(Math.ceil(size / 4));
  for (let i = 0; i < words.length; i++) words[i] = i;
  return new Uint8Array(words.buffer, 0, size);
}

describe.each(PAIRS)("%s", (_name, open) => {
  test("bytes go both ways", async () => {
    const { client, stream } = await open();
    const recorder = listen(stream);
    let received = "";
    client.setEncoding("utf8").on("data", (text: string) => received += text);
    expect(stream.remoteAddress).toMatch(/^127\.0\.0\.1:\d+$/);
    client.write("question");
    await until(() => recorder.text === "question");
    const isTaken = stream.write(new TextEncoder().encode("answer"));
    await until(() => received === "answer");
    await until(() => isTaken || recorder.events.includes("drain"));
  });

  test("what comes before anybody listens is delivered after, the end included", async () => {
    const { client, stream } = await open();
    client.end("early");
    await settle();
    const recorder = new Recorder();
    recorder.call(() => stream.listen(recorder));
    await until(() => recorder.events.length === 2);
    expect(recorder.events).toEqual(["data early", "end"]);
  });

  test("one listener hands over to another amid a call", async () => {
    const { client, stream } = await open();
    const second = new Recorder();
    const first = new Recorder();
    const handedOver = Promise.withResolvers<void>();
    first.onData = () => {
      stream.listen(second);
      handedOver.resolve();
    };
    stream.listen(first);
    client.write("a");
    await handedOver.promise;
    client.end("b");
    await until(() => second.events.includes("end"));
    stream.end();
    await until(() => second.events.includes("close"));
    expect(second.events).toEqual(["data b", "end", "close"]);
    expect(first.events).toEqual([]);
  });

  test("a paused stream is silent, and loses nothing", async () => {
    const { client, stream } = await open();
    const recorder = listen(stream);
    stream.pause();
    client.write("one");
    await settle();
    client.end("two");
    await settle();
    expect(recorder.events).toEqual([]);
    recorder.call(() => stream.resume());
    await until(() => recorder.events.includes("end"));
    expect(recorder.text).toBe("onetwo");
    expect(recorder.events.at(-1)).toBe("end");
  });

  test("a client that sends on meets a paused stream's full buffers", async () => {
    const { client, stream } = await open();
    const recorder = listen(stream);
    stream.pause();
    const size = 40_000_000;
    client.write(new Uint8Array(size).fill(97));
    await settle(200);
    expect(client.writableLength).toBeGreaterThan(0);
    expect(recorder.events).toEqual([]);
    stream.resume();
    await until(() => recorder.text.length === size);
  });

  test("a write that is not taken at once is taken in order, and then the next may come", async () => {
    const { client, stream } = await open();
    const recorder = listen(stream);
    const expected = pattern(30_000_000);
    const size = 3_000_000;
    let sent = 0;
    let refusals = 0;
    let isWaiting = false;
    const send = () => {
      isWaiting = false;
      while (sent < expected.length && !isWaiting) {
        // A view with an offset of its own, since what is left of it is written by offset too.
        recorder.call(() => isWaiting = !stream.write(expected.subarray(sent, sent + size)));
        sent += size;
        if (isWaiting) refusals++;
      }
      if (sent === expected.length && !isWaiting) stream.end();
    };
    recorder.onDrain = send;
    send();
    const received = new Uint8Array(expected.length);
    let at = 0;
    client.on("data", (bytes: Uint8Array) => {
      received.set(bytes, at);
      at += bytes.length;
      client.pause();
      setTimeout(() => client.resume(), 1);
    });
    let isEnded = false;
    client.on("end", () => isEnded = true);
    await until(() => isEnded);
    expect(refusals).toBeGreaterThan(0);
    expect(Buffer.compare(received, expected)).toBe(0);
  });

  test("each side ends for itself, and the stream closes once both have", async () => {
    const { client, stream } = await open();
    const recorder = listen(stream);
    let isEnded = false;
    client.on("end", () => isEnded = true);
    client.resume();
    recorder.call(() => stream.end());
    await until(() => isEnded);
    client.write("still here");
    await until(() => recorder.text === "still here");
    expect(stream.write(Uint8Array.of(1))).toBe(true);
    client.end();
    await until(() => recorder.events.includes("close"));
    expect(recorder.events.filter((event) => event !== "end")).toEqual(["data still here", "close"]);
  });

  test("after the client's end the answer is still sent", async () => {
    const { client, stream } = await open();
    const recorder = listen(stream);
    let received = 0;
    client.on("data", (bytes: Uint8Array) => received += bytes.length);
    client.end("request");
    await until(() => recorder.events.includes("end"));
    const size = 20_000_000;
    if (stream.write(new Uint8Array(size))) stream.end();
    else recorder.onDrain = () => stream.end();
    await until(() => recorder.events.includes("close") && received >= size);
    expect(received).toBe(size);
  });

  test("a stream that is destroyed after its end closes at once, and a slow client still gets everything", async () => {
    const { client, stream } = await open();
    const recorder = listen(stream);
    // More than the client's buffers take, and less than the system keeps for the sender.
    const sent = 1_000_000;
    let received = 0;
    let isEnded = false;
    client.on("data", (bytes: Uint8Array) => received += bytes.length).on("end", () => isEnded = true).pause();
    if (!stream.write(new Uint8Array(sent))) await until(() => recorder.events.includes("drain"));
    stream.end();
    stream.destroy();
    await until(() => recorder.events.includes("close"));
    client.resume();
    await until(() => isEnded || client.destroyed);
    expect(received).toBe(sent);
  });

  test("a destroyed stream closes once, outside of the call, and nothing of it does harm after", async () => {
    const { client, stream } = await open();
    const recorder = listen(stream);
    let isClosed = false;
    client.on("close", () => isClosed = true);
    client.resume();
    recorder.call(() => {
      stream.destroy();
      stream.destroy();
    });
    await until(() => recorder.events.includes("close"));
    recorder.call(() => {
      stream.pause();
      stream.resume();
      stream.end();
      stream.destroy();
      expect(stream.write(Uint8Array.of(1))).toBe(true);
    });
    client.end();
    await until(() => isClosed);
    expect(recorder.events).toEqual(["close"]);
  });

  test("a stream destroyed amid its data is told of nothing but its close", async () => {
    const { client, stream } = await open();
    client.write("early");
    await settle();
    const recorder = new Recorder();
    const onData = recorder.onData.bind(recorder);
    recorder.onData = (bytes) => {
      onData(bytes);
      stream.destroy();
    };
    client.end("late");
    stream.listen(recorder);
    await until(() => recorder.events.includes("close"));
    await settle();
    expect(recorder.events.length).toBe(2);
    expect(recorder.events[1]).toBe("close");
  });

  test("a client that resets is an error, also to a stream that is paused or writing", async () => {
    for (const isPaused of [false, true]) {
      const { client, stream } = await open();
      const recorder = listen(stream);
      if (isPaused) stream.pause();
      stream.write(new Uint8Array(50_000_000));
      await settle();
      client.resetAndDestroy();
      await until(() => recorder.events.length > 0);
      await settle();
      expect(recorder.events).toEqual(["broken"]);
      expect((recorder.error as NodeJS.ErrnoException).code).toBe("ECONNRESET");
      expect(stream.write(Uint8Array.of(1))).toBe(true);
    }
  });
});

describe.each(NETWORKS)("listening with %s", (_name, network) => {
  test("its address is the one that the system chose", async () => {
    const { server, stream } = await accept(network);
    expect(server.address).toMatch(/^127\.0\.0\.1:[1-9]\d*$/);
    expect(stream.remoteAddress).not.toBe(server.address);
  });

  test("a client of IPv4 has the same address on a socket for both kinds", async () => {
    const { stream } = await accept(network, { host: "::", port: 0 });
    expect(stream.remoteAddress).toMatch(/^127\.0\.0\.1:\d+$/);
  });

  test("a client that is gone before anybody listens is a close", async () => {
    const pair = await accept(network);
    pair.client.write("x");
    await settle();
    pair.client.resetAndDestroy();
    await until(() => pair.closedCount === 1);
    const recorder = new Recorder();
    recorder.call(() => pair.stream.listen(recorder));
    await until(() => recorder.events.length > 0);
    await settle();
    expect(recorder.events.at(-1)).toMatch(/^(close|broken)$/);
    expect(pair.closedCount).toBe(1);
  });

  test("a closed server takes no more, and what it took goes on", async () => {
    const { client, stream, server } = await accept(network);
    const recorder = listen(stream);
    server.close();
    const late = connect(Number(server.address.split(":")[1]), "127.0.0.1");
    const refused = await new Promise<string>((resolve) =>
      late.on("error", (error: NodeJS.ErrnoException) => resolve(error.code!))
    );
    expect(refused).toBe("ECONNREFUSED");
    client.write("on");
    await until(() => recorder.text === "on");
  });

  test("a Unix socket has no addresses, and goes with its server", async () => {
    const directory = mkdtempSync(join(tmpdir(), "keelson-"));
    checkAfterTest(() => rmSync(directory, { recursive: true }));
    const path = join(directory, "x.sock");
    const { client, stream, server } = await accept(network, { path });
    const recorder = listen(stream);
    expect([server.address, stream.remoteAddress]).toEqual([path, "@"]);
    client.write("x");
    await until(() => recorder.text === "x");
    server.close();
    expect(existsSync(path)).toBe(false);
  });

  test("an address that cannot be listened on is an error with the system's code", async () => {
    const { server } = await accept(network);
    const port = Number(server.address.split(":")[1]);
    const codeOf = (at: ListenAddress) =>
      network.listen(at, { onStream: () => {}, onStreamClosed: () => {} }).then(
        () => "listens",
        (error: NodeJS.ErrnoException) => error.code,
      );
    expect(await codeOf({ host: "127.0.0.1", port })).toBe("EADDRINUSE");
    expect(await codeOf({ host: "203.0.113.7", port: 0 })).toBe("EADDRNOTAVAIL");
    expect(await codeOf({ host: "no.such.host.invalid", port: 0 })).toMatch(/^(ENOTFOUND|EAI_AGAIN)$/);
    expect(await codeOf({ path: "/nowhere/x.sock" })).toMatch(/^(ENOENT|EACCES)$/);
  });

  test("a listener's fault ends the process", () => {
    const name = network === bunNetwork ? "bunNetwork" : "nodeNetwork";
    const script = `
      import { connect } from "node:net";
      import { ${name} as network } from "${join(import.meta.dir, "../../../../src/io/system/mod.ts")}";
      const server = await network.listen({ host: "127.0.0.1", port: 0 }, {
        onStream: (stream) => stream.listen({ onData() { throw new Error("a fault of ours"); } }),
        onStreamClosed() {},
      });
      connect(Number(server.address.split(":")[1]), "127.0.0.1").write("x");
      setTimeout(() => process.exit(0), 60_000);
    `;
    const { exitCode, stderr } = Bun.spawnSync([process.execPath, "-e", script]);
    expect(stderr.toString()).toContain("a fault of ours");
    expect(exitCode).toBe(1);
  });
});

describe.each(NETWORKS)("connecting with %s", (_name, network) => {
  test("what the server says before anybody listens is delivered after", async () => {
    const { server, sockets } = await nodeServer();
    server.on("connection", (socket) => socket.end("welcome"));
    const stream = await network.connect({ host: "127.0.0.1", port: portOf(server) }, 60_000);
    checkAfterTest(() => stream.destroy());
    await settle();
    const recorder = listen(stream);
    await until(() => recorder.events.includes("end"));
    expect(recorder.text).toBe("welcome");
    expect(stream.remoteAddress).toBe(`127.0.0.1:${portOf(server)}`);
    expect(sockets.length).toBe(1);
  });

  test("a server that is gone before anybody listens is a close", async () => {
    const { client, stream } = await dial(network);
    client.resetAndDestroy();
    await settle();
    const recorder = new Recorder();
    recorder.call(() => stream.listen(recorder));
    await until(() => recorder.events.length > 0);
    await settle();
    expect(recorder.events).toEqual([expect.stringMatching(/^(close|broken)$/)]);
  });

  test("IPv6, names and Unix sockets are addresses too", async () => {
    const directory = mkdtempSync(join(tmpdir(), "keelson-"));
    checkAfterTest(() => rmSync(directory, { recursive: true }));
    const path = join(directory, "x.sock");
    const v6 = await nodeServer({ host: "::1", port: 0 });
    const v4 = await nodeServer();
    const unix = await nodeServer({ path });
    const cases: [ListenAddress, { sockets: Socket[] }, string][] = [
      [{ host: "::1", port: portOf(v6.server) }, v6, `[::1]:${portOf(v6.server)}`],
      [{ host: "localhost", port: portOf(v4.server) }, v4, `127.0.0.1:${portOf(v4.server)}`],
      [{ path }, unix, "@"],
    ];
    for (const [to, { sockets }, remoteAddress] of cases) {
      const stream = await network.connect(to, 60_000);
      checkAfterTest(() => stream.destroy());
      const recorder = listen(stream);
      await until(() => sockets.length === 1);
      sockets[0].write("x");
      await until(() => recorder.text === "x");
      expect(stream.remoteAddress).toBe(remoteAddress);
    }
  });

  test.if(process.platform === "linux")("nothing waits for more to be sent: TCP_NODELAY", async () => {
    const { client } = await dial(network);
    expect(hasNoDelay(client.remotePort!, client.localPort!)).toBe(true);
  });

  test.if(process.platform === "linux")("the system looks after idle connections: SO_KEEPALIVE", async () => {
    const { server } = await nodeServer();
    const stream = await network.connect({ host: "127.0.0.1", port: portOf(server) }, 60_000);
    checkAfterTest(() => stream.destroy());
    await settle();
    // Local port, remote port, state, queues, and which timer runs: 2 is that of idle connections.
    const remote = portOf(server).toString(16).toUpperCase().padStart(4, "0");
    const line = new RegExp(`:[0-9A-F]{4} [0-9A-F]{8}:${remote} 01 [0-9A-F:]+ (..):`);
    expect(line.exec(readFileSync("/proc/net/tcp", "utf8"))?.[1]).toBe("02");
  });

  test("what cannot be reached is an error with the system's code", async () => {
    const { server } = await nodeServer();
    const port = portOf(server);
    server.close();
    const codeOf = (to: ListenAddress, timeoutMs = 60_000) =>
      network.connect(to, timeoutMs).then(() => "connected", (error: NodeJS.ErrnoException) => error.code);
    expect(await codeOf({ host: "127.0.0.1", port })).toBe("ECONNREFUSED");
    expect(await codeOf({ host: "localhost", port })).toBe("ECONNREFUSED");
    expect(await codeOf({ path: "/nowhere/x.sock" })).toBe("ENOENT");
    expect(await codeOf({ host: "no.such.host.invalid", port }, 10_000)).toMatch(/^(ENOTFOUND|EAI_AGAIN)$/);
  });

  test("who does not answer in time is given up, and dropped if it answers later", async () => {
    const server = await startStalledServer();
    const { port } = server;
    checkAfterTest(() => server.stop());
    // Connections fill the accept queue, until one gets no response.
    let openCount = 0;
    let error: NodeJS.ErrnoException | undefined;
    while (error === undefined) {
      try {
        const stream = await network.connect({ host: "127.0.0.1", port }, 300);
        checkAfterTest(() => stream.destroy());
        openCount++;
      } catch (caught) {
        error = caught as NodeJS.ErrnoException;
      }
    }
    expect(error?.code).toBe("ETIMEDOUT");
    const countBefore = descriptorCount();
    for (let i = 0; i < 20; i++) {
      await expect(network.connect({ host: "127.0.0.1", port }, 5)).rejects.toMatchObject({ code: "ETIMEDOUT" });
    }
    expect(descriptorCount() - countBefore).toBeLessThan(5);
    expect(await server.resume()).toBe(openCount);
    (await network.connect({ host: "127.0.0.1", port }, 30_000)).destroy();
  });

  test("names stand for addresses, IPv4 first, and addresses for themselves", async () => {
    expect((await network.resolve("localhost"))[0]).toBe("127.0.0.1");
    expect(await network.resolve("192.0.2.7")).toEqual(["192.0.2.7"]);
    expect(await network.resolve("2001:db8::1")).toEqual(["2001:db8::1"]);
    const failure = await network.resolve("no.such.host.invalid").then(
      () => "",
      (error: NodeJS.ErrnoException) => error.code,
    );
    expect(failure).toMatch(/^(ENOTFOUND|EAI_AGAIN)$/);
  });
});

test("with TLS, too, a connection comes from the address that was asked for", async () => {
  for (const network of [bunNetwork, nodeNetwork]) {
    const from = Promise.withResolvers<string>();
    const server = await network.listen(LOOPBACK, {
      admitsConnection: () => true,
      onStream: (stream) => from.resolve(stream.remoteAddress),
      onStreamClosed() {},
    }, TLS_SERVER);
    const port = Number(server.address.split(":")[1]);
    const stream = await network.connect({ host: "127.0.0.1", port, from: "127.0.0.9" }, 60_000, TLS_CLIENT);
    expect(await from.promise).toStartWith("127.0.0.9:");
    stream.destroy();
    server.close();
  }
});

test.each([
  ["Bun", [process.execPath]],
  ["Deno", [join(import.meta.dir, "../../../../node_modules/.bin/deno"), "run", "-A", "--no-lock"]],
])("connecting does on %s what the interface says", (_name, command) => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-"));
  checkAfterTest(() => rmSync(directory, { recursive: true }));
  const { stdout } = Bun.spawnSync([...command, join(import.meta.dir, "net_exercise.ts"), directory]);
  expect(stdout.toString()).toBe(
    [
      "IPv4: one, closed",
      "a name: two, closed",
      "IPv6: three, closed",
      "Unix: four, closed",
      "from an address: five, closed 127.0.0.9",
      "refused: ECONNREFUSED",
      "no socket: ENOENT",
      "addresses: 127.0.0.1 127.0.0.1",
      "",
    ].join("\n"),
  );
});
