/**
 * `keelson secret` and `keelson cert`: the cluster secret, and certificates from it for programs that cannot take the
 * secret. `cert issue` works without a cluster, and `cert revoke` needs one.
 *
 * Invariants
 * 1. A private key is readable by its owner only, from the moment its file exists.
 * 2. No certificate or key is replaced without --force.
 * 3. The stage of a rotation is recorded in the secret file, and nowhere else.
 *
 * Read in this order: secret, cert, generation, seen_certificates, revoke_target, revoke, revoke_peers, revoke_text;
 * rotation_file, obstacles, rotate, rotation_text.
 */

import type { Command, Invocation } from "../../terminal/command_line/mod.ts";

const DAY_MS = 24 * 3_600_000;
const YEAR_MS = 365 * DAY_MS;

const SECRET: Command = {
  name: "secret",
  group: "Cluster",
  summary: "Generates or rotates a cluster secret",
  examples: ["secret new > secret"],
  subcommands: [{
    name: "new",
    completes: [],
    summary: "Prints a new cluster secret",
    examples: ["secret new > secret"],
    description: "Prints a new secret for --secret-file. Its holder has full control of the cluster.\n" +
      "A new file that the output is redirected to becomes readable by its owner only.",
    argumentCount: 0,
    run: async (invocation) => (await import("./secret.ts")).printNewSecret(invocation),
  }, {
    name: "rotate",
    completes: [],
    summary: "Takes the next step of a rotation of the cluster secret",
    examples: [
      "secret rotate --start --secret-file secret",
      "secret rotate --dry-run --secret-file secret",
      "secret rotate --secret-file secret",
    ],
    description: "Changes the local --secret-file in three steps: it adds a new secret, makes that one sign,\n" +
      "and removes the old one. After each, copy the file to every member. A step is refused, with the\n" +
      "exit code 1, while a member lacks the file or a recent client would be locked out.",
    argumentCount: 0,
    flags: [
      { name: "start", kind: "bool", usage: "begin a rotation" },
      { name: "back", kind: "bool", usage: "abandon the rotation, and sign with the old secret again" },
      { name: "dry-run", kind: "bool", usage: "show the stage and what prevents the next step, and write nothing" },
      { name: "recent", kind: "duration", defaultValue: DAY_MS, usage: "how long a disconnected client counts" },
      {
        name: "clients-have-ca",
        kind: "bool",
        usage: "confirm that clients without a certificate have the new ca.crt",
      },
      { name: "force", kind: "bool", usage: "proceed despite any client, and despite members that do not report" },
    ],
    run: async (invocation) => (await import("./rotate.ts")).rotateSecret(invocation),
  }],
};

const CERT: Command = {
  name: "cert",
  group: "Cluster",
  summary: "Issues and revokes client certificates",
  examples: [
    "cert issue billing --secret-file secret --out billing",
    "cert issue billing --next-generation --secret-file secret --force",
  ],
  subcommands: [
    {
      name: "ca",
      completes: [],
      summary: "Prints the CA bundle of the cluster secret",
      examples: ["cert ca --secret-file secret > ca.crt"],
      description: "Prints the CA certificate of each secret in --secret-file. A client that logs in with\n" +
        "a password or a token needs nothing else.",
      argumentCount: 0,
      flags: [{ name: "peer", kind: "bool", usage: "print the CAs of the peer port instead" }],
      run: async (invocation) => (await import("./cert.ts")).printCa(invocation),
    },
    {
      name: "issue",
      argumentsUsage: "<user>",
      completes: [],
      summary: "Writes a client certificate for a user",
      examples: ["cert issue billing --secret-file secret --out billing"],
      description: "Writes ca.crt, <user>.crt and <user>.key for any etcd client. The certificate\n" +
        "authenticates as <user>, who needs an account: see `keelson user add --no-password`.\n" +
        "It asks the cluster for the user's generation, which `cert revoke` raises. Without a\n" +
        "cluster it warns, and writes that of the certificate that it replaces, or 0.",
      argumentCount: 1,
      flags: [
        { name: "out", kind: "string", defaultValue: ".", usage: "directory for the files", completes: "file" },
        { name: "lifetime", kind: "duration", defaultValue: YEAR_MS, usage: "how long the certificate is valid" },
        { name: "generation", kind: "int", usage: "use this generation, unless the cluster has revoked it" },
        {
          name: "next-generation",
          kind: "bool",
          usage: "use a new generation, and print the command that revokes the earlier ones",
        },
        { name: "force", kind: "bool", usage: "replace existing files" },
      ],
      run: async (invocation) => (await import("./cert.ts")).issueCertificate(invocation),
    },
    {
      name: "revoke",
      argumentsUsage: "[user]",
      completes: [],
      summary: "Revokes one client certificate, or all of a user",
      examples: [
        "cert revoke billing",
        "cert revoke billing --generation 2",
        "cert revoke --file billing.crt",
        "cert revoke --serial 5f3a9c0d41e2b7a86c1d0e9f2b4a7c35",
      ],
      description: "Raises a user's generation by one, which revokes its certificates of lower generations,\n" +
        "or revokes one certificate. Every member refuses them, and closes their connections\n" +
        "within seconds. It needs root, cannot be undone, and never locks out the holder of the\n" +
        "secret. `keelson clients` lists the revocations.",
      flags: [
        {
          name: "serial",
          kind: "string",
          usage: "revoke the certificate with this whole serial number, in hexadecimal",
        },
        { name: "file", kind: "string", usage: "revoke the certificate in this file", completes: "file" },
        { name: "generation", kind: "int", usage: "revoke exactly the generations below this; safe to repeat" },
        {
          name: "force",
          kind: "bool",
          usage: "also revoke an unknown user or serial number, or the certificate in use",
        },
      ],
      run: async (invocation) => (await import("./revoke.ts")).revokeCertificate(invocation),
    },
  ],
};

export const TRUST_COMMANDS: readonly Command[] = [SECRET, CERT];

/** The PEM bundle of the client port's CAs, for the secrets in --secret-file. */
export async function caBundleOf(invocation: Invocation): Promise<string> {
  return await (await import("./cert.ts")).bundleOf(invocation, "client");
}
