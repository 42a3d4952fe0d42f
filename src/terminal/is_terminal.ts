/**
 * Works like `isatty` of node:tty. On Bun it uses a built-in binding, because loading node:tty takes a quarter of the
 * time of a whole `get`.
 */
export function isTerminal(descriptor: number): boolean {
  const { binding } = process as unknown as { binding?(name: "tty_wrap"): { isTTY(descriptor: number): boolean } };
  if ("Bun" in globalThis && binding !== undefined) return binding("tty_wrap").isTTY(descriptor);
  return process.getBuiltinModule("node:tty").isatty(descriptor);
}
