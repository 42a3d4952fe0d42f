/** Backups in real S3 servers: SeaweedFS honors If-None-Match and has permissions, rclone ignores the header. */
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AwsClient } from "aws4fetch";
import { S3Objects } from "../../../src/io/stores/mod.ts";
import { Authority } from "../../harness/certificates.ts";
import { delay, until } from "../../harness/until.ts";
import { expectContract } from "../../io/stores/contract.ts";
import { execute, executeOrThrow, type Execution } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { fromConda } from "../../runner/mod.ts";
import type { Case, Context } from "../context.ts";
import { Server } from "../process.ts";

const WEED = fromConda("seaweedfs=4.18", "weed");
const RCLONE = fromConda("rclone=1.73.3", "rclone");
const NIGHTLY = "installs an S3 server";
const BACKUP_URL = "s3://bucket/some folder+more/prod";
const WRITER = { AWS_ACCESS_KEY_ID: "writer", AWS_SECRET_ACCESS_KEY: "writer-secret" };
const READER = { AWS_ACCESS_KEY_ID: "reader", AWS_SECRET_ACCESS_KEY: "reader-secret" };
/** More than S3 lists per page. */
const MANY = 1100;
const WAITING = { timeoutMs: 90_000, pollMs: 300 };

type Environment = Record<string, string>;

export const backupSeaweedfs: Case = {
  name: "backup_seaweedfs",
  about: "backup, read-only verify and restore with SeaweedFS",
  nightly: NIGHTLY,
  needs: [WEED],
  async run(context) {
    const [port, data, config] = [
      context.takePort(),
      join(context.directory, "weed"),
      join(context.directory, "s3.json"),
    ];
    const identity = (
      { AWS_ACCESS_KEY_ID: name, AWS_SECRET_ACCESS_KEY: secretKey }: Environment,
      actions: string[],
    ) => ({
      name,
      credentials: [{ accessKey: name, secretKey }],
      actions,
    });
    writeFileSync(
      config,
      JSON.stringify({ identities: [identity(WRITER, ["Admin"]), identity(READER, ["Read", "List"])] }),
    );
    mkdirSync(data);
    const ports = ["master", "volume", "filer"].flatMap((part) => [`${part}.port`, `${part}.port.grpc`]);
    const command = [
      ...[WEED.path, "server", "-ip=127.0.0.1", `-dir=${data}`, "-master.telemetry=false"],
      ...["-master.volumeSizeLimitMB=64", "-volume.max=32", "-volume.minFreeSpace=0"],
      ...["-s3", `-s3.port=${port}`, `-s3.config=${config}`, "-s3.port.iceberg=0"],
      ...[...ports, "s3.port.grpc"].map((name) => `-${name}=${context.takePort()}`),
    ];
    await context.adopt(new Process(join(context.directory, "weed.log")).launch(command)).listensAt(port);
    const environment = { ...WRITER, AWS_ENDPOINT_URL: `http://127.0.0.1:${port}` };
    const admin = new AwsClient({ accessKeyId: "writer", secretAccessKey: "writer-secret", service: "s3" });
    await until(
      async () => (await admin.fetch(`${environment.AWS_ENDPOINT_URL}/bucket`, { method: "PUT" })).ok,
      "a bucket",
      WAITING,
    );
    await checkStore(environment);
    await checkBackup(context, environment, { ...environment, ...READER });
  },
};

