/** `keelson cert revoke` against a real member with a secret. */

import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { connect } from "node:tls";
import { parseSerial } from "../../../src/base/tls/revocations.ts";
import { newSecret } from "../../../src/transport/tls/mod.ts";
import { runTool } from "../../cli/tool.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { Process } from "../../processes/process.ts";

interface Files {
  readonly cert: string;
  readonly key: string;
}

/** Opens a gRPC watch and an HTTP/1.1 connection. `closed` resolves once both connections are closed. */
async function watch(port: number, files: Files): Promise<{ readonly closed: Promise<unknown> }> {
  const tls = { ...files, rejectUnauthorized: false };
  const session = connectHttp2(`https://127.0.0.1:${port}`, tls).on("error", () => {});
  const headers = { ":method": "POST", ":path": "/etcdserverpb.Watch/Watch", "content-type": "application/grpc" };
  const stream = session.request({ ...headers, te: "trailers" }).on("error", () => {});
  stream.write(Uint8Array.of(0, 0, 0, 0, 5, 0x0a, 3, 0x0a, 1, 0x61));
  const socket = connect({ ...tls, host: "127.0.0.1", port }).on("error", () => {});
  socket.write("GET /version HTTP/1.1\r\nhost: localhost\r\n\r\n");
  const closed = Promise.all([session, socket].map((one) => new Promise((resolve) => one.once("close", resolve))));
  await Promise.all([stream, socket].map((one) => new Promise((resolve) => one.once("data", resolve))));
  return { closed };
}

