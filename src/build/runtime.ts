/**
 * The runtime that `npm run build` puts into the executable. By some variables of the environment Bun runs other code than the
 * program's, or opens a debugger's port, and a compiled program has no switch against them. They may be there for another
 * program, in a developer's shell or in a container's image; a server must not obey them.
 *
 * So the names that the runtime asks for are changed in its file: no variable's name begins with "=".
 */

/** Names of variables, and the end of one. */
const SEALED: readonly string[] = [
  // Flags for Bun, such as --preload=FILE.
  "BUN_OPTIONS",
  // Any compiled program is then Bun itself.
  "BUN_BE_BUN",
  "BUN_INSPECT",
  "BUN_INSPECT_CONNECT_TO",
  "BUN_INSPECT_PRELOAD",
  // BUN_JSC_functionOverrides names a file with other bodies for functions. JSC_functionOverrides, which does the same, is a text
  // of its own on macOS and Windows; on Linux both share one.
  "functionOverrides",
];

/**
 * On macOS and Windows, Bun uploads crash reports unless DO_NOT_TRACK is set. A compiled program cannot set that: on Windows
 * the runtime reads a copy of the environment from its start. So it is made to ask for a variable that is set already.
 * BUN_ENABLE_CRASH_REPORTING still has precedence.
 */
const OPT_OUTS: readonly { readonly fileMagic: string; readonly variable: string }[] = [
  // macOS. Without this variable the runtime does not find curl, with which it uploads.
  { fileMagic: "\xcf\xfa\xed\xfe", variable: "PATH\0" },
  // Windows, where the name must keep its length.
  { fileMagic: "MZ", variable: "ProgramFiles" },
];

/** Changes the contents of Bun's executable for any system. Throws where a name is missing, as perhaps after an update of Bun. */
export function sealRuntime(runtime: Buffer): void {
  for (const name of SEALED) overwriteName(runtime, name, "=");
  const optOut = OPT_OUTS.find(({ fileMagic }) => runtime.toString("latin1", 0, fileMagic.length) === fileMagic);
  if (optOut !== undefined) overwriteName(runtime, "DO_NOT_TRACK", optOut.variable);
}

function overwriteName(runtime: Buffer, name: string, beginning: string): void {
  const text = `${name}\0`;
  let at = runtime.indexOf(text);
  if (at < 0) throw new Error(`the runtime does not ask for ${name} as it did: look at src/build/runtime.ts`);
  for (; at >= 0; at = runtime.indexOf(text, at + 1)) runtime.write(beginning, at);
}
