/**
 * The cluster secret as text, and the file that holds one or several. The format is frozen:
 *
 *     keelson1-<256 random bits: 64 hex digits>-<the first 8 hex digits of the SHA-256 of those 64 digits>
 *
 * The checksum tells a generated secret from a typed or truncated one, which would otherwise found a cluster with a
 * guessable key or one that no other member shares.
 */

import { createHash, randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import { attempt } from "../../base/errors/attempt.ts";
import { fileText } from "../../base/text/file_text.ts";
import { type OnBroken, WatchedFiles } from "../../io/watched/mod.ts";

const PREFIX = "keelson1-";
const SECRET_SIZE = 32;
const FORMAT = /^keelson1-([0-9a-f]{64})-([0-9a-f]{8})$/;

/** The number of secrets is limited because each adds a CA to every handshake. A rotation needs two. */
const SECRETS_MAX = 8;

/** At least one secret. The first one's CA signs certificates, and the CAs of all are trusted. */
export type Secrets = readonly Uint8Array[];

export function newSecret(): string {
  return secretText(randomBytes(SECRET_SIZE));
}

export function secretText(secret: Uint8Array): string {
  const digits = secret.toHex();
  return `${PREFIX}${digits}-${checksumOf(digits)}`;
}

/** Parses the cluster secrets in a secret file. The Error for an invalid line gives its number, never its content. */
export function readSecrets(file: Uint8Array): Secrets {
  const secrets = new Set<string>();
  for (const [index, line] of fileText(file).split(/\r\n|[\r\n]/).entries()) {
    // A line may hold several secrets, since the shell's `>>` appends to the last line if it has no line break.
    for (const word of line.replace(/(?:^|\s)#.*/, "").split(/\s+|(?=keelson1-)/).filter(Boolean)) {
      const [, digits, checksum] = FORMAT.exec(word) ?? [];
      if (digits !== undefined && checksum === checksumOf(digits)) secrets.add(digits);
      else if (word.startsWith(PREFIX)) {
        throw new Error(`the secret in line ${index + 1} is incomplete or mistyped: copy the file again`);
      } else {
        throw new Error(
          `line ${index + 1} is not a generated secret, and a chosen one could be guessed: use \`keelson secret new\``,
        );
      }
    }
  }
  if (secrets.size === 0) throw new Error("the file holds no secret: write one with `keelson secret new`");
  if (secrets.size > SECRETS_MAX) throw new Error(`the file holds more than ${SECRETS_MAX} secrets: remove old ones`);
  return Array.from(secrets, (digits) => Uint8Array.fromHex(digits));
}

/**
 * Returns an error message if `path` contains a secret instead of naming a file. Call it before anything logs the path.
 */
export function secretPathProblem(path: string): string | undefined {
  return /keelson1-[0-9a-f]{32}/.test(path)
    ? "--secret-file takes the path of a file, not the secret itself"
    : undefined;
}

/**
 * Loads the secret file at `path`, and tracks changes to it. Throws an Error that names `--secret-file` if the file
 * cannot be used, unless secrets are already `inUse`.
 */
export function watchSecrets(path: string, onBroken: OnBroken, inUse?: Secrets): WatchedFiles<Secrets> {
  const problem = secretPathProblem(path);
  if (problem !== undefined) throw new Error(problem);
  try {
    return new WatchedFiles([path], ([file]) => readSecrets(file), onBroken, { value: inUse });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new Error(`--secret-file ${path}: ${code === "ENOENT" ? "no such file or directory" : message}`);
  }
}

/**
 * Returns a warning if the file is world-readable. Group access is allowed, since Kubernetes grants access that way.
 */
export function exposureOf(path: string): string | undefined {
  // An error is ignored here, because it is reported when the file is read.
  const stats = attempt(() => statSync(path));
  if (process.platform === "win32" || !stats?.isFile() || (stats.mode & 0o004) === 0) return undefined;
  return `other users can read the secret file, which gives full control of the cluster: run chmod 600 ${path}`;
}

function checksumOf(digits: string): string {
  return createHash("sha256").update(digits).digest("hex").slice(0, 8);
}
