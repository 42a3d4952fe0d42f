/**
 * Groups of words that other tools use for the same action. A synonym is only suggested and never run, since a wrong
 * guess could delete data.
 */
const SYNONYMS: readonly (readonly string[])[] = [
  ["list", "ls"],
  ["del", "delete", "remove", "rm", "revoke"],
  ["add", "create", "new", "grant"],
  ["put", "set", "write"],
  ["get", "read", "show", "cat"],
  ["status", "health", "info"],
  ["timetolive", "ttl"],
  ["keep-alive", "keepalive", "renew"],
  ["passwd", "password"],
  ["console", "ui", "web", "dashboard"],
];

/** Returns the `names` that are synonyms of `typed`. */
export function synonymsOf(typed: string, names: readonly string[]): string[] {
  return SYNONYMS.find((words) => words.includes(typed))?.filter((word) => names.includes(word)) ?? [];
}
