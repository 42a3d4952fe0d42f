import { reading } from "../../base/errors/reading.ts";
import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { Worker } from "node:worker_threads";
import { threadUrl } from "../../io/system/mod.ts";
import type { Declarations } from "../../member/mod.ts";
import { decodeText, passwordIn } from "./text_files.ts";
import { parseUsers, type UserEntry, type UsersDocument } from "./users_format.ts";

/**
 * A larger file is parsed on a worker thread. Parsing takes about 3 ms per KB, so a file of 2,000 tenants would stop
 * the member for an election timeout.
 */
const PARSED_AT_ONCE_SIZE_MAX = 8 << 10;
/** The number of password files that are read before yielding to the event loop. */
const PASSWORDS_PER_STEP = 100;

export type FileDeclarations = Declarations & Pick<UsersDocument, "absentLists">;

/** A parsed document, or the parser's error message. */
type Parsed = UsersDocument | string;

/** `--auth-users-file` and the password files that it names. */
export class UsersFile {
  readonly #path: string;
  readonly #source: string;
  #parsed: { readonly text: string; readonly result: Parsed } | undefined;
  #last: { readonly document: UsersDocument; readonly declarations: FileDeclarations } | undefined;

  constructor(path: string) {
    this.#path = path;
    this.#source = `--auth-users-file ${path}`;
  }

  /** Returns the same object for as long as no file changes. Throws an Error that names the file and the fault. */
  read(): FileDeclarations {
    const document = this.#parse(this.#readText());
    return this.#declare(document, this.#readPasswords(document.users));
  }

  /** Like `read`, but never blocks the main thread for long. It awaits `pause` between steps. */
  async readInSteps(pause: () => Promise<void>): Promise<FileDeclarations> {
    const text = this.#readText();
    if (text.length > PARSED_AT_ONCE_SIZE_MAX && this.#parsed?.text !== text) {
      this.#parsed = { text, result: await parseOnThread(text) };
    }
    const document = this.#parse(text);
    const passwords: (string | undefined)[] = [];
    for (let start = 0; start < document.users.length; start += PASSWORDS_PER_STEP) {
      if (start > 0) await pause();
      passwords.push(...this.#readPasswords(document.users.slice(start, start + PASSWORDS_PER_STEP)));
    }
    return this.#declare(document, passwords);
  }

  #readText(): string {
    return reading(this.#source, () => decodeText(readFileSync(this.#path)));
  }

  #parse(text: string): UsersDocument {
    return reading(this.#source, () => {
      if (this.#parsed?.text !== text) this.#parsed = { text, result: parseUsers(text) };
      if (typeof this.#parsed.result === "string") throw new Error(this.#parsed.result);
      return this.#parsed.result;
    });
  }

  #readPasswords(users: readonly UserEntry[]): (string | undefined)[] {
    return users.map(({ name, passwordFile }) => {
      if (passwordFile === undefined) return undefined;
      const path = resolve(dirname(this.#path), passwordFile);
      return reading(`${this.#source}: password-file ${path} of user ${name}`, () => passwordIn(readFileSync(path)));
    });
  }

  #declare(document: UsersDocument, passwords: readonly (string | undefined)[]): FileDeclarations {
    const last = this.#last;
    if (last?.document === document && last.declarations.users.every(({ password }, i) => password === passwords[i])) {
      return last.declarations;
    }
    const users = document.users.map(({ name, roles }, i) => ({ name, roles, password: passwords[i] }));
    this.#last = { document, declarations: { ...document, users } };
    return this.#last.declarations;
  }
}

function parseOnThread(text: string): Promise<Parsed> {
  const worker = new Worker(threadUrl("server/authentication/users_worker"), { workerData: text });
  return new Promise((resolve, reject) => worker.once("message", resolve).once("error", reject));
}
