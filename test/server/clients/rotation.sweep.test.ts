/** `keelson secret rotate` against two real members, of which one has front threads. */

import { expect, test } from "bun:test";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { connect, type ConnectionOptions } from "node:tls";
import type { Obstacle } from "../../../src/cli/trust/obstacles.ts";
import { newSecret } from "../../../src/transport/tls/mod.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { until } from "../../harness/until.ts";
import { execute } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";

const MAIN = resolve(import.meta.dirname, "../../../src/main.ts");
interface Report {
  readonly stage: string;
  readonly obstacles: readonly Obstacle[];
}

/** A member may be slow to respond, or to notice that a client has left. */
function isTransient(one: Obstacle): boolean {
  return one.kind === "MEMBER_UNHEARD" || one.kind === "CLIENTS_MISSING" || ("name" in one && one.isConnected);
}

function subjectOf(one: Obstacle): string {
  return "name" in one ? one.name : "member" in one ? one.member : one.address;
}

test("a rotation waits for every member and for a client that has left, and can be abandoned", async () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-rotate-"));
  const path = (name: string): string => join(directory, name);
  const copyTo = (...names: string[]): void => names.forEach((name) => copyFileSync(path("secret"), path(name)));
  writeFileSync(path("secret"), newSecret(), { mode: 0o600 });
  copyTo("m0", "m1");
  const ports = await freePorts(4);
  const urls = ports.map((port) => `https://127.0.0.1:${port}`);
  const environment = {
    ETCDCTL_ENDPOINTS: urls[0],
    ETCDCTL_COMMAND_TIMEOUT: "2m",
    ETCDCTL_DIAL_TIMEOUT: "2m",
    KEELSON_SECRET_FILE: path("secret"),
  };
  // A command in this process would keep its connection, and so count as a client with an outdated secret.
  const ctl = (line: string) =>
    execute(process.execPath, [MAIN, ...line.split(" ")], { environment, timeoutMs: 120_000 });
  const issue = (out: string) => ctl(`cert issue cron --force --out ${path(out)}`);
  /** Connects to the second member, and returns once it has responded or refused. */
  const visit = async (out: string, trust: ConnectionOptions = { rejectUnauthorized: false }): Promise<void> => {
    const [cert, key] = ["crt", "key"].map((end) => readFileSync(path(`${out}/cron.${end}`)));
    const socket = connect({ cert, key, ...trust, host: "127.0.0.1", port: ports[1] });
    socket.on("error", () => {}).resume().write(
      "GET /version HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n",
    );
    await new Promise((resolve) => socket.once("close", resolve));
  };
  /** Returns the file's stage, and then the obstacles. A refusal changes nothing, so it waits for transient ones. */
  const rotate = async (flags: string): Promise<string[]> => {
    for (;;) {
      const report: Report = JSON.parse((await ctl(`secret rotate -w json ${flags}`)).stdout);
      if (report.obstacles.some(isTransient)) continue;
      return [report.stage, ...report.obstacles.map((one) => `${one.kind} ${subjectOf(one)}`)];
    }
  };
  const members = [0, 1].map((index) => {
    const member = new Process(path(`m${index}.log`));
    member.launch([
      ...[process.execPath, MAIN, `--name=m${index}`, `--secret-file=m${index}`, `--front-threads=${2 * index}`],
      ...["--listen-client-urls", urls[index], "--advertise-client-urls", urls[index]],
      ...["--listen-peer-urls", urls[2 + index], "--initial-advertise-peer-urls", urls[2 + index]],
      `--initial-cluster=m0=${urls[2]},m1=${urls[3]}`,
    ], { directory });
    return member;
  });
  const SHORT = ["RECORD_SHORT m0", "RECORD_SHORT m1"];
  try {
    for (const member of members) await member.logs("now serving peer/client/metrics");
    await issue("old");
    await visit("old");
    expect(await rotate("--start")).toEqual(["added"]);
    copyTo("m0");
    expect(await rotate("--dry-run")).toEqual(["added", "FILE_DIFFERS m1", ...SHORT, "CLIENT_OUTDATED cron"]);
    expect((await ctl("secret rotate --force")).code).toBe(1);
    writeFileSync(path("m1"), readFileSync(path("secret")).subarray(0, 120));
    expect(await rotate("--dry-run")).toContain("FILE_IGNORED m1");
    copyTo("m1");
    expect(await rotate("--dry-run")).toEqual(["added", ...SHORT, "CLIENT_OUTDATED cron"]);
    await issue("new");
    await visit("new");
    expect(await rotate("--dry-run")).toEqual(["added", ...SHORT]);
    expect(await rotate("--force")).toEqual(["switched"]);
    copyTo("m0", "m1");
    expect(await rotate("--dry-run")).toEqual(["switched", ...SHORT, "CLIENT_TRUST_UNSEEN cron"]);
    // This client finishes the handshake before it refuses the member.
    await visit("new", { ca: readFileSync(path("old/ca.crt")) });
    expect(await rotate("--dry-run")).toContain("CLIENT_TRUST_UNSEEN cron");
    await visit("new", { ca: readFileSync(path("new/ca.crt")) });
    expect(await rotate("--dry-run")).toEqual(["switched", ...SHORT]);
    expect((await ctl("status")).stdout).not.toContain("differ in their secrets");

    expect(await rotate("--back")).toEqual(["abandoned"]);
    copyTo("m0", "m1");
    expect(await rotate("--dry-run")).toEqual(["abandoned", ...SHORT, "CLIENT_OUTDATED cron"]);
    expect((await ctl(`cert revoke --file ${path("new/cron.crt")}`)).code).toBe(0);
    await until(async () => !(await rotate("--dry-run")).includes("CLIENT_OUTDATED cron"), "the client is omitted");
    expect(await rotate("--force")).toEqual(["none"]);
    copyTo("m0");
    const differing = /differ in their secrets: .*\w+ and \w+ \(m1\)/;
    await until(async () => differing.test((await ctl("status")).stdout), "status names the member");
    copyTo("m1");
    expect(await rotate("--dry-run")).toEqual(["none"]);

    for (const [flags, stage] of [["--start", "added"], ["--force", "switched"], ["--force", "none"]]) {
      expect(await rotate(flags)).toEqual([stage]);
      copyTo("m0", "m1");
    }
    expect(await rotate("--dry-run")).toEqual(["none"]);
    await visit("old");
    await members[1].logs("rejected connection on client endpoint");
    const warning = /has refused a client's certificate in the last 10 minutes: .*cron at 127\.0\.0\.1/;
    await until(async () => warning.test((await ctl("status")).stdout), "status names the client");
  } finally {
    await Promise.all(members.map((member) => member.stop("SIGTERM", 10_000)));
    rmSync(directory, { recursive: true });
  }
}, 180_000);
