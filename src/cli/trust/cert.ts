import { existsSync, lstatSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { attempt } from "../../base/errors/attempt.ts";
import { timeText } from "../../base/text/time_text.ts";
import { chosenContext, environmentBeside, type HeldSecret, readSecretFile } from "../../connection/mod.ts";
import { badArguments, ExitCode, failed, type Invocation, readInput } from "../../terminal/command_line/mod.ts";
import { commonNamesIn, derivedBundle, DerivedCa, watchSecrets } from "../../transport/tls/mod.ts";
import { type OutputFile, replaceAll } from "../output_files.ts";
import { generationFor } from "./generation.ts";
import { revokeCommand } from "./revoke_text.ts";
import { issuingSecret } from "./rotation_file.ts";

/** RFC 5280's limit for a common name. */
const NAME_LENGTH_MAX = 64;
const LIFETIME_MS_MIN = 1000;
const OTHER_CAS =
  "has other CAs than the secret file. If the secret was rotated, pass --force to update it, and give " +
  "the new one to every client. If it is of another cluster, pass another --out.";

export async function printCa(invocation: Invocation): Promise<void> {
  const realm = invocation.flags.boolean("peer") ? "peer" : "client";
  invocation.console.out(await bundleOf(invocation, realm));
}

export async function bundleOf(invocation: Invocation, realm: "client" | "peer"): Promise<string> {
  return await derivedBundle((await secretsOf(invocation)).secrets, realm);
}

export async function issueCertificate(invocation: Invocation): Promise<void> {
  const { flags, console, arguments: [user] } = invocation;
  if (user === "" || [...user].length > NAME_LENGTH_MAX || /\p{Cc}/u.test(user)) {
    throw badArguments(`a user name in a certificate has 1 to ${NAME_LENGTH_MAX} characters, and no control character`);
  }
  const lifetimeMs = flags.duration("lifetime");
  if (lifetimeMs < LIFETIME_MS_MIN) throw badArguments("--lifetime must be at least 1s");
  const directory = flags.string("out");
  if (directory === "") throw badArguments("empty string is passed to --out option");

  const { file, secrets, issuing, contextName } = await secretsOf(invocation);
  const stem = join(directory, fileNameOf(user));
  const generation = await generationFor(invocation, user, `${stem}.crt`, { file, secrets });
  const nowMs = Date.now();
  const signer = await DerivedCa.of(issuing, "client");
  const made = await signer.issue({ commonName: user, generation, hosts: [], usages: ["client"], lifetimeMs }, nowMs);
  const ca = { path: join(directory, "ca.crt"), text: await derivedBundle(secrets, "client"), mode: 0o644 };
  const certificate = { path: `${stem}.crt`, text: made.certificate, mode: 0o644 };
  const key = { path: `${stem}.key`, text: made.key, mode: 0o600 };
  try {
    if (!existsSync(directory)) mkdirSync(directory, { recursive: true, mode: 0o700 });
    // An existing ca.crt with the same CAs is kept, so that several users' certificates can share a directory.
    const files = hasSameCas(ca) ? [key, certificate] : [key, certificate, ca];
    const existing = files.filter(({ path }) => lstatSync(path, { throwIfNoEntry: false }) !== undefined);
    if (existing.length > 0 && !flags.boolean("force")) {
      const advice = existing.includes(ca) ? `\n${ca.path} ${OTHER_CAS}` : "";
      const paths = existing.map(({ path }) => path).join(", ");
      throw new Error(`not replacing ${paths}: pass --force, or another --out${advice}`);
    }
    replaceAll(files);
  } catch (error) {
    throw failed((error as Error).message);
  }
  const until = timeText(nowMs + lifetimeMs);
  const origin = contextName === undefined ? "" : ` of the context ${contextName}`;
  const suffix = generation === 0 ? "" : `, generation ${generation}`;
  console.out(
    `Issued a certificate for user ${JSON.stringify(user)}${origin}${suffix}, valid until ${until}. Use it with:\n` +
      `  --cacert ${ca.path} --cert ${certificate.path} --key ${key.path}\n`,
  );
  if (!flags.boolean("next-generation")) return;
  console.out(
    `The earlier certificates are still valid. Issue any others of this user with --generation ${generation}.\n` +
      `Once all of its clients have the new files, run:\n  ${revokeCommand(user, generation)}\n`,
  );
}

/** `contextName` is set if a context has supplied the secret. */
async function secretsOf(
  { flags, console }: Invocation,
): Promise<HeldSecret & { issuing: Uint8Array; contextName?: string }> {
  const context = flags.isSet("secret-file") && !flags.isSet("context") ? undefined : chosenContext(flags, console);
  const file = await readSecretFile(flags, environmentBeside(context, flags, console), console, context);
  if (file === "" && context !== undefined) {
    throw badArguments(`the context ${context.name} has no secret: pass the cluster's with --secret-file`);
  }
  if (file === "") throw badArguments("pass the cluster's secret with --secret-file or KEELSON_SECRET_FILE");
  const { current: secrets, contents } = readInput(() => watchSecrets(file, () => {}), ExitCode.BAD_ARGUMENTS);
  return {
    file,
    secrets,
    issuing: issuingSecret(contents.files[0]),
    contextName: flags.isSet("secret-file") ? undefined : context?.name,
  };
}

/** Derives a file name from a user name. It cannot escape the directory on any system, or collide with ca.crt. */
function fileNameOf(user: string): string {
  const name = user.replace(/[/\\:*?"<>|]|^\./g, "_");
  return name.toLowerCase() === "ca" ? `${name}-user` : name;
}

/** Compares CAs by common name, which suffices because a derived CA's name contains its key's fingerprint. */
function hasSameCas({ path, text }: OutputFile): boolean {
  const namesIn = (bundle: string): string => commonNamesIn(bundle).sort().join();
  return attempt(() => namesIn(readFileSync(path, "utf8")) === namesIn(text)) ?? false;
}
