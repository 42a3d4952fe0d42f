/** `keelson clients` against a real member with TLS. */

import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { connect, type TLSSocket } from "node:tls";
import { runTool } from "../../cli/tool.ts";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { Process } from "../../processes/process.ts";

const HOSTILE = "evil\x1b[2J\nname";

/** Resolves once the member has responded, or has closed the connection. */
async function open(port: number, { certificate, key }: Identity): Promise<TLSSocket> {
  const socket = connect({ cert: certificate, key, rejectUnauthorized: false, host: "127.0.0.1", port });
  socket.on("error", () => {}).write("GET /version HTTP/1.1\r\nhost: localhost\r\n\r\n");
  await new Promise((resolve) => socket.once("data", resolve).once("close", resolve));
  return socket;
}

/** Makes a gRPC call, and keeps its connection open. A front thread knows the user once it has the response. */
async function call(url: string, { certificate, key }: Identity): Promise<{ destroy(): void }> {
  const session = connectHttp2(url, { cert: certificate, key, rejectUnauthorized: false }).on("error", () => {});
  const headers = { ":method": "POST", ":path": "/etcdserverpb.KV/Range", "content-type": "application/grpc" };
  const stream = session.request({ ...headers, te: "trailers" });
  stream.resume().end(Uint8Array.of(0, 0, 0, 0, 3, 0x0a, 1, 0x61));
  await new Promise((resolve) => stream.once("close", resolve));
  return session;
}

test.each([0, 2])("with %d front threads, clients lists connections and refusals", async (count) => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-clients-"));
  const [ours, foreign] = [await Authority.create("our CA"), await Authority.create("foreign CA")];
  const own = await ours.issue("server", { names: ["127.0.0.1"] });
  const [root, hostile] = [await ours.issue("root"), await ours.issue(HOSTILE)];
  const files = {
    ca: ours.certificate,
    crt: own.certificate,
    key: own.key,
    rootCrt: root.certificate,
    rootKey: root.key,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const [port, peerPort] = await freePorts(2);
  const [url, peerUrl] = [`https://127.0.0.1:${port}`, `http://127.0.0.1:${peerPort}`];
  const environment = {
    ETCDCTL_ENDPOINTS: url,
    ETCDCTL_COMMAND_TIMEOUT: "2m",
    ETCDCTL_DIAL_TIMEOUT: "2m",
    ETCDCTL_CACERT: join(directory, "ca"),
    ETCDCTL_CERT: join(directory, "rootCrt"),
    ETCDCTL_KEY: join(directory, "rootKey"),
  };
  const ctl = (line: string) => runTool(line.split(" "), { program: "keelson", environment });
  const member = new Process(join(directory, "member.log"));
  const sockets: { destroy(): void }[] = [];
  member.launch([
    ...[
      process.execPath,
      resolve(import.meta.dirname, "../../../src/main.ts"),
      "--name=m1",
      `--front-threads=${count}`,
    ],
    ...["--cert-file=crt", "--key-file=key", "--trusted-ca-file=ca", "--client-cert-auth"],
    ...["--listen-client-urls", url, "--advertise-client-urls", url],
    ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl],
  ], { directory });
  try {
    await member.logs("now serving peer/client/metrics");
    for (const line of ["user add root:word", "user grant-role root root", "auth enable"]) {
      expect((await ctl(line)).code).toBe(0);
    }
    await open(port, await foreign.issue("stranger"));
    await member.logs("rejected connection on client endpoint");
    for (let i = 0; i < 3; i++) sockets.push(await open(port, hostile));
    sockets.push(await call(url, root));

    const { connections, refusals, ...rest } = JSON.parse((await ctl("clients -w json")).out);
    const { serialNumber, validTo } = new X509Certificate(hostile.certificate);
    expect(connections).toContainEqual({
      ...{ user: null, isShared: false, address: "127.0.0.1", member: "m1", protocol: "HTTP/1.1", isTls: true },
      certificate: {
        ...{ name: HOSTILE, serial: serialNumber.toLowerCase().replace(/^(00)+/, ""), ca: "our CA" },
        generation: 0,
        expiry: new Date(validTo).toISOString().replace(".000", ""),
      },
      count: 3,
    });
    expect(refusals).toMatchObject([{ address: "127.0.0.1", certificate: { name: "stranger", ca: "foreign CA" } }]);
    expect(rest).toEqual({ omittedCount: 0, revocations: [], unheardMembers: [], partialMembers: [] });
    for (const line of ["clients", "clients -w table"]) {
      const { out } = await ctl(line);
      expect([out.includes("evil\\x1b[2J\\x0aname"), out.includes("\x1b")]).toEqual([true, false]);
    }
    // Connections with root's certificate are listed even if no call of theirs has ended.
    expect((await ctl("clients root")).out).toMatch(
      /^USER .*\n(- .* root .*\n)?root +127.0.0.1 +m1 +HTTP\/2\+TLS +\d+ +root .* our CA .*\n$/,
    );
    const countsOf = async (filter: string): Promise<number[]> =>
      JSON.parse((await ctl(`clients ${filter} -w json`)).out).connections.map(({ count }: { count: number }) => count);
    expect(await countsOf(HOSTILE)).toEqual([3]);
    expect(await countsOf("127.0.0.1:50000")).toContain(3);
    expect(await ctl("clients nobody")).toMatchObject({ code: 0, out: "" });
    expect(await ctl("clients a b")).toMatchObject({ out: "", error: expect.stringContaining("one user or address") });

    expect((await ctl("member add m2 --learner --peer-urls=http://127.0.0.1:1")).code).toBe(0);
    expect((await ctl("clients")).error).toMatch(/^Missing: the clients of \w+ /);
  } finally {
    for (const socket of sockets) socket.destroy();
    await member.stop("SIGTERM", 10_000);
    rmSync(directory, { recursive: true });
  }
}, 120_000);