export const backupRclone: Case = {
  name: "backup_rclone",
  about: "backup and restore with rclone behind a private CA, and a listing that outlasts its restart",
  nightly: NIGHTLY,
  needs: [RCLONE],
  async run(context) {
    const port = context.takePort();
    const file = (name: string) => join(context.directory, name);
    const ca = await Authority.create("private CA");
    const { certificate, key } = await ca.issue("store", { names: ["127.0.0.1"] });
    for (const [name, text] of Object.entries({ "ca.crt": ca.certificate, "s3.crt": certificate, "s3.key": key })) {
      writeFileSync(file(name), text);
    }
    mkdirSync(file("rclone/bucket"), { recursive: true });
    const command = [
      ...[RCLONE.path, "serve", "s3", file("rclone"), `--addr=127.0.0.1:${port}`, "--config=/dev/null"],
      ...["--auth-key=writer,writer-secret", `--cert=${file("s3.crt")}`, `--key=${file("s3.key")}`],
    ];
    const start = () => context.adopt(new Process(file("rclone.log")).launch(command));
    const first = start();
    await first.listensAt(port);
    const environment = { ...WRITER, AWS_ENDPOINT_URL: `https://127.0.0.1:${port}`, AWS_CA_BUNDLE: file("ca.crt") };
    const objects = await checkStore(environment);

    await first.stop("SIGKILL");
    const [listed] = await Promise.all([objects.list("many/"), delay(3000).then(start)]);
    if (listed.length !== MANY) throw new Error(`${listed.length} objects were listed across a restart`);
    await checkBackup(context, environment, environment);
  },
};

async function checkStore(environment: Environment): Promise<S3Objects> {
  const objects = new S3Objects("s3://bucket/the contract+", environment);
  await expectContract(objects);
  const names = Array.from({ length: MANY }, (_, i) => `many/${String(i).padStart(4, "0")}`);
  for (const name of names) await objects.create(name, new Uint8Array(1));
  for (const [start, count] of [[0, MANY], [50, MANY], [1090, 3]] as const) {
    const listed = await objects.list("many/", names[start - 1], count);
    if (String(listed.map(({ name }) => name)) !== String(names.slice(start, start + count))) {
      throw new Error(`a listing of up to ${count} from ${names[start]} has ${listed.length}, from ${listed[0]?.name}`);
    }
  }
  return objects;
}

async function checkBackup(context: Context, writer: Environment, reader: Environment): Promise<void> {
  const [program, ...words] = context.settings.subject.split(/\s+/) as [string];
  const keyFile = join(context.directory, "backup.key");
  writeFileSync(keyFile, randomBytes(32).toString("hex"));
  const backup = (command: string, args: string[] = [], url = BACKUP_URL) =>
    execute(program, [...words, "backup", command, "--from", url, "--backup-key-file", keyFile, ...args], {
      environment: reader,
    });
  const startMember = async (flags: string[], dataDirectory?: string) => {
    const ports = { clientPort: context.takePort(), peerPort: context.takePort() };
    const { directory, settings: { subject: command } } = context;
    const options = { command, directory, dataDirectory, flags, environment: writer, ...ports };
    const server = context.adopt(new Server({ kind: "subject", ...options }));
    await server.start();
    return server;
  };
  const ctl = ({ endpoint }: Server, args: string[], input?: string) =>
    executeOrThrow(program, [...words, ...args, "--endpoints", endpoint], { input });

  const member = await startMember([
    "--backup-to",
    BACKUP_URL,
    "--backup-interval=300ms",
    "--backup-key-file",
    keyFile,
  ]);
  await until(async () => (await backup("restore", ["--dry-run"])).code === 0, "the first base", WAITING);
  for (let i = 0; i < 12; i++) await ctl(member, ["put", `key${i}`], randomBytes(500_000).toString("hex"));
  await until(
    async () => /revision 13\b/.test((await backup("restore", ["--dry-run"])).stdout),
    "the last write",
    WAITING,
  );
  const { stdout: expected } = await ctl(member, ["get", "key", "--prefix"]);
  await member.stop();

  expectSuccess(await backup("verify"));
  const restored = join(context.directory, "restored");
  expectSuccess(await backup("restore", ["--data-dir", restored]));
  const { stdout: found } = await ctl(await startMember([], restored), ["get", "key", "--prefix"]);
  if (found !== expected) throw new Error("the restored member has other keys or values");
  const { stderr } = await backup("list", [], "s3://typo/prod");
  if (!stderr.includes('bucket "typo" does not exist')) throw new Error(`a missing bucket is reported as: ${stderr}`);
}

function expectSuccess({ code, stdout, stderr }: Execution): void {
  if (code !== 0) throw new Error(`exit status ${code}\n${stdout}${stderr}`);
}
