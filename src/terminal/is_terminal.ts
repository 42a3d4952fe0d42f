/**
 * As node:tty says it. Bun has the same function in a place that need not be loaded first: node:tty takes a quarter of the
 * time of a whole `get`.
 */
export function isTerminal(descriptor: number): boolean {
  const { binding } = process as unknown as { binding?(name: "tty_wrap"): { isTTY(descriptor: number): boolean } };
  if ("Bun" in globalThis && binding !== undefined) return binding("tty_wrap").isTTY(descriptor);
  return process.getBuiltinModule("node:tty").isatty(descriptor);
}
