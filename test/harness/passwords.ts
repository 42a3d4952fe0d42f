import type { PasswordHasher } from "../../src/io/passwords.ts";

/** A password hasher that is instant and reversible. */
export const plainPasswords: PasswordHasher = {
  hash: (password, cost) => Promise.resolve(`plain$${cost}$${password.toHex()}`),
  verify: (password, hash) => Promise.resolve(hash.startsWith("plain$") && hash.split("$")[2] === password.toHex()),
};

/** Returns the password from which `plainPasswords` made this hash. */
export function passwordOf(hash: string): string {
  return Buffer.from(hash.split("$")[2] ?? "", "hex").toString();
}
