import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import type { ServerKind } from "../process.ts";
import { programPath } from "../tools.ts";

/** The common names of the client certificates. "ghost" is not a user, and the last name is empty. */
const NAMES = ["root", "ann", "ghost", ""] as const;
const COMMANDS: readonly (readonly string[])[] = [
  ["put", "ann/key", "value"],
  ["get", "ann/key"],
  ["put", "other", "value"],
  ["get", "", "--from-key", "--keys-only"],
  ["user", "list"],
  ["role", "get", "ann"],
  ["lease", "list"],
  ["alarm", "list"],
  ["compaction", "1000"],
  // A token takes precedence over the certificate.
  ["get", "ann/key", "--user", "bob:secret"],
  ["get", "bob", "--user", "bob:secret"],
  ["get", "bob", "--user", "bob:wrong"],
];

export const certificateUsers: Case = {
  name: "certificate_users",
  about: "users who prove who they are by the common name of their certificate, over gRPC alone, as against etcd",
  async run(context) {
    const authority = await Authority.create("authority");
    const write = (name: string, { certificate, key }: Identity) => {
      writeFileSync(join(context.directory, `${name}.crt`), certificate);
      writeFileSync(join(context.directory, `${name}.key`), key);
    };
    writeFileSync(join(context.directory, "ca.crt"), authority.certificate);
    write("server", await authority.issue("server", { names: ["127.0.0.1"] }));
    for (const name of NAMES) write(`client-${name}`, await authority.issue(name));
    const [etcd, subject] = await Promise.all([answersOf(context, "etcd"), answersOf(context, "subject")]);
    expectEqual("answers to users with certificates", etcd.join("\n"), subject.join("\n"));
    return `${subject.length} answers`;
  },
};

async function answersOf(context: Context, kind: ServerKind): Promise<string[]> {
  const file = (name: string) => join(context.directory, name);
  const [cleartext, secure] = [context.takePort(), context.takePort()];
  const urls = `http://127.0.0.1:${cleartext},https://127.0.0.1:${secure}`;
  const server = await context.start(kind, [
    ...["--listen-client-urls", urls, "--advertise-client-urls", urls, "--bcrypt-cost", "4"],
    ...["--cert-file", file("server.crt"), "--key-file", file("server.key")],
    ...["--trusted-ca-file", file("ca.crt"), "--client-cert-auth"],
  ], cleartext);
  const prepare = (...command: string[]) =>
    executeOrThrow(programPath("etcdctl"), ["--endpoints", server.endpoint, ...command]);
  await prepare("user", "add", "root", "--no-password");
  await prepare("user", "grant-role", "root", "root");
  for (const [name, how] of [["ann", "--no-password"], ["bob", "--new-user-password=secret"]]) {
    await prepare("user", "add", name!, how!);
    await prepare("role", "add", name!);
    await prepare("role", "grant-permission", name!, "readwrite", "--prefix", name!);
    await prepare("user", "grant-role", name!, name!);
  }
  await prepare("auth", "enable");

  const answers: string[] = [];
  for (const name of NAMES) {
    const shown = [
      "--cacert",
      file("ca.crt"),
      "--cert",
      file(`client-${name}.crt`),
      "--key",
      file(`client-${name}.key`),
    ];
    for (const command of COMMANDS) {
      const { code, stdout, stderr } = await execute(programPath("etcdctl"), [
        ...["--endpoints", `https://127.0.0.1:${secure}`, ...shown, ...command],
      ]);
      // The earlier lines are the client's log, which has timestamps.
      const error = stderr.trimEnd().split("\n").at(-1)!;
      // A deliberate difference: in etcd the empty name is a user without permissions, and here it is no user.
      const isRefused = kind === "etcd" && name === "" && !command.includes("--user") && command[0] !== "alarm";
      const answer = isRefused
        ? `${command[0] === "lease" ? 2 : 1} Error: etcdserver: permission denied`
        : `${code} ${stdout}${error}`;
      answers.push(`"${name}": ${command.join(" ")}: ${answer}`);
    }
    await expectNobody(`https://127.0.0.1:${secure}`, kind, name, shown);
  }
  return answers;
}

/**
 * Over the JSON gateway, neither server authenticates a user by the client certificate. etcd also refuses a certificate
 * that has a common name.
 */
async function expectNobody(url: string, kind: ServerKind, name: string, shown: string[]): Promise<void> {
  const { stdout } = await execute("curl", [
    ...["--silent", "--show-error", "--max-time", "10", ...shown],
    ...["--data", JSON.stringify({ key: btoa("ann/key") }), `${url}/v3/kv/range`],
  ]);
  const isRefused = stdout.includes("user name is empty") ||
    kind === "etcd" && stdout.startsWith("CommonName of client");
  if (!isRefused) throw new Error(`${kind} answers "${name}" over the gateway: ${stdout}`);
}
