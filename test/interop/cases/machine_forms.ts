/** Runs the executable on machines whose kernel, limits or files differ from those of the build machine. */
import { match, ok, strictEqual } from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SMALL_RESERVATIONS } from "../../../src/restart.ts";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { MissingRequirement, onPath, ROOT_USER } from "../../runner/mod.ts";
import type { Case, Context } from "../context.ts";
import { commandOf, memberFlags, Program } from "../forms.ts";
import { doMainJob } from "../main_job.ts";
import { SECCOMP } from "../seccomp.ts";

/**
 * Hides /proc and /sys, and makes every optional system call that we make fail with the errno in the first argument. The
 * runtime itself needs two entries of /proc, and madvise. flock is not optional.
 */
const BARE = `${SECCOMP}
errno = int(sys.argv[1])
def mount(source, target, kind, flags): assert libc.mount(source, target, kind, flags, None) == 0
assert libc.unshare(0x20000) == 0  # CLONE_NEWNS
mount(None, b"/", None, 0x44000)  # MS_REC | MS_PRIVATE
for path in [b"/proc", b"/sys"]: mount(b"none", path, b"tmpfs", 0)
for path in ["/proc/real", "/proc/self"]: os.mkdir(path)
mount(b"proc", b"/proc/real", b"proc", 0)
for name in ["maps", "exe"]: os.symlink("/proc/real/self/" + name, "/proc/self/" + name)
for name in sys.argv[2].split(): open("/proc/" + name, "w").close()
# statfs, fstatfs, setpriority, mlockall, fallocate, renameat2, preadv2
for call in [137, 138, 141, 151, 285, 316, 327]: refuse(call, 0, 0, 0, errno)
for command in [37, 1024]: refuse(72, 1, 0xffffffff, command, 22)  # fcntl(F_OFD_SETLK, F_SETLEASE)
refuse(10, 2, 7, 5, errno)  # mprotect(PROT_READ | PROT_EXEC)
refuse(41, 0, 0xffffffff, 16, errno)  # socket(AF_NETLINK)
os.execvp(sys.argv[3], sys.argv[3:])
`;

const [EPERM, ENOSYS] = ["1", "38"];
const EMPTY_FILES =
  "stat meminfo self/limits self/stat self/statm self/status self/smaps self/cgroup self/mountinfo self/fd";

function bare(context: Context, errno: string, emptyFiles: string): string[] {
  if (process.arch !== "x64") throw new MissingRequirement("the filters are written for x86-64");
  return ["python3", "-S", "-c", BARE, errno, emptyFiles, ...commandOf(context, "subject")];
}

export const bareMachine: Case = {
  name: "bare_machine",
  about: "the member and its tools do their main job without /proc, /sys and every optional system call",
  needs: [ROOT_USER, onPath("python3")],
  run: (context) => doMainJob(context, bare(context, ENOSYS, "")),
};

export const sandboxedMachine: Case = {
  name: "sandboxed_machine",
  about: "the same where the files of /proc are empty, and the calls are forbidden",
  release: "its environment is rare",
  needs: [ROOT_USER, onPath("python3")],
  run: (context) => doMainJob(context, bare(context, EPERM, EMPTY_FILES)),
};

/** `ulimit -d` counts writable mappings as vm.overcommit_memory=2 does, but for one process. */
function withCommitLimit(context: Context, megabytes: number): string[] {
  return ["sh", "-c", `ulimit -c 0; ulimit -d ${megabytes << 10}; exec "$@"`, "sh", ...commandOf(context, "subject")];
}

export const strictOvercommit: Case = {
  name: "strict_overcommit",
  about: "where reserved memory counts, a member and the tools that lock files work in 900 MB",
  release: "its environment is rare",
  async run(context) {
    const [program, ...words] = withCommitLimit(context, 900);
    const { flags, client } = memberFlags(context);
    const member = new Program(context, [program, ...words, ...flags, `--data-dir=${context.directory}/data`]);
    ok(await member.serves(), member.log());
    strictEqual((await execute(program, [...words, "put", "a", "b", `--endpoints=${client}`])).stdout, "OK\n");
    const reserved = /^VmData:\s+(\d+)/m.exec(readFileSync(`/proc/${member.pid}/status`, "utf8"))![1];
    await member.stop("SIGTERM");
    const { code, stderr } = await execute(program, [...words, "defrag", `--data-dir=${context.directory}/data`]);
    strictEqual(code, 0, stderr);
    return `${Number(reserved) >> 10} MB reserved`;
  },
};

/** As a preloaded library, this leaves a process the 512 GB of address space that a 39-bit kernel has. */
const NARROW_ADDRESSES = `#include <sys/mman.h>
static void *reserve(unsigned long size) { return mmap(0, size, 0, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0); }
__attribute__((constructor)) static void narrow(void) {
  void *kept = reserve(510UL << 30);
  for (unsigned long size = 1UL << 46; size >= 1UL << 30;) if (reserve(size) == MAP_FAILED) size /= 2;
  munmap(kept, 510UL << 30);
}`;

