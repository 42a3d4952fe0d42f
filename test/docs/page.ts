/**
 * Runs the shell commands of a page of the documents, as a reader would who copies them one after the other.
 *
 * All fenced `sh` blocks of a page are one script. It begins in a directory where `npm run build` seems to have made `dist`,
 * and ends at the first command that fails. What the fenced `text` blocks show must be printed, line after line. A `console`
 * block is the recording of a terminal: commands behind a "$", which may fail, and what they print. Durations and ids may be
 * others than those in the page.
 *
 * Where a page links to the manual's recipe for three members, that recipe runs.
 *
 * One thing differs from a reader's machine: other ports stand for 2379 and 2380, so that tests run beside each other.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SLIPS } from "../../src/terminal/command_line/mod.ts";
import { checkoutOf, type Version } from "../compatibility/checkout.ts";
import { pageOf } from "../compatibility/manual.ts";
import { freePorts } from "../harness/free_ports.ts";
import { builtExecutable } from "../runner/executable.ts";

const CLUSTER_LINK = "[start three members](clustering.md#three-members-with-etcds-flags)";

export interface PageOptions {
  /** The manual that the page is taken from. Default: "current". */
  readonly version?: Version;
  /** The ports that replace 2379 and 2380. */
  readonly clientPort: number;
  readonly peerPort: number;
  /** Texts of the page that this machine needs otherwise, such as host names and paths, with what stands for each. */
  readonly replacements?: Readonly<Record<string, string>>;
  /** What `keelson` runs. Default: the built executable. */
  readonly command?: string;
  /** Where etcd's own programs are that the page calls, by their names. */
  readonly programs?: Readonly<Record<string, string>>;
  /** What runs the page's script. Default: this machine's bash. */
  readonly shell?: readonly string[];
  /** A line before the page's own. */
  readonly before?: string;
  /** Commands that follow the page's own, while its members still run. */
  readonly after?: string;
  /** How many of its blocks can be run here. Default: all. */
  readonly blockCount?: number;
  /** The title of a section of which nothing is run or expected, if the page has it. */
  readonly skippedSection?: string;
  /** The time limit for the page and all processes that it starts. */
  readonly timeoutMs: number;
}

/** The fenced blocks of one language, in order. */
export function blocksOf(text: string, language: string): string[] {
  return fencedBlocks(text).filter((block) => block.language === language).map(({ code }) => code);
}

