/** Damage in a database file, with the file, the page and what was found there. */

export class BoltError extends Error {
  readonly path: string;
  /** The damaged page, or undefined if the error concerns the whole file. */
  readonly page: number | undefined;

  constructor(path: string, page: number | undefined, found: string) {
    super(`${path}${page === undefined ? "" : `, page ${page}`}: ${found}`);
    this.name = "BoltError";
    this.path = path;
    this.page = page;
  }
}
