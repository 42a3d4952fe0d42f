/**
 * Functions of the system's libraries, through `bun:ffi` under Bun (compiled executables included) or `Deno.dlopen`.
 */

/** "ptr" is the contents of an array as an argument, and an address as a result. */
type Type = "i32" | "i64" | "u32" | "u64" | "ptr";
/** The types of a C function's arguments and result. */
export type Signature = readonly [readonly Type[], Type];
/** A library's functions by name. They take numbers and typed arrays. */
export type Library<Name extends string> = Readonly<Record<Name, (...args: unknown[]) => unknown>>;

interface DenoNamespace {
  dlopen(path: string, symbols: Record<string, unknown>): { symbols: Library<string> };
  UnsafePointer: { of(bytes: Uint8Array): unknown; value(pointer: unknown): bigint };
  UnsafePointerView: new (pointer: unknown) => { getInt32(): number };
}

/** Rejects if there is no such library, or if it lacks a function. */
export async function openLibrary<Name extends string>(
  path: string,
  signatures: Readonly<Record<Name, Signature>>,
): Promise<Library<Name>> {
  const deno = denoNamespace();
  const entries = Object.entries<Signature>(signatures);
  if (deno !== undefined) {
    const symbols = entries.map(([name, signature]) => [name, denoDefinition(signature)]);
    return deno.dlopen(path, Object.fromEntries(symbols)).symbols;
  }
  const { dlopen } = await import("bun:ffi");
  const symbols = entries.map(([name, [args, returns]]) => [name, { args: [...args], returns }] as const);
  return dlopen(path, Object.fromEntries(symbols)).symbols as unknown as Library<Name>;
}

function denoDefinition([args, result]: Signature): unknown {
  return {
    parameters: args.map((type) => type === "ptr" ? "buffer" : type),
    result: result === "ptr" ? "pointer" : result,
  };
}

/**
 * Throws an Error that names the likely setting if the runtime has got no executable memory. Bun then runs without its
 * JIT compiler, and cannot call the C library, through which a member locks its files. An executable that was
 * compiled ahead of time needs no executable memory.
 */
export async function requireExecutableMemory(): Promise<void> {
  if (process.platform !== "linux") return;
  const problem = await openLibrary("libc.so.6", { getpid: [[], "i32"] }).then(() => "", (error) => String(error));
  if (!problem.includes("requires the JIT")) return;
  // restart.ts sets this variable if the system limits how much virtual memory the process may reserve.
  const shortage = process.env["BUN_JSC_jitMemoryReservationSize"] === undefined
    ? ""
    : "a member reserves about 600 MB at startup, so raise `ulimit -d` and `ulimit -v`, or with " +
      "vm.overcommit_memory=2 raise vm.overcommit_ratio or add swap; otherwise ";
  throw new Error(
    `this process cannot allocate executable memory, which the JavaScript runtime needs: ${shortage}` +
      "set MemoryDenyWriteExecute=no in the systemd unit, or allow execmem in the SELinux policy",
  );
}

/** Returns a function that reads the 32-bit integer at a pointer which a C function has returned. */
export async function addressReader(): Promise<(address: unknown) => number> {
  const deno = denoNamespace();
  if (deno !== undefined) return (address) => new deno.UnsafePointerView(address).getInt32();
  const { read } = await import("bun:ffi");
  return (address) => read.i32(address as Parameters<typeof read.i32>[0], 0);
}

/**
 * Returns a function that gives the address of an array's first byte, for a C structure that points to the array. The
 * address is valid until the next allocation.
 */
export async function addressTaker(): Promise<(bytes: Uint8Array) => number> {
  const deno = denoNamespace();
  if (deno !== undefined) return (bytes) => Number(deno.UnsafePointer.value(deno.UnsafePointer.of(bytes)));
  const { ptr } = await import("bun:ffi");
  return (bytes) => ptr(bytes);
}

function denoNamespace(): DenoNamespace | undefined {
  return (globalThis as { Deno?: DenoNamespace }).Deno;
}
