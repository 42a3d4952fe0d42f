import { utf8 } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { PASSWORD_SIZE_MAX } from "../../io/passwords.ts";

/** Decodes UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it. Throws for anything else. */
export function decodeText(bytes: Uint8Array): string {
  const mark = (bytes[0] << 8) | bytes[1];
  const encoding = mark === 0xfffe ? "utf-16le" : mark === 0xfeff ? "utf-16be" : "utf-8";
  const text = attempt(() => new TextDecoder(encoding, { fatal: true }).decode(bytes));
  if (text !== undefined && !text.includes("\0")) return text;
  throw new Error("the file is not UTF-8 text");
}

/** Returns the single line of a password file. Spaces are part of the password. */
export function passwordIn(bytes: Uint8Array): string {
  const password = decodeText(bytes).replace(/(?<![\r\n])[\r\n]+$/, "");
  if (/[\r\n]/.test(password)) throw new Error("the file has more than one line");
  return checkedPassword(password);
}

export function checkedPassword(password: string): string {
  if (password === "") throw new Error("the password is empty");
  if (utf8(password).length > PASSWORD_SIZE_MAX) {
    throw new Error(`the password is longer than ${PASSWORD_SIZE_MAX} bytes`);
  }
  return password;
}
