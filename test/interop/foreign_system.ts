/**
 * A root file system of Debian's libraries in which an executable for another CPU or C library runs, under QEMU if needed.
 * The handler for its format is registered in a user namespace of its own (Linux 6.7), so nothing changes for the machine.
 */
import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CACHE_ROOT, installOnce } from "../runner/cache.ts";
import { fromDebian, type Requirement, runSetup } from "../runner/mod.ts";

/** This is the first Debian release whose musl can load Bun. */
const SUITE = "trixie";
const CPUS = { amd64: "x86_64", arm64: "aarch64" } as const;
/** binfmt_misc's pattern and mask for an ELF executable of arm64. */
const ARM64_FORMAT = String.raw`\x7fELF\x02\x01\x01${"\\x00".repeat(9)}\x02\x00\xb7\x00:` +
  String.raw`${"\\xff".repeat(7)}\x00${"\\xff".repeat(8)}\xfe\xff\xff\xff`;

/** Missing functions that are called: by libstdc++ on arm64 when it is loaded, and by Bun if it exists. */
const CALLED: Readonly<Record<string, string>> = { __getauxval: "b getauxval", __cxa_thread_atexit_impl: "ret" };

/** Arguments: the root, a directory that is shared with it, the handler or nothing, and the command. */
const ENTER = `
root=$1 shared=$2 handler=$3; shift 3
if [ -n "$handler" ]; then
  mount -t binfmt_misc none "$root/binfmt"
  printf %s "$handler" > "$root/binfmt/register"
fi
for path in /proc /dev "$shared"; do mkdir -p "$root$path"; mount --rbind "$path" "$root$path"; done
exec unshare --root="$root" --wd="$(pwd -P)" "$@"`;

export class ForeignSystem implements Requirement {
  readonly #architecture: keyof typeof CPUS;
  readonly #libc: "glibc" | "musl";
  readonly #root: string;

  constructor(architecture: keyof typeof CPUS, libc: "glibc" | "musl") {
    this.#architecture = architecture;
    this.#libc = libc;
    this.#root = join(CACHE_ROOT, "programs", `root-${SUITE}-${architecture}-${libc}`);
  }

  provide(): void {
    const libraries = this.#libc === "musl" ? ["musl", "libstdc++6"] : ["libc6", "libgcc-s1"];
    installOnce(this.#root, [SUITE, ...libraries].join(), () => {
      const emulator = this.#architecture === "amd64" ? [] : ["qemu-user:amd64"];
      unpack([...libraries.map((name) => `${name}:${this.#architecture}`), ...emulator], this.#root);
      symlinkSync("usr/lib", join(this.#root, "lib"));
      for (const name of ["binfmt", "etc", "tmp"]) mkdirSync(join(this.#root, name), { recursive: true });
      if (this.#libc === "musl") this.#adaptCppLibrary();
    });
  }

  /** The words that start `executable`. It and the working directory must be in `shared`, a path without links. */
  command(shared: string, executable: string): string[] {
    const qemu = join(this.#root, "usr/bin/qemu-aarch64");
    const handler = this.#architecture === "amd64" ? "" : `:arm64:M::${ARM64_FORMAT}:${qemu}:FP`;
    const namespaces = ["unshare", "--user", "--map-root-user", "--mount"];
    return [...namespaces, "sh", "-ec", ENTER, "sh", this.#root, shared, handler, executable];
  }

  /**
   * Debian builds libstdc++ for glibc only. Bun uses 28 plain functions of it, which need nothing that musl lacks. So what
   * musl lacks is defined as zeros, in the place of libgcc_s: calling any of it crashes.
   */
  #adaptCppLibrary(): void {
    const cpu = CPUS[this.#architecture];
    const folder = join(this.#root, "usr/lib");
    const [as, ld, nm] = ["as", "ld", "nm"].map((tool) =>
      fromDebian(`binutils-${cpu.replace("_", "-")}-linux-gnu`, `${cpu}-linux-gnu-${tool}`).path
    );
    const symbolsOf = (flag: string, file: string): string[] =>
      runSetup([nm, "--dynamic", "--just-symbols", "--without-symbol-versions", flag, file], folder).trim().split("\n");
    const defined = new Set(symbolsOf("--defined-only", `${cpu}-linux-musl/libc.so`));
    const missing = symbolsOf("--undefined-only", `${cpu}-linux-gnu/libstdc++.so.6`)
      // These symbols belong to tools, and the library calls them only if they exist.
      .filter((name) => !defined.has(name) && !/^(?:__gmon|_ITM)/.test(name));
    writeFileSync(
      join(folder, "missing.s"),
      missing.map((name) =>
        `.globl ${name}\n${name in CALLED ? `.text\n${name}: ${CALLED[name]}` : `.data\n${name}: .quad 0`}\n`
      ).join(
        "",
      ),
    );
    runSetup([as, "-o", "missing.o", "missing.s"], folder);
    runSetup([ld, "-shared", "-o", "libgcc_s.so.1", "missing.o"], folder);
    symlinkSync(`${cpu}-linux-gnu/libstdc++.so.6`, join(folder, "libstdc++.so.6"));
    symlinkSync("libgcc_s.so.1", join(folder, "ld-linux-x86-64.so.2"));
    writeFileSync(join(this.#root, `etc/ld-musl-${cpu}.path`), "/usr/lib\n");
  }
}

export function debianMirror(): string {
  return /^'(\S+\/debian)\/dists\//m.exec(runSetup(["apt-get", "update", "--print-uris"]))![1];
}

/** Unpacks the packages from the machine's configured mirror, with separate package lists. */
function unpack(packages: readonly string[], root: string): void {
  const apt = join(root, "apt");
  mkdirSync(join(apt, "lists/partial"), { recursive: true });
  const mirror = debianMirror();
  const keyring = "/usr/share/keyrings/debian-archive-keyring.gpg";
  writeFileSync(join(apt, "sources.list"), `deb [arch=amd64,arm64 signed-by=${keyring}] ${mirror} ${SUITE} main\n`);
  const options = [
    ...[`Dir::State::lists=${apt}/lists`, `Dir::Cache=${apt}`, "Debug::NoLocking=1", "APT::Architectures::=arm64"],
    ...[`Dir::Etc::sourcelist=${apt}/sources.list`, "Dir::Etc::sourceparts=/dev/null"],
  ];
  const aptGet = ["apt-get", "--quiet", ...options.flatMap((option) => ["-o", option])];
  runSetup([...aptGet, "update"]);
  runSetup([...aptGet, "download", ...packages], apt);
  for (const file of readdirSync(apt)) {
    if (file.endsWith(".deb")) runSetup(["dpkg-deb", "--extract", join(apt, file), root]);
  }
  rmSync(apt, { recursive: true });
}
