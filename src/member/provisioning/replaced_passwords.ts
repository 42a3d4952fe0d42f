/**
 * The passwords that an edit of a password file has replaced, so that a member with an outdated password file does not set one
 * again. Each is a text of the cluster's record (frozen), whose hash is the one that the user had, in base64:
 *
 *     replaced SEQUENCE HASH USER
 */

import type { AuthChanges } from "./auth_changes.ts";
import type { RecordRole } from "./record_role.ts";

/** How many are kept for each user. Each costs a bcrypt run when a member starts with another password. */
const KEPT_MAX = 3;
const REPLACED = /^replaced (\d+) (\S+) (.*)$/s;

interface Replaced {
  readonly text: string;
  readonly sequence: number;
  readonly hashed: string;
  readonly user: string;
}

export class ReplacedPasswords {
  readonly #role: RecordRole;
  readonly #changes: AuthChanges;

  constructor(role: RecordRole, changes: AuthChanges) {
    this.#role = role;
    this.#changes = changes;
  }

  async has(user: string, password: string): Promise<boolean> {
    for (const { hashed } of this.#of(user)) if (await this.#changes.matches(password, hashed)) return true;
    return false;
  }

  /** Call this before the password is changed, so that an interruption leaves no replaced one unrecorded. */
  async add(user: string, hashed: string): Promise<void> {
    const earlier = this.#of(user);
    if (earlier.at(-1)?.hashed === hashed) return;
    await this.#role.add(`replaced ${(earlier.at(-1)?.sequence ?? 0) + 1} ${hashed} ${user}`);
    for (const { text } of this.#of(user).slice(0, -KEPT_MAX)) await this.#role.remove(text);
  }

  async forgetDeletedUsers(): Promise<void> {
    const deleted = this.#all().filter(({ user }) => this.#changes.auth.user(user) === undefined);
    for (const { text } of deleted) await this.#role.remove(text);
  }

  /** Returns a user's replaced passwords, oldest first. */
  #of(user: string): Replaced[] {
    return this.#all().filter((one) => one.user === user).sort((a, b) => a.sequence - b.sequence);
  }

  #all(): Replaced[] {
    return [...this.#role.texts].flatMap((text) => {
      const [, sequence, hashed, user] = REPLACED.exec(text) ?? [];
      return user === undefined ? [] : { text, sequence: Number(sequence), hashed, user };
    });
  }
}
