import { join } from "node:path";
import { delay } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import { Server } from "../process.ts";
import { pythonWith } from "../python.ts";
import { programPath } from "../tools.ts";

const PYTHON = pythonWith("moto", "boto3==1.45.7", "moto[s3,server]==5.2.7");

/** Of the server moto: after so many requests it looks at signatures and at what their keys may do. */
const UNCHECKED_REQUESTS = 3;

/** Those are the first three; then the bucket, with the new key. */
const SET_UP = `
import boto3, json, sys
options = dict(endpoint_url=sys.argv[1], region_name="us-east-1")
first = dict(aws_access_key_id="x", aws_secret_access_key="y", **options)
iam = boto3.client("iam", **first)
iam.create_user(UserName="keelson")
key = iam.create_access_key(UserName="keelson")["AccessKey"]
rights = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}
iam.put_user_policy(UserName="keelson", PolicyName="all", PolicyDocument=json.dumps(rights))
ours = dict(aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"], **options)
boto3.client("s3", **ours).create_bucket(Bucket="bucket")
print(key["AccessKeyId"], key["SecretAccessKey"])
`;

const PLACE = "s3://bucket/some folder/prod";

export const backupS3: Case = {
  name: "backup_s3",
  about: "a member backed up in a store that checks the signatures of S3, and restored from there",
  nightly: "needs Python packages",
  needs: [PYTHON],
  async run(context) {
    const url = await startStore(context);
    const { stdout } = await executeOrThrow(PYTHON.path, ["-c", SET_UP, url]);
    const [id, secret] = stdout.trim().split(" ") as [string, string];
    const environment = { AWS_ENDPOINT_URL: url, AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret };
    await backUp(context, environment);
    const restore = await keelson(context, ["restore", "--dry-run"], environment);
    expectEqual(`what S3 has\n${restore.stderr}`, "6", /revision (\d+) of/.exec(restore.stdout)?.[1] ?? "nothing");
    const verify = await keelson(context, ["verify"], environment);
    if (verify.code !== 0) throw new Error(verify.stdout + verify.stderr);
    const wrong = await keelson(context, ["list"], { ...environment, AWS_SECRET_ACCESS_KEY: "another" });
    if (!wrong.stderr.includes("403")) throw new Error(`a wrong signature is not refused: ${wrong.stderr}`);
  },
};

/** Writes revisions 2 to 6 to a member that stores them itself. */
async function backUp(context: Context, environment: Record<string, string>): Promise<void> {
  const server = context.adopt(
    new Server({
      kind: "subject",
      command: context.settings.subject,
      directory: context.directory,
      clientPort: context.takePort(),
      peerPort: context.takePort(),
      flags: ["--backup-to", PLACE, "--backup-interval", "300ms"],
      environment,
    }),
  );
  await server.start();
  for (let i = 0; i < 5; i++) {
    await executeOrThrow(programPath("etcdctl"), ["--endpoints", server.endpoint, "put", "greeting", `hello ${i}`]);
    await delay(500);
  }
  await server.stop();
}

function keelson(context: Context, [command, ...args]: string[], environment: Record<string, string>) {
  const [program, ...words] = context.settings.subject.split(/\s+/);
  return execute(program!, [...words, "backup", command!, "--from", PLACE, ...args], { environment });
}

async function startStore(context: Context): Promise<string> {
  const port = context.takePort();
  const command = [PYTHON.path, "-m", "moto.server", "-H", "127.0.0.1", "-p", String(port)];
  const environment = { INITIAL_NO_AUTH_ACTION_COUNT: String(UNCHECKED_REQUESTS) };
  await context.adopt(new Process(join(context.directory, "moto.log")).launch(command, { environment })).listensAt(
    port,
  );
  return `http://127.0.0.1:${port}`;
}
