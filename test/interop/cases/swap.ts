import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { PREALLOCATION_MARK_NAME } from "../../../src/storage/wal/mod.ts";
import { delay } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import type { Server } from "../process.ts";
import { goProgram, programPath } from "../tools.ts";

/** The programs that use the directory, in order, after etcd has created it. */
const HANDS = ["subject", "etcd"] as const;
const HANDS_AFTER_NEWEST = ["subject", "subject", "etcd", "subject", "etcd"] as const;
const ORIGINS = ["etcd-3.5", "etcd-3.6", "etcd-3.7.1", "server"] as const;
const OPERATIONS = 300;
/** With these flags, each program takes several snapshots, and cuts and purges WAL segments. */
const FLAGS = ["--snapshot-count", "150", "--max-wals", "2", "--max-snapshots", "2", "--bcrypt-cost", "4"];
/**
 * How long the case observes etcd waiting for the lock. Keelson must exit instead, however slowly a busy machine starts
 * it.
 */
const SECOND_PROCESS_MS = { etcd: 3_000, subject: 60_000 };

export const swap: Case = {
  name: "swap",
  about:
    "one data directory worked on by etcd 3.5, 3.6, 3.7.1 or the newest 3.7 and by the server under test in turn: nothing is lost, users included",
  needs: ORIGINS.map(goProgram),
  async run(context) {
    const directories: string[] = [];
    for (const origin of ORIGINS) directories.push(await passAround(context, origin));
    await refuseSecondProcess(context, directories[0]!);
    return `seed ${context.settings.seed}: ${ORIGINS.length} directories`;
  },
};

/** Each program must find the state that the previous one has left, and then adds to it. Half of them are killed. */
async function passAround(context: Context, origin: typeof ORIGINS[number]): Promise<string> {
  const directory = join(context.directory, origin);
  mkdirSync(directory);
  const dataDirectory = join(directory, "data");
  const ports = { clientPort: context.takePort(), peerPort: context.takePort() };
  let before: string | undefined;
  for (const [turn, hand] of [origin, ...origin === "server" ? HANDS_AFTER_NEWEST : HANDS].entries()) {
    const command = hand === "subject" ? context.settings.subject : programPath(hand === "etcd" ? "server" : hand);
    const kind = hand === "subject" ? "subject" : "etcd";
    const options = { command, directory, dataDirectory, ...ports, advertisedPort: ports.clientPort, flags: FLAGS };
    const server = await context.startServer(kind, options);
    const found = await record(server);
    const who = `${origin}, turn ${turn}, ${hand}`;
    if (before !== undefined) expectEqual(`${who} does not find what was left`, before, found);
    const seed = String(context.settings.seed * 100 + turn);
    await executeOrThrow(programPath("state"), [
      ...["populate", "--endpoint", server.endpoint, "--seed", seed, "--ops", String(OPERATIONS), "--auth"],
    ]);
    before = await record(server);
    await server.stop((context.settings.seed + turn) % 2 === 0 ? "SIGKILL" : "SIGTERM");
    // etcd can leave a short segment, so its start must end Keelson's record that there is none.
    const isMarked = existsSync(join(dataDirectory, "member", "snap", PREALLOCATION_MARK_NAME));
    expectEqual(`${who}: whether the WAL is marked as preallocated`, String(hand === "subject"), String(isMarked));
    if (hand === "subject") await checkWithTools(dataDirectory);
  }
  return dataDirectory;
}

async function record(server: Server): Promise<string> {
  return (await executeOrThrow(programPath("state"), ["record", "--endpoint", server.endpoint])).stdout;
}

/** Runs etcd's own tools on the directory that the subject has left. */
async function checkWithTools(dataDirectory: string): Promise<void> {
  const database = join(dataDirectory, "member", "snap", "db");
  await executeOrThrow(programPath("bbolt"), ["check", database]);
  await executeOrThrow(programPath("etcd-dump-db"), ["list-bucket", database]);
  for (const bucket of ["key", "lease", "auth", "authRoles", "authUsers", "meta", "members"]) {
    await executeOrThrow(programPath("etcd-dump-db"), ["iterate-bucket", database, bucket, "--decode"]);
  }
  await executeOrThrow(programPath("etcdutl"), ["hashkv", database]);
  await executeOrThrow(programPath("waldump"), [dataDirectory]);
}

/** Neither program may open a data directory that the other has locked. */
async function refuseSecondProcess(context: Context, dataDirectory: string): Promise<void> {
  for (const [holder, intruder] of [["subject", "etcd"], ["etcd", "subject"]] as const) {
    const options = { dataDirectory, advertisedPort: context.settings.port + 90, flags: FLAGS };
    const held = await context.startServer(holder, options);
    const before = await record(held);
    const second = context.server(intruder, options);
    const outcome = await Promise.race([
      second.start().then(() => "started", () => "refused"),
      delay(SECOND_PROCESS_MS[intruder]).then(() => "waits"),
    ]);
    // Keelson reports the lock and exits. etcd waits for the database's lock. If a rewrite replaces that file
    // meanwhile, etcd gets the lock of the old file, and exits at the WAL's lock.
    const isWalLocked = /file already locked/.test(second.log());
    if (outcome !== (intruder === "etcd" && !isWalLocked ? "waits" : "refused")) {
      throw new Error(
        `a second process (${intruder}) on the data directory of ${holder}: ${outcome}\n${second.logTail()}`,
      );
    }
    await second.stop("SIGKILL");
    if (intruder === "subject" && !/in use by another process/.test(second.log())) {
      throw new Error(`the second process does not say why it ends\n${second.logTail()}`);
    }
    expectEqual(`${intruder} has changed what ${holder} holds`, before, await record(held));
    const put = ["--endpoints", held.endpoint, "--user", "root:root", "put", "after", "intrusion"];
    const { code } = await execute(programPath("etcdctl"), put);
    if (code !== 0) throw new Error(`${holder} does not write any more`);
    await held.stop("SIGTERM");
  }
}
