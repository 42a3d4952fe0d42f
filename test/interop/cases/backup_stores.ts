/**
 * Backups in real servers. For S3, SeaweedFS honors If-None-Match and has permissions, and rclone ignores the header. For
 * Azure there is Microsoft's emulator.
 */
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AwsClient } from "aws4fetch";
import { heartbeatName } from "../../../src/backup/names.ts";
import type { Objects } from "../../../src/io/objects.ts";
import { AzureObjects, S3Objects } from "../../../src/io/stores/mod.ts";
import { Authority } from "../../harness/certificates.ts";
import { delay, until } from "../../harness/until.ts";
import { CLIENT, issueToken, PROOF, TENANT } from "../../io/stores/azure_issuer.ts";
import { expectContract } from "../../io/stores/contract.ts";
import type { Execution } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { fromConda } from "../../runner/mod.ts";
import { ACCOUNT, AZURITE, startAzurite } from "../azurite.ts";
import type { Case, Context } from "../context.ts";
import type { Server } from "../process.ts";

const WEED = fromConda("seaweedfs=4.18", "weed");
const RCLONE = fromConda("rclone=1.73.3", "rclone");
const TIER_REASON = "installs an object store";
const FOLDER = "some folder+more/prod";
const WRITER = { AWS_ACCESS_KEY_ID: "writer", AWS_SECRET_ACCESS_KEY: "writer-secret" };
const READER = { AWS_ACCESS_KEY_ID: "reader", AWS_SECRET_ACCESS_KEY: "reader-secret" };
/** This is more objects than S3 lists on one page. */
const MANY = 1100;
/** This also turns versioning on. */
const OBJECT_LOCK = { "x-amz-bucket-object-lock-enabled": "true" };
const WAITING = { timeoutMs: 90_000, pollMs: 300 };

type Environment = Record<string, string>;

export const backupSeaweedfs: Case = {
  name: "backup_seaweedfs",
  about: "backup, read-only verify and restore with SeaweedFS, Object Lock, and delete markers that cut its listings",
  release: TIER_REASON,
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
      async () =>
        (await admin.fetch(`${environment.AWS_ENDPOINT_URL}/bucket`, { method: "PUT", headers: OBJECT_LOCK })).ok,
      "a bucket",
      WAITING,
    );
    await checkStore(new S3Objects("s3://bucket/the contract+", environment));
    await checkBackup(context, environment, { ...environment, ...READER });

    // These are the delete markers that the heartbeats of 18 idle hours leave.
    const objects = new S3Objects(`s3://bucket/${FOLDER}`, environment);
    const [timeline] = await objects.folders("");
    const { length } = await objects.list(`${timeline}/log/`);
    for (let count = 0; count < MANY; count++) {
      const name = `${timeline}/log/${heartbeatName(1, count, "0".repeat(16))}`;
      await objects.create(name, new Uint8Array(1));
      await objects.remove(name);
    }
    const from = [`--from=${objects.address}`, `--backup-key-file=${join(context.directory, "backup.key")}`];
    for (const command of [["verify"], ["restore", "--dry-run"]]) {
      const { stdout } = await context.keelson(["backup", ...command, ...from], { environment });
      if (!stdout.includes("revision 13 ")) throw new Error(`${command[0]} misses the last write: ${stdout}`);
    }
    return `the store lists ${(await objects.list(`${timeline}/log/`)).length} of ${length} log objects`;
  },
};

export const backupRclone: Case = {
  name: "backup_rclone",
  about: "backup and restore with rclone behind a private CA, and a listing that outlasts its restart",
  release: TIER_REASON,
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
    const objects = await checkStore(new S3Objects("s3://bucket/the contract+", environment));

    await first.stop("SIGKILL");
    const [listed] = await Promise.all([objects.list("many/"), delay(3000).then(start)]);
    if (listed.length !== MANY) throw new Error(`${listed.length} objects were listed across a restart`);
    await checkBackup(context, environment, environment);
  },
};

