/**
 * A secret file records the stage of its rotation in a comment after the newer secret. Members ignore comments, and
 * sign with the first secret. The comments are frozen:
 *
 *     none        added                   switched                abandoned
 *     OLD         OLD                     NEW # rotation: new     OLD
 *                 NEW # rotation: new     OLD                     NEW # rotation: abandoned
 */

import { closeSync, fsyncSync, ftruncateSync, openSync, readFileSync, writeSync } from "node:fs";
import { equalBytes, utf8 } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { fileText } from "../../base/text/file_text.ts";
import { readSecrets, secretText } from "../../transport/tls/mod.ts";

export type Rotation =
  | { readonly stage: "none"; readonly old: Uint8Array }
  | { readonly stage: "added" | "switched" | "abandoned"; readonly old: Uint8Array; readonly new: Uint8Array };

export type Stage = Rotation["stage"];

const MARK = /\s# rotation: (new|abandoned)\s*$/;

/** Throws an Error if the file is invalid, or is at no stage of a rotation. */
export function readRotation(file: Uint8Array): Rotation {
  const secrets = readSecrets(file);
  const marks = linesOf(file).flatMap((line) => {
    const [kind, marked] = [MARK.exec(line)?.[1], secretsIn(line)];
    return kind === undefined ? [] : marked.map((one) => `${kind} ${secrets.findIndex((it) => equalBytes(it, one))}`);
  });
  const [first, second] = secrets;
  if (secrets.length > 2) {
    throw new Error(`it holds ${secrets.length} secrets, and a rotation has two: remove the others`);
  }
  if (secrets.length === 1) {
    if (marks.length === 0) return { stage: "none", old: first };
    throw new Error(
      "it has the new secret of a rotation, but not the old one: copy the whole file again. " +
        'If you removed the old one yourself, delete the comment "# rotation: ..."',
    );
  }
  switch (marks.join()) {
    case "new 1":
      return { stage: "added", old: first, new: second };
    case "new 0":
      return { stage: "switched", old: second, new: first };
    case "abandoned 1":
      return { stage: "abandoned", old: first, new: second };
    default:
      throw new Error(
        'it holds two secrets, and does not say which is newer: end the line of only that one with " # rotation: new"',
      );
  }
}

/** Returns the secrets in the order of the file. */
export function secretsAt(rotation: Rotation): Uint8Array[] {
  if (rotation.stage === "none") return [rotation.old];
  return rotation.stage === "switched" ? [rotation.new, rotation.old] : [rotation.old, rotation.new];
}

/** Returns the secret that remains when the rotation has ended. */
export function lastingSecret(rotation: Rotation): Uint8Array {
  return rotation.stage === "added" || rotation.stage === "switched" ? rotation.new : rotation.old;
}

/** Returns the secret for clients' certificates. They get the new one's from the first step, and so change only once. */
export function issuingSecret(file: Uint8Array): Uint8Array {
  const rotation = attempt(() => readRotation(file));
  return rotation === undefined ? readSecrets(file)[0] : lastingSecret(rotation);
}

/** Formats the file for `rotation`. It keeps the comments of `earlier`, except those beside a removed secret. */
export function rotationText(rotation: Rotation, earlier: Uint8Array): string {
  const lines = linesOf(earlier);
  const secretLines = secretsAt(rotation).map((secret) => {
    const line = lines.find((one) => secretsIn(one).some((it) => equalBytes(it, secret))) ?? "";
    const comment = /\s#.*/.exec(line.replace(MARK, ""))?.[0] ?? "";
    const isMarked = rotation.stage !== "none" && secret === rotation.new;
    const mark = isMarked ? ` # rotation: ${rotation.stage === "abandoned" ? "abandoned" : "new"}` : "";
    return secretText(secret) + comment + mark;
  });
  return [...lines.filter((line) => line.trimStart().startsWith("#")), ...secretLines, ""].join("\n");
}

/**
 * Replaces the contents `earlier` with `text`. It writes in place, so that the file keeps its owner and mode, and a
 * container that mounts it sees the change. The file is never emptied: one write covers all earlier bytes, so a reader
 * or a crash finds valid contents before the rest is cut off.
 */
export function rewrite(path: string, earlier: Uint8Array, text: string): void {
  const descriptor = openSync(path, "r+");
  try {
    if (!equalBytes(readFileSync(descriptor), earlier)) throw new Error("another program has just changed it");
    const size = utf8(text).length;
    const padded = utf8(text + "\n".repeat(Math.max(0, earlier.length - size)));
    if (writeSync(descriptor, padded, 0, padded.length, 0) < padded.length) {
      writeSync(descriptor, earlier, 0, earlier.length, 0);
      ftruncateSync(descriptor, earlier.length);
      throw new Error("there is no space for it");
    }
    fsyncSync(descriptor);
    ftruncateSync(descriptor, size);
  } finally {
    closeSync(descriptor);
  }
}

function linesOf(file: Uint8Array): string[] {
  return fileText(file).split(/\r\n|[\r\n]/);
}

function secretsIn(line: string): readonly Uint8Array[] {
  return attempt(() => readSecrets(utf8(line))) ?? [];
}