/** This is the lowest `ulimit -l` under which the JIT build can lock its memory. */
const LOCKED_SIZE = 6.4e9;

export const addressSpace: Case = {
  name: "address_space",
  about: "a member with front threads serves logins under `ulimit`, with locked memory, and in 39 bits of addresses",
  needs: [ROOT_USER, onPath("cc"), onPath("unshare")],
  async run(context) {
    const subject = commandOf(context, "subject");
    const library = join(context.directory, "narrow.so");
    await executeOrThrow("cc", ["-shared", "-fPIC", "-xc", "-", "-o", library], { input: NARROW_ADDRESSES });
    // A sandbox may forbid raising `ulimit -l`. So the member only sees that limit, and its size is compared below.
    const limits = join(context.directory, "limits");
    const ownLimits = readFileSync("/proc/self/limits", "utf8");
    writeFileSync(limits, ownLimits.replace(/^(Max locked memory +)\w+ +\w+/m, `$1${LOCKED_SIZE} ${LOCKED_SIZE}`));
    const settings = [
      ["ulimit -v 1400000; exec", "--front-threads=2"],
      ["ulimit -d 900000; exec", "--front-threads=2", "--memory-mlock"],
      [`${Object.entries(SMALL_RESERVATIONS).map((entry) => entry.join("=")).join(" ")} exec`, "--memory-mlock"],
      [`LD_PRELOAD=${library} exec`, "--front-threads=24"],
      [`mount --bind ${limits} /proc/$$/limits; exec`, "--front-threads=8", "--memory-mlock"],
    ];
    for (const [setting, ...own] of settings) {
      const { flags, client } = memberFlags(context);
      const member = new Program(context, [
        "unshare",
        "--mount",
        "sh",
        "-ec",
        `${setting} "$@"`,
        "sh",
        ...subject,
        ...flags,
        ...own,
      ]);
      ok(await member.serves(), `${setting}\n${member.log()}`);
      const run = (...args: string[]) =>
        executeOrThrow(subject[0], [...subject.slice(1), ...args, "--endpoints", client]);
      await run("user", "add", "root:word");
      await run("auth", "enable");
      await Promise.all(["a", "b", "c"].map((key) => run("put", key, "value", "--user=root:word")));
      const size = 1024 * Number(/^VmSize:\s+(\d+)/m.exec(readFileSync(`/proc/${member.pid}/status`, "utf8"))![1]);
      if (own.includes("--memory-mlock")) ok(size < LOCKED_SIZE, `${size} bytes would count against the limit`);
      strictEqual((await member.stop("SIGTERM")).signal, "SIGTERM", `${setting}\n${member.log()}`);
    }
  },
};

export const deletedDirectory: Case = {
  name: "deleted_directory",
  about: "a command names its deleted working directory, and a member that loses its own can still start its backup",
  release: "its environment is rare",
  async run(context) {
    const subject = commandOf(context, "subject");
    const script = 'mkdir gone; cd gone; rmdir ../gone; exec "$@" version';
    const { code, stderr } = await execute("sh", ["-c", script, "sh", ...subject], { directory: context.directory });
    // The runtime of a JIT build reports it in its own words.
    if (code !== 0) match(stderr, /working directory was deleted.*(?:another|a different) directory/);

    const store = join(context.directory, "store");
    const { flags, client } = memberFlags(context);
    mkdirSync(store);
    const own = [`--data-dir=${context.directory}/data`, `--backup-to=file://${store}`, "--backup-interval=1s"];
    const member = new Program(context, [...subject, ...flags, ...own]);
    await member.serves();
    const archiverPid = (): number => parseInt(readFileSync(`/proc/${member.pid}/task/${member.pid}/children`, "utf8"));
    await until(() => archiverPid() > 0, "the member starts its archiver");
    rmSync(member.directory, { recursive: true });
    process.kill(archiverPid(), "SIGKILL");
    const run = (...args: string[]) => execute(subject[0], [...subject.slice(1), ...args]);
    await run("put", "a", "b", `--endpoints=${client}`);
    await until(
      async () => /to 2\b/.test((await run("backup", "list", `--from=file://${store}`)).stdout),
      "a new archiver",
    );
  },
};

export const forbiddenDirectory: Case = {
  name: "forbidden_directory",
  about: "a member makes backups although its user may not enter the working directory, as after sudo in root's home",
  needs: [ROOT_USER, onPath("setpriv")],
  async run(context) {
    // Without these capabilities, root obeys a directory's mode too.
    const script = 'chmod 0 .; exec setpriv --bounding-set=-dac_override,-dac_read_search "$@"';
    const store = join(context.directory, "store");
    const { flags } = memberFlags(context);
    mkdirSync(store);
    const own = [`--data-dir=${context.directory}/data`, `--backup-to=file://${store}`];
    const member = new Program(context, [
      "sh",
      "-ec",
      script,
      "sh",
      ...commandOf(context, "subject"),
      ...flags,
      ...own,
    ]);
    await member.logs("began a new timeline");
  },
};
