/**
 * Recognizes the slips that scripts and templates make in the values of Keelson's own flags. Members and commands share
 * these readers, whether a value comes from a flag, a variable or a file. The caller decides to warn or to refuse.
 */

/** Each text continues a sentence that begins with the name of the flag, variable or key. None quotes the value. */
export const SLIPS = {
  empty: "is empty",
  emptyEntry: "has an empty entry",
  padded: "has spaces around its value, which count as part of it",
  unexpanded: "contains a ~ or a variable that was not expanded",
  repeated: "is given more than once, with different values",
  swallowing: "has the next flag as its value",
  joined: "has another flag inside its value; each flag must be an argument of its own",
  ineffective: "restricts nothing, because no client certificate is verified: also set --trusted-ca-file",
  prefixOfUsers: "also matches --auth-oidc-username-prefix, so every OIDC token is rejected",
  discoveryUrl: "names the discovery document instead of the issuer, so every OIDC token is rejected",
  overridden: "is ignored, because --config-file overrides it",
  unrecognized: "has no effect, but looks like a misspelled or misplaced setting",
  laterDocument: "has several YAML documents, of which only the first is read",
} as const;

export type Slip = keyof typeof SLIPS;

/** Matches what a shell, Kubernetes or a Go template should have replaced. */
const UNEXPANDED = /^~|\$[{(A-Za-z_]|\{\{|<no value>/;

/** Finds the slip in a path, a URL, a prefix or a name. Spaces are not removed, since stored data may have them too. */
export function slipIn(text: string): Slip | undefined {
  if (text === "") return "empty";
  if (text !== text.trim()) return "padded";
  return UNEXPANDED.test(text) ? "unexpanded" : undefined;
}

/** Returns the entries of a list without the spaces around them, and without the empty ones. */
export function readList(entries: readonly string[]): string[] {
  return entries.map((entry) => entry.trim()).filter(Boolean);
}

export function slipInList(entries: readonly string[]): Slip | undefined {
  const named = readList(entries);
  if (named.length === 0) return "empty";
  return named.length < entries.length ? "emptyEntry" : named.map(slipIn).find(Boolean);
}

/** Returns the name of the flag that an argument would set, or "" if it does not look like a flag. */
export function flagNameIn(argument: string): string {
  return /^--?([^=]+)/.exec(argument)?.[1] ?? "";
}

/** Returns the names of what looks like flags inside a value, as when a quoted "$FLAGS" became one argument. */
export function flagNamesInside(text: string): string[] {
  return [...text.matchAll(/\s--([\w-]+)/g)].map(([, name]) => name);
}

/** Returns the error text for a flag whose value is missing, usually because an unquoted variable was empty. */
export function swallowingText(name: string, next: string): string {
  return `--${name} has no value, and would take the next flag, --${next}, for one: ` +
    `give it a value or remove it (if that text is the value, join it with "=")`;
}
