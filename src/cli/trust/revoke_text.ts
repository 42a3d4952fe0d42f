/** The texts of `cert revoke`. */

import { utf8 } from "../../base/bytes.ts";
import { keyText, shellWord } from "../../base/text/key_text.ts";
import { GENERATION_MAX } from "../../base/tls/revocations.ts";
import type { RevokeCertificatesResponse } from "../../client/messages/mod.ts";
import type { CertificateSummary } from "../../transport/tls/mod.ts";

export type Described = Pick<CertificateSummary, "name" | "serial" | "ca" | "generation">;

export function nameText(name: string): string {
  return keyText(utf8(name));
}

/** `certificate` is undefined if neither a file nor a member has shown whose serial number it is. */
export function serialText(serial: string, certificate: Described | undefined, cluster: string): string {
  const result = certificate === undefined
    ? `Revoked the serial ${serial} in ${cluster}\n` +
      "It matches no connected client. It ends only a client's certificate with exactly this serial, and no CA.\n"
    : `Revoked the certificate of ${certificateText(certificate)} in ${cluster}\n`;
  return result + repeatText(`--serial ${serial} --force`);
}

export function unchangedSerialText(serial: string, cluster: string): string {
  return `Nothing changed: the serial ${serial} was revoked already in ${cluster}\n`;
}

interface UserRevocation {
  readonly user: string;
  readonly requested: number;
  /** The user's generation now. It exceeds `requested` if the cluster had a higher one already. */
  readonly generation: number;
  readonly isChanged: boolean;
  readonly isForced: boolean;
}

export function userText(
  { user, requested, generation, isChanged, isForced }: UserRevocation,
  cluster: string,
): string {
  if (!isChanged) {
    return `Nothing changed: user ${nameText(user)} already has generation ${generation} in ${cluster}\n` +
      `Its certificates of generation ${generation} and above are still valid. To replace and revoke those, begin with\n` +
      `\`keelson cert issue ${shellWord(user)} --next-generation\`.\n`;
  }
  return `Revoked the certificates of user ${nameText(user)} below generation ${requested} in ${cluster}\n` +
    `New ones need generation ${generation}. \`keelson cert issue ${shellWord(user)}\` gets that from the cluster;\n` +
    `with your own CA, put generationQualifier=${generation} into the subject.\n` +
    repeatText(`${shellWord(user)} --generation ${requested}${isForced ? " --force" : ""}`);
}

/** Lists a user's recently used certificates that a revocation has left valid, and says how to revoke those too. */
export function survivorsText(user: string, survivors: readonly Described[]): string {
  const needed = Math.max(...survivors.map(({ generation = 0 }) => generation)) + 1;
  const all = needed > GENERATION_MAX ? "" : `, or all with \`${revokeCommand(user, needed)}\``;
  return `these recently used certificates of ${nameText(user)} are still valid:\n` +
    survivors.map((one) => `  ${certificateText(one)}\n`).join("") +
    `If they have leaked, revoke each with --serial${all}.`;
}

export function revokeCommand(user: string, generation: number): string {
  return `keelson cert revoke ${shellWord(user)} --generation ${generation}`;
}

/** Returns the warnings about the members that may still accept what was revoked. */
export function membersText({ unconfirmed_members, unknown_members }: RevokeCertificatesResponse): string {
  const warning = (names: readonly string[], text: (list: string) => string): string =>
    names.length === 0 ? "" : `Warning: ${text(names.map(nameText).join(", "))}\n`;
  return warning(
    unconfirmed_members.filter((name) => !unknown_members.includes(name)),
    (list) =>
      `not confirmed by ${list}. A member that is down enforces it before it serves again, and one that is cut off ` +
      "once it has caught up.",
  ) + warning(
    unknown_members,
    (list) =>
      `it is not known whether ${list} can enforce this. A member that runs etcd or 0.11.0 accepts revoked ` +
      "certificates: check its release before it starts, and `keelson status` afterwards.",
  );
}

function certificateText({ name, serial, generation = 0, ca }: Described): string {
  return `${nameText(name)} (serial ${serial}, generation ${generation}, issued by ${nameText(ca)})`;
}

function repeatText(args: string): string {
  return `To repeat it safely, as after a restore: keelson cert revoke ${args}\n`;
}
