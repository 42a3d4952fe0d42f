/** One line: what reads the output of a process takes the last one for the reason of its end. */
export function faultText(fault: unknown): string {
  return `a fault in this program: ${stackOf(fault) ?? String(fault)}`.replace(/(?<!\s)\s*\n\s*/g, " | ");
}

export function stackOf(fault: unknown): string | undefined {
  return fault instanceof Error ? fault.stack : undefined;
}
