import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { Declarations } from "../../member/mod.ts";
import { decodeText, passwordIn, reading } from "./text_files.ts";
import { parseUsers, type UsersDocument } from "./users_format.ts";

/** `--auth-users-file` and the password files that it names. */
export class UsersFile {
  readonly #path: string;
  #parsed: { readonly text: string; readonly document: UsersDocument } | undefined;
  #last: { readonly contents: string; readonly declarations: Declarations } | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** The same object for as long as no file changes. Throws an Error that names the file and the fault. */
  read(): Declarations {
    return reading(`--auth-users-file ${this.#path}`, () => {
      const text = decodeText(readFileSync(this.#path));
      if (this.#parsed?.text !== text) this.#parsed = { text, document: parseUsers(text) };
      const { document } = this.#parsed;
      const users = document.users.map(({ name, roles, passwordFile }) => {
        return { name, roles, password: passwordFile && this.#password(name, passwordFile) };
      });
      const contents = JSON.stringify([text, users]);
      if (this.#last?.contents !== contents) this.#last = { contents, declarations: { roles: document.roles, users } };
      return this.#last.declarations;
    });
  }

  #password(user: string, file: string): string {
    const path = resolve(dirname(this.#path), file);
    return reading(`password-file ${path} of user ${user}`, () => passwordIn(readFileSync(path)));
  }
}
