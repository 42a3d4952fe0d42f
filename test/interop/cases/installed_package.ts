/** The npm package as users install it, outside the checkout and with nothing but Node.js on the PATH. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import process from "node:process";
import { freePorts } from "../../harness/free_ports.ts";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case } from "../context.ts";
import { INTEROP_DIRECTORY, PROJECT_DIRECTORY } from "../tools.ts";

const INSTALL_MS_MAX = 600_000;
const [BUF, BUN, DENO, TSC] = ["buf", "bun", "deno", "tsc"].map((name) =>
  join(PROJECT_DIRECTORY, "node_modules/.bin", name)
);

export const installedPackage: Case = {
  name: "installed_package",
  about:
    "npm pack's file by npm install: the command, the console, types, and keelson/testing in Node.js, Bun and Deno",
  release: "takes more than a minute",
  run: () =>
    outside(async (user) => {
      const project = await user.project("npm", ["install", await user.pack()]);
      await user.checkCommand(project, join(project, "node_modules/.bin/keelson"));
      await user.run(project, TSC, "--noEmit", "--strict", "--module", "nodenext", "--lib", "es2022,dom", "typed.ts");
      const times = [];
      for (const runtime of [["node"], [BUN], [DENO, "run", "-A"]]) {
        times.push(await user.checkTesting(project, runtime));
      }
      return `a member was ready in ${times.join(", ")} ms`;
    }),
};

export const installedOtherWays: Case = {
  name: "installed_other_ways",
  about: "the package from a git URL by npm install -g and bun add, and from npm pack's file by npx",
  release: "builds the package three times",
  run: () =>
    outside(async (user) => {
      const url = await user.repository();
      await user.checkGlobal(url);
      await user.checkTesting(await user.project(BUN, ["add", url]), [BUN]);
      await user.checkCommand(user.directory, "npx", "--yes", "--package", await user.pack(), "keelson");
    }),
};

async function outside<Result>(use: (user: User) => Promise<Result>): Promise<Result> {
  const directory = mkdtempSync(join(tmpdir(), "keelson-install-"));
  try {
    return await use(new User(directory));
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

class User {
  readonly directory: string;
  readonly #environment: Record<string, string | undefined>;
  /** The commits that the packages were built from. */
  readonly #commits: string[] = [];

  constructor(directory: string) {
    this.directory = directory;
    const path = process.env["PATH"]!.split(delimiter).filter((folder) => !folder.includes("node_modules"));
    // The variables that `npm run` has set describe the checkout.
    const ofCheckout = Object.keys(process.env).filter((name) =>
      /^npm_(?!config_(?:registry|cache|userconfig))/.test(name)
    );
    this.#environment = {
      ...Object.fromEntries(ofCheckout.map((name) => [name, undefined])),
      PATH: path.join(delimiter),
      npm_config_prefer_offline: "true",
      npm_config_audit: "false",
    };
  }

  /** Resolves to standard output. Throws if it fails, or warns about engines. */
  async run(directory: string, program: string, ...args: string[]): Promise<string> {
    const options = { directory, environment: this.#environment as Record<string, string>, timeoutMs: INSTALL_MS_MAX };
    const { stdout, stderr } = await executeOrThrow(program, args, options);
    if (stderr.includes("EBADENGINE")) throw new Error(`${program} ${args.join(" ")} warns:\n${stderr}`);
    return stdout.trim();
  }

  /** A repository with the files of the checkout as they are now. Building in the checkout would disturb other cases. */
  async #copy(name: string): Promise<string> {
    const copy = join(this.directory, name);
    const files = await this.run(PROJECT_DIRECTORY, "git", "ls-files", "-co", "--exclude-standard", "--", ":!test");
    for (const file of files.split("\n")) {
      if (existsSync(join(PROJECT_DIRECTORY, file))) cpSync(join(PROJECT_DIRECTORY, file), join(copy, file));
    }
    const author = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"];
    for (const args of [["init"], ["add", "."], [...author, "commit", "-qm", "all"]]) {
      await this.run(copy, "git", ...args);
    }
    this.#commits.push(await this.run(copy, "git", "rev-parse", "--short=9", "HEAD"));
    return copy;
  }

  /** Resolves to the path of the tarball. */
  async pack(): Promise<string> {
    const copy = await this.#copy("packed");
    symlinkSync(join(PROJECT_DIRECTORY, "node_modules"), join(copy, "node_modules"));
    const file = await this.run(copy, "npm", "pack", "--silent", "--pack-destination", this.directory);
    rmSync(copy, { recursive: true });
    return join(this.directory, file);
  }

  /** Resolves to its URL. */
  async repository(): Promise<string> {
    return `git+file://${await this.#copy("repository")}`;
  }

  /** A new project, into which a package manager has installed. */
  async project(program: string, args: readonly string[]): Promise<string> {
    const project = mkdtempSync(join(this.directory, "project-"));
    cpSync(join(INTEROP_DIRECTORY, "clients/package"), project, { recursive: true });
    writeFileSync(join(project, "package.json"), '{ "type": "module" }');
    cpSync(join(project, "typed.ts.txt"), join(project, "typed.ts"));
    await this.run(project, program, ...args);
    return project;
  }

  async checkGlobal(source: string): Promise<void> {
    const prefix = join(this.directory, "global");
    await this.run(this.directory, "npm", "install", "--global", "--prefix", prefix, source);
    await this.checkCommand(this.directory, join(prefix, "bin/keelson"));
  }

  /** In a directory with settings for another program, which Bun would load. */
  async checkCommand(parent: string, program: string, ...args: string[]): Promise<void> {
    const directory = join(parent, "other");
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, "bunfig.toml"), 'preload = ["./missing.ts"]');
    writeFileSync(join(directory, ".env"), "ETCDCTL_ENDPOINTS=elsewhere:1");
    const version = await this.run(directory, program, ...args, "version");
    if (!this.#commits.some((commit) => version.includes(`Git SHA: ${commit}`))) {
      throw new Error(`the command does not know its commit:\n${version}`);
    }
    await this.run(directory, program, ...args, "proto", "api");
    await this.run(directory, BUF, "build", "api");
    const [port] = await freePorts(1);
    const dev = spawn(program, [...args, "dev", "--port", String(port)], {
      cwd: directory,
      env: { ...process.env, ...this.#environment },
      stdio: ["ignore", "pipe", "inherit"],
      // npx passes on no signal, so the whole group gets it.
      detached: true,
    });
    const closed = once(dev, "close");
    try {
      const [hello] = await Promise.race([once(dev.stdout, "data"), closed]);
      const page = /^Console: (\S+)$/m.exec(String(hello))?.[1];
      if (page === undefined) throw new Error(`dev does not name its console: ${hello}`);
      const response = await fetch(page);
      const html = await response.text();
      if (!response.ok || !html.includes("<script")) throw new Error(`there is no console: ${html}`);
      const value = await this.run(directory, program, ...args, "get", "greeting", `--endpoints=127.0.0.1:${port}`);
      if (value !== "greeting\nhello") throw new Error(`get prints ${JSON.stringify(value)}`);
    } finally {
      if (dev.exitCode === null) process.kill(-dev.pid!, "SIGTERM");
      await closed;
    }
  }

  /** Resolves to the milliseconds in which a member was ready. */
  async checkTesting(project: string, [program, ...args]: readonly string[]): Promise<number> {
    const { readyMs, url, directory } = JSON.parse(await this.run(project, program, ...args, "main.mjs"));
    await until(async () => !existsSync(directory) && await fetch(url).then(() => false, () => true));
    return readyMs;
  }
}
