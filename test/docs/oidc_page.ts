/** Runs the examples of docs/oidc.md against a real member, with the commands that the page shows. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execute, type Execution } from "../processes/execute.ts";
import { MemberProcess } from "../processes/member.ts";
import { PROJECT_DIRECTORY } from "../runner/cache.ts";
import { blocksOf } from "./page.ts";

export const OIDC_PAGE: string = readFileSync(join(PROJECT_DIRECTORY, "docs/oidc.md"), "utf8");
const USERS = "users:\n";
const BLOCKS = blocksOf(OIDC_PAGE, "sh");
/** The blocks that start a member. */
export const OIDC_EXAMPLES: readonly string[] = BLOCKS.filter((block) => block.includes("--auth-oidc-issuer"));

export interface ExampleOptions {
  /** What `keelson` runs. */
  readonly command: readonly string[];
  /** The working directory of the member and of the commands. */
  readonly directory: string;
  readonly port: number;
  /** They follow the example's flags, and so override them. */
  readonly flags: readonly string[];
  /** The shell command that `kubectl` runs, if the example needs it. */
  readonly kubectl?: string;
}

/** A member that is set up by one example. */
export class OidcExample {
  readonly member: MemberProcess;
  readonly #options: ExampleOptions;
  /** The commands before the one that starts the member. */
  readonly #before: readonly string[];
  readonly #usersPath: string;

  /** `text` occurs in exactly one example, and selects it. */
  constructor(text: string, options: ExampleOptions) {
    const example = blockWith(text, OIDC_EXAMPLES);
    const commands = commandsOf(example);
    const start = commands.findIndex((command) => command.startsWith("keelson --"));
    this.#options = options;
    this.#before = commands.slice(0, start);
    const [variable, value] = commandsOf(OIDC_EXAMPLES[0])[0].replace("export ", "").split("=");
    // As the page says, an example replaces the first example's users, and keeps its roles.
    const [roles] = fileAfter(OIDC_EXAMPLES[0]).split(USERS);
    this.#usersPath = join(options.directory, `users-${options.port}.yaml`);
    writeFileSync(this.#usersPath, roles + USERS + fileAfter(example).split(USERS)[1]);
    this.member = new MemberProcess({
      ...options,
      environment: { [variable]: value },
      dataDirectory: join(options.directory, `member-${options.port}`),
      flags: [
        ...commands[start].split(/ +/).slice(1).filter((flag) => flag.includes("oidc")),
        `--auth-users-file=${this.#usersPath}`,
        ...options.flags,
      ],
    });
  }

  async start(): Promise<void> {
    await this.run(this.#before.join("\n"));
    await this.member.start();
    await this.run("keelson put invoices/7 paid --user root:secret");
  }

  /** Adds the one user of a `users` list to the users file, and waits until the member has it. */
  async declare(list: string): Promise<void> {
    appendFileSync(this.#usersPath, list.split(USERS)[1]);
    await this.member.logs(`added user ${/name: "(.*?)"/.exec(list)![1]}`);
  }

  /** Returns what the commands print. Throws if one of them fails. */
  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.#attempt(script);
    assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Runs the page's read with this token. Returns the keys and values, or the error. */
  async read(token: string): Promise<string> {
    const { stdout, stderr } = await this.#attempt(`TOKEN=${token}\n${blockWith("--auth-jwt-token", BLOCKS)}`);
    return stdout + stderr;
  }

  #attempt(script: string): Promise<Execution> {
    const { command, directory, kubectl = "false" } = this.#options;
    const programs = `keelson() { command ${command.join(" ")} "$@"; }\nkubectl() { command ${kubectl} "$@"; }`;
    const environment = { ETCDCTL_ENDPOINTS: this.member.endpoint, ETCDCTL_COMMAND_TIMEOUT: "60s" };
    return execute("bash", ["--norc", "-euc", `${programs}\n${script}`], { directory, environment });
  }
}

/** What `OidcExample.read` returns to a user who may read. */
export const INVOICES = "invoices/7\npaid\n";

function blockWith(text: string, blocks: readonly string[]): string {
  const found = blocks.filter((block) => block.includes(text));
  assert.equal(found.length, 1, `exactly one block of docs/oidc.md must contain ${text}`);
  return found[0];
}

function commandsOf(block: string): string[] {
  return block.replaceAll("\\\n", "").trim().split("\n").filter((line) => !line.startsWith("#"));
}

/** Returns the YAML that follows an example. */
function fileAfter(example: string): string {
  return blocksOf(OIDC_PAGE.slice(OIDC_PAGE.indexOf(example) + example.length + "```".length), "yaml")[0];
}
