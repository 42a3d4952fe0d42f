import { utf8 } from "../../base/bytes.ts";
import { strictFileText } from "../../base/text/file_text.ts";
import { PASSWORD_SIZE_MAX } from "../../base/limits.ts";

/** Decodes a users file or a password file. Throws if it is not text. */
export function decodeText(bytes: Uint8Array): string {
  const text = strictFileText(bytes);
  if (text === undefined) throw new Error("the file is not UTF-8 text");
  return text;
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
