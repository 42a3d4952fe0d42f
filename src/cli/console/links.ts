import { hash, randomBytes } from "node:crypto";

const SECRET_SIZE = 32;

/**
 * Controls which browsers may use the command line's credentials. Other users of this machine can reach the port, so a
 * browser first trades the code in a link for a session. A code works once, because links stay in histories and process
 * lists.
 */
export class Links {
  /**
   * The SHA-256 digest of the one-time code in the current link, until it is used. Secrets are kept as digests, so that
   * comparing them reveals nothing by its timing.
   */
  #code: string | undefined;
  readonly #sessions = new Set<string>();

  /** Returns a new one-time code for a link to the console. An earlier code that is still unused becomes invalid. */
  issue(): string {
    const code = newSecret();
    this.#code = hash("sha256", code);
    return code;
  }

  /** Exchanges a code for the token of a new session. Returns undefined if the code is wrong or already used. */
  redeem(code: string): string | undefined {
    if (hash("sha256", code) !== this.#code) return undefined;
    this.#code = undefined;
    const token = newSecret();
    this.#sessions.add(hash("sha256", token));
    return token;
  }

  end(token: string): void {
    this.#sessions.delete(hash("sha256", token));
  }

  admits(token: string | undefined): boolean {
    return token !== undefined && this.#sessions.has(hash("sha256", token));
  }
}

function newSecret(): string {
  return randomBytes(SECRET_SIZE).toString("base64url");
}
