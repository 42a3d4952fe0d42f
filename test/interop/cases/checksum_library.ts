import { strictEqual } from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import { MissingRequirement, onPath, ROOT_USER } from "../../runner/mod.ts";
import { libraryWarningCount } from "../checksums.ts";
import type { Case, Context } from "../context.ts";
import { commandOf, memberFlags, Program } from "../forms.ts";
import { SECCOMP } from "../seccomp.ts";

/** This is long enough for the library, and short enough for one argument. */
const VALUE = "0123456789".repeat(10_000);

/** A command prefix that gives the program a temporary directory with these mount options. */
function withTemporaryDirectory(context: Context, options: string): string[] {
  const directory = join(context.directory, `tmp-${options}`);
  mkdirSync(directory);
  const script = `mount -t tmpfs -o ${options} none "$TMPDIR"; exec "$@"`;
  return ["env", `TMPDIR=${directory}`, "unshare", "--mount", "sh", "-ec", script, "sh"];
}

/** A command prefix that applies these calls of SECCOMP's `refuse`. System calls are those of x86-64. */
function refusing(...calls: string[]): string[] {
  return ["python3", "-c", `${SECCOMP}${calls.join("\n")}\nos.execvp(sys.argv[1], sys.argv[1:])`];
}

/** Writes one large value, and returns HashKV's hash. */
async function hashAfterPut([program, ...words]: readonly string[], client: string): Promise<number> {
  await executeOrThrow(program, [...words, "put", "key", VALUE, "--endpoints", client]);
  const { stdout } = await executeOrThrow(program, [
    ...words,
    "endpoint",
    "hashkv",
    "-w",
    "json",
    "--endpoints",
    client,
  ]);
  return JSON.parse(stdout)[0].HashKV.hash;
}

export const checksumLibrary: Case = {
  name: "checksum_library",
  about: "the library for CRC-32C needs no temporary directory, and a member without it warns once and hashes as etcd",
  needs: [ROOT_USER, onPath("unshare"), onPath("python3")],
  async run(context) {
    if (process.arch !== "x64") throw new MissingRequirement("the filters are written for x86-64");
    const subject = commandOf(context, "subject");
    const reference = memberFlags(context);
    const etcd = new Program(context, [...commandOf(context, "etcd"), ...reference.flags]);
    await etcd.serves();
    const hash = await hashAfterPut(subject, reference.client);
    await etcd.stop();

    const environments = [
      { name: "a read-only TMPDIR", prefix: withTemporaryDirectory(context, "ro"), isLoaded: true },
      { name: "a noexec TMPDIR", prefix: withTemporaryDirectory(context, "noexec"), isLoaded: true },
      {
        name: "MemoryDenyWriteExecute=yes",
        prefix: refusing("refuse(9, 2, 6, 6, 1)", "refuse(10, 2, 4, 4, 1)"),
        isLoaded: true,
      },
      { name: "SystemCallFilter=~memfd_create:EPERM", prefix: refusing("refuse(319, 0, 0, 0, 1)"), isLoaded: false },
    ];
    for (const { name, prefix, isLoaded } of environments) {
      const { flags, client } = memberFlags(context);
      const member = new Program(context, [...prefix, ...subject, ...flags]);
      strictEqual(await member.serves(), true, `the member does not start with ${name}`);
      strictEqual(await hashAfterPut(subject, client), hash, `the hash differs from etcd's with ${name}`);
      const mappings = readFileSync(`/proc/${member.pid}/maps`, "utf8");
      strictEqual(mappings.includes("/memfd:keelson-crc32c"), isLoaded, `the library's mapping with ${name}`);
      strictEqual(libraryWarningCount(member), isLoaded ? 0 : 1, `the number of warnings with ${name}`);
      await member.stop();
    }
    return `${environments.length} environments`;
  },
};
