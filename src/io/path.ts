/**
 * The paths of a `Disk`, relative or absolute. Slashes separate names on every system, and on Windows backslashes do
 * too.
 */

export interface PathSyntax {
  readonly separator: RegExp;
  /** Matches the root of a path, such as "/". In a relative path the match is empty. */
  readonly root: RegExp;
}

export const POSIX_PATHS: PathSyntax = { separator: /\//g, root: /^\/?/ };
/**
 * A root is a share (`//server/share/`), a drive (`C:/`), a drive's working directory (`C:`) or the current drive
 * (`/`).
 */
export const WINDOWS_PATHS: PathSyntax = { separator: /[/\\]/g, root: /^(?:\/\/[^/]+\/[^/]+|[a-z]:)?\/?/i };

let installed = POSIX_PATHS;

/** Sets the default path syntax of this file's functions. On Windows, the real disk's module calls it when it loads. */
export function installPathSyntax(syntax: PathSyntax): void {
  installed = syntax;
}

/** The same path with single slashes, none at its end, and without "." segments. ".." is kept: it may follow a link. */
export function cleanPath(path: string, syntax: PathSyntax = installed): string {
  const { root, names } = split(path, syntax);
  return root + names.filter((name) => name !== "" && name !== ".").join("/") || ".";
}

/** The directory that holds `path`; "." for a bare name. A root is its own parent. */
export function parentOf(path: string, syntax: PathSyntax = installed): string {
  const { root, names } = split(path, syntax);
  return root + names.slice(0, -1).join("/") || ".";
}

function split(path: string, syntax: PathSyntax): { root: string; names: string[] } {
  const slashed = path.replace(syntax.separator, "/");
  const [root] = syntax.root.exec(slashed)!;
  return { root, names: slashed.slice(root.length).split("/") };
}
