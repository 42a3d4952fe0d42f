import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { delay } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import type { Server } from "../process.ts";
import { goProgram, programPath } from "../tools.ts";

/** Who works on the directory after the etcd that has created it. */
const HANDS = ["subject", "etcd"] as const;
const HANDS_AFTER_NEWEST = ["subject", "subject", "etcd", "subject", "etcd"] as const;
const ORIGINS = ["etcd-3.5", "etcd-3.6", "etcd-3.7.1", "server"] as const;
const OPERATIONS = 300;
/** Several snapshots, cut segments and purges in each of their turns. */
const FLAGS = ["--snapshot-count", "150", "--max-wals", "2", "--max-snapshots", "2", "--bcrypt-cost", "4"];
/** How long etcd is watched waiting for the lock. Ours has to end, however long a busy machine takes to start it. */
const SECOND_PROCESS_MS = { etcd: 3_000, subject: 60_000 };

export const swap: Case = {
  name: "swap",
  about:
    "one data directory worked on by etcd 3.5, 3.6, 3.7.1 or the newest 3.7 and by the server under test in turn: nothing is lost, users included",
  nightly: "needs older versions of etcd",
  needs: ORIGINS.map(goProgram),
  async run(context) {
    const directories: string[] = [];
    for (const origin of ORIGINS) directories.push(await passAround(context, origin));
    await refuseSecondProcess(context, directories[0]!);
    return `seed ${context.settings.seed}: ${ORIGINS.length} directories`;
  },
};

/** Each of them finds what the one before has left, and adds to it; half of them are killed. */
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
    if (hand === "subject") await checkWithTools(dataDirectory);
  }
  return dataDirectory;
}

async function record(server: Server): Promise<string> {
  return (await executeOrThrow(programPath("state"), ["record", "--endpoint", server.endpoint])).stdout;
}

/** etcd's own tools on what the subject has left. */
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

/** Neither program opens what the other holds. */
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
    // Keelson says so and ends. etcd waits for the database's lock; if a rewrite replaces that file meanwhile, etcd gets
    // the lock of the old one, and ends at the WAL's.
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
