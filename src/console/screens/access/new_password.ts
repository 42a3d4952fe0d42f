import { utf8 } from "../../../base/bytes.ts";
import { PASSWORD_SIZE_MAX } from "../../../base/limits.ts";

/** Returns the password of a form. Throws if it is too long, because the server's error for that has no reason. */
export function newPassword(field: (name: string) => string): string {
  const password = field("password");
  if (utf8(password).length > PASSWORD_SIZE_MAX) {
    throw new Error(`A password may have at most ${PASSWORD_SIZE_MAX} bytes.`);
  }
  return password;
}
