import type { Finding } from "../../client/messages/mod.ts";

/** Findings of one kind together, in their order. They differ only in numbers, units and the names of members. */
export function groupFindings(findings: readonly Finding[], memberNames: readonly string[]): Finding[][] {
  const groups = new Map<string, Finding[]>();
  for (const finding of findings) {
    const words = finding.what.split(/[ ,]+/).filter((word) => !/^\d/.test(word) && !memberNames.includes(word));
    const kind = `${finding.severity} ${words.map((word) => word.replace(/s$/, "")).join(" ")}`;
    groups.set(kind, [...groups.get(kind) ?? [], finding]);
  }
  return [...groups.values()];
}