test.each([0, 2])("with %d front threads, a revoked certificate is closed and refused", async (count) => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-revocation-"));
  const path = (name: string): string => join(directory, name);
  writeFileSync(path("secret"), newSecret(), { mode: 0o600 });
  writeFileSync(path("users.yaml"), "users: [{ name: billing, roles: [root] }]");
  const [port, peerPort] = await freePorts(2);
  const [url, peerUrl] = [`https://127.0.0.1:${port}`, `https://127.0.0.1:${peerPort}`];
  const environment = { ETCDCTL_ENDPOINTS: url, ETCDCTL_COMMAND_TIMEOUT: "2m", KEELSON_SECRET_FILE: path("secret") };
  const ctl = (line: string) => runTool(line.split(" "), { program: "keelson", environment });
  const flagsOf = (folder: string): string => `--cert ${path(folder)}/billing.crt --key ${path(folder)}/billing.key`;
  const filesIn = (folder: string): Files => {
    const [cert, key] = ["crt", "key"].map((ending) => readFileSync(path(`${folder}/billing.${ending}`), "utf8"));
    return { cert, key };
  };
  const issue = async (folder: string, flags = ""): Promise<Files> => {
    expect(await ctl(`cert issue billing --out ${path(folder)}${flags}`)).toMatchObject({ code: 0, error: "" });
    return filesIn(folder);
  };
  const isServed = (files: Files): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = connect({ ...files, rejectUnauthorized: false, host: "127.0.0.1", port }).on("error", () => {});
      socket.once("data", () => resolve(true)).once("close", () => resolve(false));
      socket.write("GET /version HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n");
    });
  const start = async (log: string): Promise<Process> => {
    const member = new Process(path(log)).launch([
      ...[process.execPath, resolve(import.meta.dirname, "../../../src/main.ts"), `--front-threads=${count}`],
      ...["--name=m1", "--secret-file=secret", "--auth-users-file=users.yaml", "--audit-log=audit.log"],
      ...["--listen-client-urls", url, "--advertise-client-urls", url],
      ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl],
    ], { directory });
    await member.logs("now serving peer/client/metrics");
    return member;
  };
  let member = await start("first.log");
  try {
    await member.reaches(async () => (await ctl("user get billing")).out.includes("root"), "the users file");
    const [one, other, ahead] = [await issue("one"), await issue("other"), await issue("ahead", " --generation=4")];
    const [ofOne, ofOther, ofAhead] = [await watch(port, one), await watch(port, other), await watch(port, ahead)];

    expect((await ctl("cert revoke biling")).error).toContain("there is no user biling");
    expect((await ctl(`cert revoke billing ${flagsOf("one")}`)).error).toContain("that the command uses");
    const serial = parseSerial(new X509Certificate(one.cert).serialNumber)!;
    for (const wrong of [serial.slice(0, 16), String(BigInt(`0x${serial}`))]) {
      expect((await ctl(`cert revoke --serial ${wrong}`)).error).toContain("nothing was revoked");
    }
    for (const target of [`--serial ${serial}`, `--file ${path("one/billing.crt")}`]) {
      expect(JSON.parse((await ctl(`cert revoke ${target} -w json`)).out))
        .toMatchObject({ serial, certificate: { name: "billing", serial, generation: 0 } });
    }
    expect([await isServed(one), await isServed(other)]).toEqual([false, true]);
    await ofOne.closed;
    expect((await ctl(`cert revoke --serial ${serial}`)).out).toStartWith("Nothing changed");

    // A connected certificate of a higher generation stays valid, which is a failure unless --generation asks for it.
    const partial = await ctl("cert revoke billing");
    expect(partial).toMatchObject({ code: 1, error: expect.stringContaining("cert revoke billing --generation 5") });
    expect(partial.out).toMatch(/below generation 1 .*generationQualifier=1 .*revoke billing --generation 1\n$/s);
    await ofOther.closed;
    const repeated = await ctl("cert revoke billing --generation 1 -w json");
    expect([repeated.code, JSON.parse(repeated.out)])
      .toMatchObject([0, { generation: 1, isChanged: false, stillValid: [{ generation: 4 }] }]);
    expect((await ctl("clients billing")).out).toMatch(/SERIAL +GENERATION .*\nbilling .* [0-9a-f]{20,} +4 +Keelson/s);

    const revoked = JSON.parse((await ctl("cert revoke billing --generation 5 -w json")).out);
    expect(revoked)
      .toEqual({
        user: "billing",
        generation: 5,
        isChanged: true,
        stillValid: [],
        unconfirmedMembers: [],
        unknownMembers: [],
        openPeerPorts: [],
      });
    await ofAhead.closed;
    const renewed = await issue("renewed");
    expect([await isServed(other), await isServed(ahead), await isServed(renewed)]).toEqual([false, false, true]);
    expect((await ctl(`put a b ${flagsOf("renewed")}`)).out).toBe("OK\n");

    expect((await ctl("cert revoke root")).code).toBe(0);
    const listing = async () => JSON.parse((await ctl("clients -w json")).out);
    expect((await listing()).revocations).toEqual([
      { user: "billing", generation: 5 },
      { user: "root", generation: 1 },
      { serial },
    ]);
    await member.reaches(async () => (await listing()).refusals.length === 3, "three refusals");
    expect((await listing()).refusals.at(-1)).toMatchObject({ reason: `certificate revoked: serial ${serial}` });
    expect((await ctl("clients billing")).out).toMatch(/\nREVOKED .*\nuser +billing +- +5\n$/);

    await member.stop("SIGTERM", 10_000);
    expect(readFileSync(path("audit.log"), "utf8")).toMatch(/RevokeCertificates.*"user":"billing","generation":5/);
    member = await start("second.log");
    expect([await isServed(one), await isServed(other), await isServed(renewed)]).toEqual([false, false, true]);

    // The recipe without an interruption works each time.
    let leaked = renewed;
    for (const generation of [6, 7]) {
      const { out } = await ctl(`cert issue billing --next-generation --force --out ${path("renewed")}`);
      const command = `cert revoke billing --generation ${generation}`;
      expect(out).toEndWith(`  keelson ${command}\n`);
      expect((await ctl(command)).out).toStartWith("Revoked");
      expect((await ctl(command)).out).toStartWith("Nothing changed");
      expect([await isServed(leaked), await isServed(filesIn("renewed"))]).toEqual([false, true]);
      leaked = filesIn("renewed");
    }
    expect(await ctl(`cert issue billing --generation 6 --out ${path("stale")}`))
      .toMatchObject({ code: 1, error: expect.stringContaining("generation 6 is revoked") });

    // A certificate of a higher generation counts after its client has left.
    await issue("left", " --generation=20");
    expect((await ctl(`get a ${flagsOf("left")}`)).code).toBe(0);
    expect(await ctl("cert revoke billing"))
      .toMatchObject({ code: 1, error: expect.stringContaining("cert revoke billing --generation 21") });
    expect((await ctl(`cert issue billing --next-generation --out ${path("next")}`)).out).toEndWith(
      "--generation 21\n",
    );
    expect((await ctl(`cert issue billing --force --out ${path("left")}`)).error)
      .toContain("cert revoke billing --generation 21");

    // The cluster has recorded the next generation, so it is revoked with the others, although it was never used.
    await member.stop("SIGTERM", 10_000);
    member = await start("third.log");
    expect(await ctl("cert revoke billing")).toMatchObject({ code: 0, out: expect.stringContaining("generation 22") });
    expect(await isServed(filesIn("next"))).toBe(false);
  } finally {
    await member.stop("SIGTERM", 10_000);
    rmSync(directory, { recursive: true });
  }
}, 180_000);
