/** Reads from the command line what `cert revoke` is to revoke. */

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { attempt } from "../../base/errors/attempt.ts";
import { pemBlocksIn } from "../../base/tls/pem.ts";
import { parseSerial } from "../../base/tls/revocations.ts";
import { badArguments, ExitCode, type Invocation, readInput } from "../../terminal/command_line/mod.ts";
import {
  type Certificate,
  type CertificateSummary,
  readCertificate,
  summarizeCertificate,
} from "../../transport/tls/mod.ts";
import { chosenGeneration } from "./generation.ts";

export interface UserTarget {
  readonly user: string;
  /** The value of --generation. Without it, the user's generation rises by one. */
  readonly generation: number | undefined;
}

interface Leaf extends CertificateSummary {
  readonly parsed: Certificate;
}

export interface SerialTarget {
  readonly serial: string;
  /** The certificate in --file. */
  readonly certificate?: Leaf;
}

/** Throws a CommandError. */
export function readTarget({ flags, arguments: users }: Invocation): UserTarget | SerialTarget {
  if (users.length + Number(flags.isSet("serial")) + Number(flags.isSet("file")) !== 1) {
    throw badArguments("cert revoke takes exactly one of a user, --serial and --file");
  }
  const generation = chosenGeneration(flags, 1);
  if (users[0] === "") throw badArguments("the user is empty");
  if (users.length > 0) return { user: users[0], generation };
  if (generation !== undefined) throw badArguments("--generation needs a user");
  const certificate = flags.isSet("file") ? leafIn(flags.string("file")) : undefined;
  const serial = parseSerial(certificate?.serial ?? flags.string("serial"));
  if (serial === undefined) throw badArguments("a serial number is hexadecimal, as `keelson clients` shows it");
  return { serial, certificate };
}

/** Returns the only certificate of a file, in PEM or DER, that is not a CA's. */
function leafIn(path: string): Leaf {
  const bytes = readInput(() => readFileSync(path), ExitCode.BAD_ARGUMENTS);
  const blocks = pemBlocksIn(bytes.toString("latin1")).filter(({ label }) => label.endsWith("CERTIFICATE"));
  const certificates = (blocks.length === 0 ? [bytes] : blocks.map(({ der }) => der)).map((der) => {
    const certificate = der && attempt(() => new X509Certificate(der));
    if (certificate === undefined) throw badArguments(`--file ${path} holds no certificate, or a damaged one`);
    return certificate;
  });
  const leaves = certificates.filter(({ ca }) => !ca).map(({ raw }) => ({
    ...summarizeCertificate(raw),
    parsed: readCertificate(raw),
  }));
  if (leaves.length === 0) {
    throw badArguments(
      `--file ${path} is a CA's certificate: to end a CA, rotate the secret or remove it from the bundle`,
    );
  }
  const serials = new Set(leaves.map(({ serial }) => serial));
  if (serials.size === 1) return leaves[0];
  throw badArguments(
    `--file ${path} holds ${serials.size} client certificates: revoke each with --force and its --serial ` +
      `(${[...serials].join(", ")})`,
  );
}
