/**
 * The runtime decodes arguments and variables as UTF-8, and replaces other bytes with U+FFFD. Linux still has the
 * originals in /proc; they are returned as in `base/text/raw_text`.
 */

import { attempt } from "../base/errors/attempt.ts";
import { rawText } from "../base/text/raw_text.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const isSuspect = (text: string | undefined): boolean => text?.includes("\ufffd") === true;

/**
 * Returns the arguments and environment variables with their original non-UTF-8 bytes, which the runtime has replaced
 * with U+FFFD. `argv` starts with the program's name. Throws an Error if bytes may have been lost.
 */
export function recoverBytes(
  argv: readonly string[],
  environment: Environment,
  read: (file: "cmdline" | "environ") => string[] | undefined = readOriginals,
): [argv: readonly string[], environment: Environment] {
  // Windows passes arguments and variables as UTF-16, so no bytes are lost.
  if (process.platform === "win32") return [argv, environment];
  const originals = argv.slice(1).some(isSuspect) ? read("cmdline") : undefined;
  // The runtime's own arguments come first, so count from the end.
  const args = argv.map((text, i) =>
    i === 0 || !isSuspect(text) ? text : originals?.at(i - argv.length) ?? refuse(`argument ${i}`)
  );
  const names = Object.keys(environment).filter((name) => isSuspect(environment[name]));
  if (names.length === 0) return [args, environment];
  const pairs = read("environ");
  const recovered = names.map((name) => [
    name,
    pairs?.find((pair) => pair.startsWith(`${name}=`))?.slice(name.length + 1) ??
      (/^(?:ETCD|KEELSON)/.test(name) ? refuse(name) : environment[name]),
  ]);
  return [args, { ...environment, ...Object.fromEntries(recovered) }];
}

function refuse(what: string): never {
  throw new Error(
    `${what} is not valid UTF-8, and this system does not provide its bytes\n` +
      'Pass a value on standard input, or write keys and values as "\\xff" in a txn.',
  );
}

function readOriginals(file: string): string[] | undefined {
  return attempt(() =>
    rawText(process.getBuiltinModule("node:fs").readFileSync(`/proc/self/${file}`)).split("\0").slice(0, -1)
  );
}
