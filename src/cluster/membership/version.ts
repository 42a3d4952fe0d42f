/** A version as etcd compares and saves it: major, minor, patch, and what follows them. */
export interface Version {
  readonly major: number;
  readonly minor: number;
  readonly patch: number;
  /** The pre-release and build metadata, with the leading "-" or "+". Empty in every cluster version. */
  readonly suffix: string;
}

/** Each part has at most 15 digits, so that a number holds it exactly and the saved version can be parsed again. */
const PATTERN = /^(\d{1,15})\.(\d{1,15})\.(\d{1,15})([-+][\w.+-]*)?$/;

/** Returns undefined unless `text` has the form MAJOR.MINOR.PATCH, with an optional suffix. */
export function parseVersion(text: string): Version | undefined {
  const match = PATTERN.exec(text);
  if (match === null) return undefined;
  return { major: Number(match[1]), minor: Number(match[2]), patch: Number(match[3]), suffix: match[4] ?? "" };
}

export function versionText({ major, minor, patch, suffix }: Version): string {
  return `${major}.${minor}.${patch}${suffix}`;
}

/** Returns a negative number if `a` is older, 0 if equal, and a positive one if newer. Suffixes are ignored. */
export function compareVersions(a: Version, b: Version): number {
  return a.major - b.major || a.minor - b.minor || a.patch - b.patch;
}