export const backupAzurite: Case = {
  name: "backup_azurite",
  about: "backup and restore with Azurite behind a private CA, with every kind of credentials",
  release: TIER_REASON,
  needs: [AZURITE],
  async run(context) {
    const ca = await Authority.create("private CA");
    const identity = await ca.issue("store", { names: ["127.0.0.1"] });
    const [AZURE_CA_BUNDLE, tokenFile] = [join(context.directory, "ca.crt"), join(context.directory, "token")];
    writeFileSync(AZURE_CA_BUNDLE, ca.certificate);
    writeFileSync(tokenFile, PROOF);
    const azurite = await startAzurite(context, "bucket", identity);
    const tls = { cert: identity.certificate, key: identity.key };
    using login = Bun.serve({ hostname: "127.0.0.1", port: 0, tls, fetch: issueToken });
    using metadata = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: issueToken });
    const endpoint = `https://127.0.0.1:${azurite.port}/${ACCOUNT}`;
    const managed = {
      AZURE_CA_BUNDLE,
      AZURE_STORAGE_ACCOUNT: ACCOUNT,
      AZURE_STORAGE_SERVICE_ENDPOINT: endpoint,
      AZURE_AUTHORITY_HOST: login.url.origin,
      AZURE_POD_IDENTITY_AUTHORITY_HOST: metadata.url.origin,
    };
    const application = { ...managed, AZURE_TENANT_ID: TENANT, AZURE_CLIENT_ID: CLIENT };
    const connection = `AccountName=${ACCOUNT};AccountKey=${azurite.key};BlobEndpoint=${endpoint}`;
    const connected = { AZURE_CA_BUNDLE, AZURE_STORAGE_CONNECTION_STRING: connection };
    await checkStore(new AzureObjects("azblob://bucket/the contract+", connected));
    await expectContract(
      new AzureObjects("azblob://bucket/sas", { ...managed, AZURE_STORAGE_SAS_TOKEN: azurite.sas("rcwdl") }),
    );

    const reader = { ...managed, AZURE_STORAGE_SAS_TOKEN: azurite.sas("rl") };
    await checkBackup(context, { ...application, AZURE_FEDERATED_TOKEN_FILE: tokenFile }, reader, "azblob");
    const keyFile = `--backup-key-file=${join(context.directory, "backup.key")}`;
    const verify = (environment: Environment) =>
      context.attempt(["backup", "verify", `--from=azblob://bucket/${FOLDER}`, keyFile], { environment });
    const keyed = (AZURE_STORAGE_KEY: string) => ({ ...managed, AZURE_STORAGE_KEY });
    for (const each of [managed, connected, keyed(azurite.key), { ...application, AZURE_CLIENT_SECRET: PROOF }]) {
      expectSuccess(await verify(each));
    }
    const { stderr } = await verify(keyed(btoa("another")));
    if (!/failed: 40\d \w*Auth/.test(stderr)) throw new Error(`a wrong key is reported as: ${stderr}`);
  },
};

async function checkStore(objects: Objects): Promise<Objects> {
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

async function checkBackup(context: Context, writer: Environment, reader: Environment, scheme = "s3"): Promise<void> {
  const address = `${scheme}://bucket/${FOLDER}`;
  const keyFile = join(context.directory, "backup.key");
  writeFileSync(keyFile, randomBytes(32).toString("hex"));
  const backup = (command: string, args: string[] = [], url = address) =>
    context.attempt(["backup", command, "--from", url, "--backup-key-file", keyFile, ...args], {
      environment: reader,
    });
  const startMember = (flags: string[], dataDirectory?: string) =>
    context.startServer("subject", { dataDirectory, flags, environment: writer });
  const ctl = ({ endpoint }: Server, args: string[], input?: string) =>
    context.keelson([...args, "--endpoints", endpoint], { input });

  const member = await startMember([
    "--backup-to",
    address,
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
  const { stderr } = await backup("list", [], `${scheme}://typo/prod`);
  if (!stderr.includes('"typo" does not exist')) throw new Error(`a missing bucket is reported as: ${stderr}`);
}

function expectSuccess({ code, stdout, stderr }: Execution): void {
  if (code !== 0) throw new Error(`exit status ${code}\n${stdout}${stderr}`);
}
