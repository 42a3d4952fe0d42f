/** Formats a fault as one line, because programs that read a process's output take its last line as the exit reason. */
export function faultText(fault: unknown): string {
  return `a fault in this program: ${stackOf(fault) ?? String(fault)}`.replace(/(?<!\s)\s*\n\s*/g, " | ");
}

export function stackOf(fault: unknown): string | undefined {
  return fault instanceof Error ? fault.stack : undefined;
}