/** Returns the second-level section with this title, or "" if there is none. */
export function sectionOf(text: string, title: string): string {
  return text.split(/^(?=## )/m).find((section) => section.startsWith(`## ${title}\n`)) ?? "";
}

export function withReplacements(text: string, replacements: Readonly<Record<string, string>>): string {
  return Object.entries(replacements).reduce((result, [from, to]) => result.replaceAll(from, to), text);
}

/** Returns free ports for a page. With --cluster-peers, the client port is the one below the peer port. */
export async function clusterPorts(): Promise<Pick<PageOptions, "clientPort" | "peerPort">> {
  let [clientPort, peerPort] = await freePorts(2) as [number, number];
  while (peerPort !== clientPort + 1) [clientPort, peerPort] = [peerPort, (await freePorts(1))[0]!];
  return { clientPort, peerPort };
}

function fencedBlocks(text: string): { language: string; code: string }[] {
  return [...text.matchAll(/^```(\w+)\n(.*?)^```$/gms)].map(([, language, code]) => ({
    language: language!,
    code: code!,
  }));
}

/** Returns the versions of a page that a test must run: today's, and the last release's if its script differs. */
export function versionsOf(page: string): Version[] {
  const scriptOf = (version: Version) => JSON.stringify(readPage(textOf(page, version)));
  const hadCommands = existsSync(join(checkoutOf("released"), page)) &&
    readPage(textOf(page, "released")).commands.length > 0;
  return hadCommands && scriptOf("released") !== scriptOf("current") ? ["current", "released"] : ["current"];
}

/** Throws, with all that was printed, where a command fails or prints something else than the page says. */
export async function runPage(page: string, options: PageOptions): Promise<void> {
  const { version = "current" } = options;
  const label = `${page} (${version})`;
  const text = withReplacements(withPorts(textOf(page, version), options), options.replacements ?? {});
  const { commands, output } = readPage(
    options.skippedSection ? text.replace(sectionOf(text, options.skippedSection), "") : text,
    options.blockCount,
  );
  if (commands.length === 0) throw new Error(`${label} has no commands`);
  const directory = mkdtempSync(join(tmpdir(), "keelson-page-"));
  try {
    const programs = join(directory, "programs");
    const work = join(directory, "work");
    mkdirSync(programs);
    mkdirSync(work);
    symlinkSync(programs, join(work, "dist"));
    writePrograms(programs, options);
    const script = [options.before ?? "", ...commands, options.after ?? ""].join("\n");
    const { code, printed } = await runScript(script, work, programs, options);
    if (code !== 0) throw new Error(`${label}: a command failed (${code})\n${printed}`);
    const logs = readdirSync(work).filter((name) => /log$/.test(name)).map((name) => readFileSync(join(work, name)));
    const slip = Object.values(SLIPS).find((text) => [printed, ...logs].some((said) => said.includes(` ${text}`)));
    if (slip !== undefined) throw new Error(`${label}: a command was warned that a setting ${slip}\n${printed}`);
    const absent = firstAbsent(output, printed);
    if (absent !== undefined) throw new Error(`${label}: nothing printed ${JSON.stringify(absent)}\n${printed}`);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

function textOf(page: string, version: Version): string {
  const clusterRecipe = () => sectionOf(pageOf("docs/clustering.md", version), "Three members with etcd's flags");
  return pageOf(page, version).replace(CLUSTER_LINK, clusterRecipe);
}

function readPage(text: string, blockCount = Infinity): { commands: string[]; output: string[] } {
  const commands: string[] = [];
  const output: string[] = [];
  for (const { language, code } of fencedBlocks(text)) {
    if (language === "text") output.push(...code.trimEnd().split("\n"));
    if (commands.length >= blockCount) continue;
    if (language === "sh") commands.push(code);
    if (language !== "console") continue;
    const lines = code.trimEnd().split("\n");
    const typed = lines.filter((line) => line.startsWith("$ "));
    commands.push(typed.map((line) => `${line.slice(2)} || true`).join("\n"));
    output.push(...lines.filter((line) => !typed.includes(line)));
  }
  return { commands, output };
}

/** Returns the first of `lines` that does not occur in `printed` after the earlier ones. */
function firstAbsent(lines: readonly string[], printed: string): string | undefined {
  const text = withoutChance(printed);
  let position = 0;
  return lines.find((line) => {
    const found = text.indexOf(withoutChance(line), position);
    position = found + withoutChance(line).length;
    return found < 0;
  });
}

/** Durations and ids differ from run to run, and with them the widths of columns. */
function withoutChance(text: string): string {
  // Ids are printed without the zeros in front, so some are shorter.
  return text.replace(/\b[0-9a-f]{12,16}\b/g, "ID").replace(/\b[\d.]+[mµ]?s\b/g, "TIME").replace(/ +/g, " ");
}

function withPorts(text: string, { clientPort, peerPort }: PageOptions): string {
  return text.replace(/\b2379\b/g, String(clientPort)).replace(/\b2380\b/g, String(peerPort));
}

/** The page's own PATH. A member, or a configuration, that is told no ports gets the page's. */
function writePrograms(directory: string, { clientPort, peerPort, command, programs }: PageOptions): void {
  const client = `$scheme://localhost:${clientPort}`;
  const peer = `$scheme://localhost:${peerPort}`;
  const ports = `case "$*" in *--secret-file*) scheme=https ;; *) scheme=http ;; esac
case "\${1:--} $*" in
*--listen-client-urls* | *--cluster-peers*) ;;
-* | config*) export ETCD_LISTEN_CLIENT_URLS=${client} ETCD_ADVERTISE_CLIENT_URLS=${client} ETCD_LISTEN_PEER_URLS=${peer} \\
  ETCD_INITIAL_ADVERTISE_PEER_URLS=${peer} ETCD_INITIAL_CLUSTER=default=${peer} ;;
esac`;
  const keelson = command ?? `'${builtExecutable()}'`;
  const scripts: Record<string, string> = { npm: "exit 0" };
  for (const [name, program] of Object.entries({ ...programs, keelson })) {
    scripts[name] = `${ports}\nexec ${program} "$@"`;
  }
  for (const [name, script] of Object.entries(scripts)) {
    writeFileSync(join(directory, name), `#!/bin/sh\n${script}\n`);
    chmodSync(join(directory, name), 0o755);
  }
}

async function runScript(script: string, work: string, programs: string, options: PageOptions) {
  const { clientPort, timeoutMs, shell: [program = "bash", ...args] = [] } = options;
  const shell = spawn(program, [...args, "-euo", "pipefail", "-c", `exec 2>&1\n${script}`], {
    cwd: work,
    // The script gets its own process group, so that everything it leaves running can be killed.
    detached: true,
    env: {
      ...process.env,
      PATH: `${programs}:${process.env["PATH"]}`,
      ETCDCTL_ENDPOINTS: `localhost:${clientPort}`,
      // A restore records its revision there, and one page's record must not refuse another page's restore.
      XDG_STATE_HOME: `${programs}/state`,
      // A page's first command follows the start of its member at once, which takes long on a busy machine.
      ETCDCTL_COMMAND_TIMEOUT: "30s",
    },
    stdio: ["ignore", "pipe", "inherit"],
  });
  let printed = "";
  shell.stdout.setEncoding("utf8").on("data", (part: string) => printed += part);
  const endGroup = () => {
    try {
      process.kill(-shell.pid!, "SIGKILL");
    } catch {
      // All have ended by themselves.
    }
  };
  const timer = setTimeout(endGroup, timeoutMs);
  const closed = once(shell, "close");
  const [code, signal] = await once(shell, "exit");
  clearTimeout(timer);
  endGroup();
  await closed;
  return { code: code ?? signal, printed };
}
