/** The trials for each file of a release. Servers run in their own network and PID namespaces. */

import { $ } from "bun";
import { existsSync } from "node:fs";
import { copyFile, mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import process from "node:process";
import { blocksOf, type PageOptions, runPage } from "../../docs/page.ts";
import { MissingRequirement } from "../../runner/requirement.ts";
import { findChangedPages } from "./changed_pages.ts";

const RELEASE = resolve(import.meta.dirname, "../../../dist/release");
const SCRIPTS = import.meta.dirname;
const OWN_NAMESPACES = ["unshare", "--fork", "--mount", "--mount-proc", "--net", "--pid"];
/** The client port of the servers that the pages start. The next port is their peer port. */
const CLIENT_PORT = 24_500;
/** IMAGE_FILE_MACHINE_AMD64 */
const WINDOWS_X64 = 0x8664;

/** How an x64 machine starts the executable for each Linux system, and the file that it needs for that. */
const SYSTEMS = [
  { name: "linux-x64", emulator: [], file: "/lib64/ld-linux-x86-64.so.2", source: "a system with glibc" },
  {
    name: "linux-arm64",
    emulator: ["qemu-aarch64-static", "-L", "/usr/aarch64-linux-gnu"],
    file: "/usr/aarch64-linux-gnu/lib/ld-linux-aarch64.so.1",
    source: "Debian's packages qemu-user-static and libc6-arm64-cross",
  },
];

/** The interop cases `platform_*` start these. `machine` is the ELF header's e_machine. */
const MUSL_SYSTEMS = [
  { name: "linux-x64-musl", machine: 62, loader: "/lib/ld-musl-x86_64.so.1" },
  { name: "linux-arm64-musl", machine: 183, loader: "/lib/ld-musl-aarch64.so.1" },
];

/** Each package is installed on this machine. rpm needs --nodeps, because it does not know Debian's packages. */
const PACKAGES = [
  { file: /_amd64\.deb$/, tool: "dpkg", install: "dpkg --install", remove: "dpkg --remove" },
  { file: /\.x86_64\.rpm$/, tool: "rpm", install: "rpm --upgrade --force --nodeps", remove: "rpm --erase" },
];

interface Trial {
  readonly name: string;
  /** Throws if the file does not do what it should, and MissingRequirement if this machine cannot tell. */
  run(): PromiseLike<unknown>;
}

/** `folder` is for their files. */
export async function findTrials(folder: string): Promise<Trial[]> {
  const names = await readdir(RELEASE).catch(() => {
    throw new Error(`there is no ${RELEASE}: run "npm run release" first`);
  });
  const find = (pattern: RegExp) => {
    const name = names.find((name) => pattern.test(name));
    if (name === undefined) throw new MissingRequirement(`the release has no file that matches ${pattern}`);
    return join(RELEASE, name);
  };
  const newFolder = () => mkdtemp(join(folder, "trial-"));
  const archiveFor = (system: string) => find(new RegExp(`^keelson-[^a-z]+-${system}\\.(?:tar\\.gz|zip)$`));
  const image = async () => await unpackImage(find(/-image-amd64\.tar$/), await newFolder());

  return [
    { name: "checksums", run: () => $`sha256sum --check --quiet SHA256SUMS`.cwd(RELEASE).quiet() },
    { name: "downloads, as docs/install.md says", run: async () => await download(names, await newFolder()) },
    ...SYSTEMS.map(({ name, emulator, file, source }) => ({
      name,
      run: async () => {
        need(existsSync(file), `there is no ${file} (from ${source})`);
        await startExecutable(archiveFor(name), emulator, await newFolder());
      },
    })),
    ...MUSL_SYSTEMS.map(({ name, machine, loader }) => ({
      name: `${name}, without starting it: the header`,
      run: () => inspectElf(archiveFor(name), machine, loader),
    })),
    ...["darwin-x64", "darwin-arm64"].map((name) => ({
      name: `${name}, without starting it: the signature`,
      run: () => inspectMac(archiveFor(name)),
    })),
    { name: "windows-x64, without starting it: the header", run: () => inspectWindows(archiveFor("windows-x64")) },
    {
      name: "npx, from the files alone",
      run: async () => await startByNpx(find(/-server-linux-x64-\d/), find(/-server-\d/), await newFolder()),
    },
    ...PACKAGES.map(({ file, tool, install, remove }) => ({
      name: `package for ${tool}, under systemd`,
      run: async () => {
        need(Bun.which(tool) !== null, `install ${tool} first`);
        await walk(find(file), `INSTALL=${install}\nREMOVE=${remove}\n`, await newFolder());
      },
    })),
    {
      name: "package on a bare Debian: the commands of the pages",
      run: async () => {
        need(Bun.which("debootstrap") !== null, "install debootstrap first");
        await walkPagesOnDebian(find(/_amd64\.deb$/), await newFolder());
      },
    },
    { name: "image, in 512 MB, read-only, as nobody, in Turkish", run: async () => await startImage(await image()) },
    {
      name: "image: the commands of the pages",
      run: async () =>
        await walkPages({
          command: `sh ${SCRIPTS}/enter.sh ${(await image()).root} /usr/local/bin/keelson`,
          // They run a shell and `echo`, which the image does not have.
          skippedSection: "Patterns",
        }),
    },
  ];
}

function need(isThere: boolean, otherwise: string): void {
  if (!isThere) throw new MissingRequirement(otherwise);
}

/**
 * Runs the commands of docs/install.md that verify a download and install the npm packages. The checksums are signed
 * with a key of the test's own.
 */
async function download(names: readonly string[], place: string): Promise<void> {
  for (const name of names) await symlink(join(RELEASE, name), join(place, name));
  await rm(join(place, "SHA256SUMS.sig"), { force: true });
  await $`ssh-keygen -q -t ed25519 -N "" -f key && ssh-keygen -q -Y sign -f key -n file SHA256SUMS`.cwd(place).quiet();
  await writeFile(join(place, "signers"), `keelson ${await readFile(join(place, "key.pub"), "utf8")}`);
  const { version } = JSON.parse(await readFile("package.json", "utf8"));
  const commands = blocksOf(await readFile("docs/install.md", "utf8"), "sh")
    .filter((code) => /^(?:grep|ssh-keygen|npm install \.\/keelson-server-)/.test(code)).join("").replaceAll(
      "VERSION",
      version,
    );
  await $`bash -euxo pipefail -c ${commands}`.cwd(place).env({ ...process.env, npm_config_offline: "true" }).quiet();
}

async function startExecutable(archive: string, emulator: readonly string[], place: string): Promise<void> {
  await $`tar -xzf ${archive} -C ${place} --strip-components=1`;
  const env = { ...process.env, SERVER_FLAGS: `--data-dir=${place}/data` };
  await $`${OWN_NAMESPACES} sh ${SCRIPTS}/serve.sh ${emulator} ${place}/keelson`.env(env).quiet();
}

async function inspectElf(archive: string, machine: number, loader: string): Promise<void> {
  const executable = Buffer.from(await $`tar -xzOf ${archive} --wildcards "*/keelson"`.arrayBuffer());
  if (executable.toString("latin1", 0, 4) !== "\x7fELF") throw new Error("it is not an ELF file");
  if (executable.readUInt16LE(18) !== machine) throw new Error("it is for another CPU");
  if (!executable.subarray(0, 4096).includes(`${loader}\0`)) throw new Error(`its interpreter is not ${loader}`);
}

async function inspectMac(archive: string): Promise<void> {
  const executable = Buffer.from(await $`tar -xzOf ${archive} --wildcards "*/keelson"`.arrayBuffer());
  const changed = findChangedPages(executable);
  if (changed.length > 0) throw new Error(`${changed.length} pages are not as they were signed`);
}

async function inspectWindows(archive: string): Promise<void> {
  const executable = Buffer.from(await $`unzip -p ${archive} "*/keelson.exe"`.arrayBuffer());
  const header = executable.readUInt32LE(60);
  if (executable.toString("latin1", header, header + 4) !== "PE\0\0") throw new Error("it is no executable");
  if (executable.readUInt16LE(header + 4) !== WINDOWS_X64) throw new Error("it is for another processor");
}

async function startByNpx(executable: string, launcher: string, place: string): Promise<void> {
  await $`npm install --offline ${executable} ${launcher}`.cwd(place).quiet();
  const env = { ...process.env, SERVER_FLAGS: "--data-dir=data" };
  await $`${OWN_NAMESPACES} sh ${SCRIPTS}/serve.sh npx --offline @keelson/server`.cwd(place).env(env).quiet();
}

async function walk(archive: string, commands: string, place: string): Promise<void> {
  await copyFile(archive, join(place, "package"));
  await copyFile(join(SCRIPTS, "walk.sh"), join(place, "walk.sh"));
  await writeFile(join(place, "commands"), commands);
  try {
    await $`sh ${SCRIPTS}/boot.sh ${place}`.quiet();
  } catch (error) {
    console.log(await readFile(join(place, "walk.log"), "utf8").catch(() => "systemd did not start"));
    throw error;
  }
}

interface Image {
  /** Its files, unpacked as a container runtime does it. */
  readonly root: string;
  /** Its own arguments. */
  readonly args: readonly string[];
}

async function unpackImage(archive: string, place: string): Promise<Image> {
  const root = join(place, "root");
  await mkdir(root);
  await $`tar -xf ${archive} -C ${place}`;
  const [{ Config, Layers }] = JSON.parse(await readFile(join(place, "manifest.json"), "utf8"));
  await $`tar -xzpf ${join(place, Layers[0])} -C ${root}`;
  const { config } = JSON.parse(await readFile(join(place, Config), "utf8"));
  return { root, args: config.Cmd };
}

/** Starts the image under load, with little memory and an unusual locale and time zone. */
async function startImage({ root, args }: Image): Promise<void> {
  const env = {
    ...process.env,
    ...{ SERVER_FLAGS: args.join(" "), SERVER_LOAD: "5s" },
    ...{ LC_ALL: "tr_TR.ISO-8859-9", LANG: "tr_TR.ISO-8859-9", TZ: "Asia/Kathmandu" },
  };
  await $`sh ${SCRIPTS}/small.sh 512 ${OWN_NAMESPACES} sh ${SCRIPTS}/contain.sh ${root}`.env(env).quiet();
}

/** Follows the manual as a new user would, from the first page to a cluster of three. */
async function walkPages(options: Pick<PageOptions, "command" | "shell" | "skippedSection">): Promise<void> {
  for (const page of ["docs/start.md", "docs/clustering.md"]) {
    await runPage(page, { ...options, clientPort: CLIENT_PORT, peerPort: CLIENT_PORT + 1, timeoutMs: 180_000 });
  }
}

/** Follows the manual on a minimal Debian, with only the tools that the pages call: curl and OpenSSL. */
async function walkPagesOnDebian(archive: string, place: string): Promise<void> {
  const root = join(place, "debian");
  await $`debootstrap --variant=minbase --include=curl,openssl stable ${root}`.quiet();
  await copyFile(archive, join(root, "package.deb"));
  await $`sh ${SCRIPTS}/enter.sh ${root} dpkg --install /package.deb`.cwd(place).quiet();
  await walkPages({ command: "/usr/bin/keelson", shell: ["sh", join(SCRIPTS, "enter.sh"), root, "bash"] });
}
