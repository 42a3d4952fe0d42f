/**
 * Patches the Bun runtime that goes into the executable. Some environment variables make Bun run foreign code or open a
 * debugger port, and a compiled program cannot turn that off. They may be set for another program, in a developer's
 * shell or a container image, and a server must not obey them.
 *
 * So the first character of each such name in the runtime's binary is replaced with "=", with which no variable's name
 * can begin. On Linux, one imported function is renamed too.
 */

/** The variables to disable. The last entry is only the suffix of a name. */
const SEALED: readonly string[] = [
  // This passes flags to Bun, such as --preload=FILE.
  "BUN_OPTIONS",
  // This makes any compiled program act as Bun itself.
  "BUN_BE_BUN",
  "BUN_INSPECT",
  "BUN_INSPECT_CONNECT_TO",
  "BUN_INSPECT_PRELOAD",
  // BUN_JSC_functionOverrides and JSC_functionOverrides name a file that replaces function bodies. The suffix matches
  // both: they are separate strings in the binary on macOS and Windows, and share one on Linux.
  "functionOverrides",
];

/**
 * On macOS and Windows, Bun uploads crash reports unless DO_NOT_TRACK is set. A compiled program cannot set it: on
 * Windows the runtime reads a copy of the environment that it made at startup. So that name is overwritten in the
 * binary with `variable`, which is set already. BUN_ENABLE_CRASH_REPORTING still has precedence.
 */
const OPT_OUTS: readonly { readonly fileMagic: string; readonly variable: string }[] = [
  // On macOS, the runtime needs PATH anyway to find curl, with which it uploads.
  { fileMagic: "\xcf\xfa\xed\xfe", variable: "PATH\0" },
  // On Windows, the replacement must be as long as the original name.
  { fileMagic: "MZ", variable: "ProgramFiles" },
];

const LINUX_MAGIC = "\x7fELF";

/** Patches Bun's executable for any system in place. Throws if a name is missing, as it may be after a Bun update. */
export function sealRuntime(runtime: Buffer): void {
  for (const name of SEALED) overwriteName(runtime, name, "=");
  const isOfKind = (fileMagic: string): boolean => runtime.toString("latin1", 0, fileMagic.length) === fileMagic;
  const optOut = OPT_OUTS.find(({ fileMagic }) => isOfKind(fileMagic));
  if (optOut !== undefined) overwriteName(runtime, "DO_NOT_TRACK", optOut.variable);
  if (isOfKind(LINUX_MAGIC)) keepOpenFilesLimit(runtime);
}

/**
 * Bun raises the soft limit on open files at its start, and keeps no record of the original, which the command of `lock`
 * must get. So its import of `setrlimit` becomes one of `getrlimit`, which takes the same arguments, and Keelson raises
 * the limit itself (io/system/inherited). Bun's only other use of the function is a switch for its own tests.
 */
function keepOpenFilesLimit(runtime: Buffer): void {
  overwriteName(runtime, "setrlimit", "getrlimit");
}

function overwriteName(runtime: Buffer, name: string, beginning: string): void {
  const text = `${name}\0`;
  let at = runtime.indexOf(text);
  if (at < 0) throw new Error(`the runtime does not ask for ${name} as it did: look at src/build/runtime.ts`);
  for (; at >= 0; at = runtime.indexOf(text, at + 1)) runtime.write(beginning, at);
}
