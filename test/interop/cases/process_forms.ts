import { deepStrictEqual, match } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { execute } from "../../processes/execute.ts";
import { MissingRequirement, onPath, PROJECT_DIRECTORY, ROOT_USER } from "../../runner/mod.ts";
import type { Case, Context } from "../context.ts";
import { commandOf, expectAlike, memberFlags, type Outcomes, Program } from "../forms.ts";
import type { ServerKind } from "../process.ts";
import { SECCOMP } from "../seccomp.ts";

export const signalForms: Case = {
  name: "signal_forms",
  about: "SIGUSR1 and SIGUSR2 are ignored, and SIGTERM ends process 1 in every state, as in etcd",
  needs: [ROOT_USER, onPath("unshare")],
  async run(context) {
    if ((await execute("unshare", ["--pid", "--fork", "true"])).code !== 0) {
      throw new MissingRequirement("this user cannot create a PID namespace");
    }
    await expectAlike("signals", (kind) => signalOutcomes(context, kind));

    const { flags, client } = memberFlags(context);
    const subject = commandOf(context, "subject");
    await new Program(context, [...subject, ...flags]).serves();
    const watch = asProcessOne(context, [...subject, "watch", "key", "--endpoints", client]);
    await until(async () => {
      await execute(subject[0], [...subject.slice(1), "put", "key", "value", "--endpoints", client]);
      return watch.log().includes("PUT");
    }, "the watch sees a put");
    await terminate(watch);
  },
};

async function signalOutcomes(context: Context, kind: ServerKind): Promise<Outcomes> {
  const outcomes = new Map<string, string>();
  const command = commandOf(context, kind);
  const { flags, client } = memberFlags(context);
  const serving = asProcessOne(context, [...command, ...flags]);
  await serving.serves();
  outcomes.set("process 1 while it serves", `exit code ${await terminate(serving)}`);

  const member = new Program(context, [...command, ...flags]);
  await member.serves();
  for (const signal of ["SIGUSR1", "SIGUSR2"] as const) {
    member.signal(signal);
    outcomes.set(signal, await fetch(`${client}/health`).then((response) => response.text(), () => "it has ended"));
  }
  await member.stop();

  const peers = `,absent=http://127.0.0.1:${context.takePort()}`;
  const waiting = asProcessOne(context, [...command, ...memberFlags(context, { peers }).flags]);
  await waiting.logs("starting local member");
  outcomes.set("process 1 before a quorum", await terminate(waiting) === 0 ? "succeeds" : "fails");
  return outcomes;
}

function asProcessOne(context: Context, command: readonly string[]): Program {
  return new Program(context, ["unshare", "--pid", "--fork", "--kill-child", ...command]);
}

/** Sends SIGTERM to the child of `unshare`, and returns its exit code. */
async function terminate(program: Program): Promise<number | string | null> {
  const { pid } = program;
  process.kill(parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8")), "SIGTERM");
  await until(() => !program.isRunning, "process 1 exits on SIGTERM");
  const { code, signal } = await program.end;
  return code ?? signal;
}

/** Applies what a systemd setting does to a process, then runs the program. System calls are those of x86-64. */
const CONFINE = `${SECCOMP}
if sys.argv[1].startswith("MemoryDenyWriteExecute"):
    refuse(9, 2, 6, 6, 1)  # mmap(PROT_WRITE | PROT_EXEC)
    refuse(10, 2, 4, 4, 1)  # mprotect(PROT_EXEC)
elif sys.argv[1].startswith("RestrictAddressFamilies"):
    refuse(41, 0, 0xffffffff, 16, 97)  # socket(AF_NETLINK)
else:
    for call in [141, 142, 144, 160, 203, 237, 238, 251, 256, 279, 314]:
        install([(load, 0, 0, 0), (equal, 0, 1, call), (give, 0, 0, 0x80000000)])
os.execvp(sys.argv[2], sys.argv[2:])
`;

export const hardenedUnits: Case = {
  name: "hardened_units",
  about: "under the restrictions of hardened systemd units the executable works, and the sources name their obstacle",
  release: "its environment is rare",
  needs: [onPath("python3")],
  async run(context) {
    if (process.arch !== "x64") throw new MissingRequirement("the filters are written for x86-64");
    const subject = commandOf(context, "subject");
    const start = (setting: string, flags: readonly string[]): Program =>
      new Program(context, ["python3", "-c", CONFINE, setting, ...subject, ...flags], { INVOCATION_ID: "1" });

    const settings = [
      "RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX",
      "SystemCallFilter=~@resources",
      "MemoryDenyWriteExecute=yes",
    ];
    for (const setting of settings) {
      const { flags, client } = memberFlags(context);
      const member = start(setting, flags);
      await member.serves();
      // Passwords are hashed on threads of their own.
      const { code } = await execute(subject[0], [...subject.slice(1), "user", "add", "u:p", "--endpoints", client]);
      if (code !== 0) throw new Error(`${setting}: the member does not work\n${member.log()}`);
      await member.stop();
    }
    // The JIT compiler needs executable memory, whether a policy denies it or a limit leaves no space for it.
    const sources = [process.execPath, join(PROJECT_DIRECTORY, "src/main.ts"), ...memberFlags(context).flags];
    const denied = new Program(context, ["python3", "-c", CONFINE, "MemoryDenyWriteExecute=yes", ...sources]);
    const starved = new Program(context, ["sh", "-c", 'ulimit -c 0; ulimit -d 900000; exec "$@"', "sh", ...sources], {
      BUN_JSC_jitMemoryReservationSize: String(2 ** 30),
    });
    deepStrictEqual([await denied.serves(), await starved.serves()], [false, false]);
    match(denied.log(), /MemoryDenyWriteExecute/);
    match(starved.log(), /ulimit -d.*vm.overcommit_memory=2/);
    return "3 settings";
  },
};
