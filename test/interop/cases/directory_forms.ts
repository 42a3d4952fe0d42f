/** Directories as operators write and prepare them. etcd refuses or damages some of these; Keelson must handle all. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { clockRevision } from "../../../src/base/history/raised_revisions.ts";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { onPath, ROOT_USER } from "../../runner/mod.ts";
import type { Case, Context } from "../context.ts";
import { commandOf } from "../forms.ts";
import { programPath } from "../tools.ts";

interface Form {
  readonly name: string;
  /** Shell commands, in an empty directory. */
  readonly prepare?: string;
  /** `--data-dir` and `--wal-dir`. */
  readonly data: string;
  readonly wal?: string;
  /** Where the programs run, relative to that directory. */
  readonly cwd?: string;
  /** A shell condition that holds after every operation. */
  readonly kept?: string;
  /**
   * The programs run as root without the capability to bypass file permissions, which stands for the service's user.
   */
  readonly isRestricted?: boolean;
}

const FOREIGN_PARENT = "mkdir -p p/x && chown 1234 p";

const FORMS: readonly Form[] = [
  { name: "trailing slash", data: "d/" },
  { name: "trailing slash, existing", prepare: "mkdir d", data: "d/" },
  { name: "dots, double slashes, missing parents", data: "./a//b/./d//" },
  { name: "space and non-ASCII", data: "my dätä" },
  { name: "working directory", prepare: "mkdir d", cwd: "d", data: "." },
  { name: "link", prepare: "mkdir ssd && ln -s ssd d", data: "d/", kept: "test -L d -a -d ssd/member" },
  { name: "mount point", prepare: "mkdir disk d && mount --bind disk d", data: "d", kept: "test -d disk/member" },
  {
    name: "fresh volume",
    prepare: "mkdir d && mount -t tmpfs tmpfs d && mkdir d/lost+found",
    data: "d",
    kept: "test -d d/lost+found",
  },
  { name: "read-only parent", prepare: FOREIGN_PARENT, data: "p/x", isRestricted: true },
  { name: "unreadable parent", prepare: `${FOREIGN_PARENT} && chmod 711 p`, data: "p/x", isRestricted: true },
  {
    name: "prepared owner and mode",
    prepare: "mkdir -m 2770 d && chown 1234:1234 d",
    data: "d",
    kept: `test "$(stat -c '%u:%g %a' d)" = '1234:1234 2770'`,
  },
  { name: "WAL: trailing slash", data: "d", wal: "w/" },
  { name: "WAL: trailing slash, existing", prepare: "mkdir w", data: "d", wal: "w/" },
  { name: "WAL: inside the data directory", data: "d", wal: "d/wal" },
  { name: "WAL: at its default place", data: "d/", wal: "d/member/wal/" },
  { name: "WAL: link", prepare: "mkdir ssd && ln -s ssd w", data: "d", wal: "w", kept: "test -L w" },
  {
    name: "WAL: fresh volume",
    prepare: "mkdir w && mount -t tmpfs tmpfs w && mkdir w/lost+found",
    data: "d",
    wal: "w",
    kept: "test -d w/lost+found",
  },
  {
    name: "WAL: unreadable parent",
    prepare: `${FOREIGN_PARENT} && chmod 711 p`,
    data: "d",
    wal: "p/x",
    isRestricted: true,
  },
  {
    name: "WAL: prepared owner and mode",
    prepare: "mkdir -m 2770 w && chown 1234:1234 w",
    data: "d",
    wal: "w",
    kept: `test "$(stat -c '%u:%g %a' w)" = '1234:1234 2770'`,
  },
];

/** Mistakes. Starting and restoring must both end with one of these messages, and write no data. */
const MISTAKES: readonly (Form & { readonly error: RegExp })[] = [
  { name: "a file", prepare: "touch d", data: "d", error: /not a directory|not empty or could not be read/ },
  {
    name: "link to a missing volume",
    prepare: "ln -s gone/d d",
    data: "d",
    error: /link to gone\/d, which does not exist/,
  },
  {
    name: "WAL: link to a missing volume",
    prepare: "ln -s gone/w w",
    data: "d",
    wal: "w",
    error: /link to gone\/w, which/,
  },
  { name: "no permission", prepare: FOREIGN_PARENT, data: "p/d", isRestricted: true, error: /permission denied/i },
  { name: "WAL: the data directory itself", data: "d", wal: "d/", error: /directory of its own/ },
  {
    name: "WAL: other files",
    prepare: "mkdir w && touch w/a",
    data: "d",
    wal: "w",
    kept: "test -f w/a",
    error: /exists|in the way/,
  },
];

export const directoryForms: Case = {
  name: "directory_forms",
  about: "slashes, links, mount points, read-only parents and prepared owners, for the server and the offline tools",
  release: "takes over a minute",
  needs: [ROOT_USER, onPath("setpriv"), onPath("mount")],
  async run(context) {
    const source = await context.start("subject");
    const snapshot = join(context.directory, "snapshot.db");
    for (const words of [["put", "key", "value"], ["snapshot", "save", snapshot]]) {
      await executeOrThrow(programPath("etcdctl"), ["--endpoints", source.endpoint, ...words]);
    }
    await source.stop();
    const trials = new Trials(context, snapshot);
    const problems: string[] = [];
    for (const form of FORMS) {
      for (const operation of ["start", "restore", "maintain"] as const) {
        const failure = await trials.run(form, operation);
        if (failure !== undefined) problems.push(`${form.name}, ${operation}: ${failure}`);
      }
    }
    for (const form of MISTAKES) {
      for (const operation of ["start", "restore"] as const) {
        const failure = await trials.run(form, operation) ?? "no error";
        if (!form.error.test(failure) || /\n +at /.test(failure)) {
          problems.push(`${form.name}, ${operation}: ${failure}`);
        }
      }
    }
    if (problems.length > 0) throw new Error(problems.join("\n"));
    return `${FORMS.length} forms, ${MISTAKES.length} mistakes`;
  },
};

class Trials {
  readonly context: Context;
  readonly snapshot: string;
  readonly directory: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** The peer URL of a member that never runs. */
  readonly lostPeerUrl: string;

  constructor(context: Context, snapshot: string) {
    this.context = context;
    this.snapshot = snapshot;
    this.directory = join(context.directory, "trial");
    [this.clientUrl, this.peerUrl, this.lostPeerUrl] = [1, 2, 3].map(() => `http://127.0.0.1:${context.takePort()}`);
  }

  /** Returns what went wrong, if anything. */
  async run(form: Form, operation: "start" | "restore" | "maintain"): Promise<string | undefined> {
    mkdirSync(this.directory);
    try {
      if (!this.shell(form.prepare)) throw new Error(`cannot prepare "${form.name}"`);
      const failure = await new Trial(this, form)[operation]().then(
        () => undefined,
        ({ message }: Error) => message,
      );
      return this.shell(form.kept) ? failure : `not true any more: ${form.kept}`;
    } finally {
      this.shell("umount -q d w");
      await executeOrThrow("rm", ["-r", this.directory]);
    }
  }

  shell(script: string = "true"): boolean {
    return spawnSync("sh", ["-c", script], { cwd: this.directory }).status === 0;
  }
}

class Trial {
  readonly #trials: Trials;
  readonly #form: Form;
  readonly #cwd: string;
  readonly #places: string[];
  readonly #identity: string[];

  constructor(trials: Trials, form: Form) {
    this.#trials = trials;
    this.#form = form;
    this.#cwd = join(trials.directory, form.cwd ?? "");
    this.#places = ["--data-dir", form.data, ...form.wal === undefined ? [] : ["--wal-dir", form.wal]];
    this.#identity = [
      "--name",
      "a",
      "--initial-advertise-peer-urls",
      trials.peerUrl,
      "--initial-cluster",
      `a=${trials.peerUrl}`,
    ];
  }

  /** A new member, and its restart. */
  async start(): Promise<void> {
    await this.#serve("put");
    await this.#serve("range");
  }

  async restore(): Promise<void> {
    await this.#tool("snapshot", "restore", this.#trials.snapshot, ...this.#places, ...this.#identity);
    await this.#serve("range");
  }

  /** The tools that change a directory must preserve its owner and its data. */
  async maintain(): Promise<void> {
    const { snapshot, peerUrl, lostPeerUrl } = this.#trials;
    const { data, wal } = this.#form;
    const cluster = [
      "--initial-cluster",
      `a=${peerUrl},b=${lostPeerUrl}`,
      `--continue-at=${clockRevision(Date.now())}`,
    ];
    await this.#tool("snapshot", "restore", snapshot, ...this.#places, ...this.#identity, ...cluster);
    await this.#tool("defrag", "--data-dir", data);
    if (wal === undefined) await this.#tool("migrate", "--data-dir", data, "--target-version", "3.7");
    const owner = `$(stat -Lc %u '${resolve(this.#cwd, data)}')`;
    const isOwned = () =>
      this.#trials.shell(`test -z "$(find '${resolve(this.#cwd, data, "member")}' ! -uid ${owner})"`);
    if (!isOwned()) throw new Error("restore or defrag has left files of another owner");
    await this.#tool("recover", "--yes", ...this.#places);
    if (!isOwned()) throw new Error("recover has left files of another owner");
    await this.#serve("range");
  }

  #command(words: readonly string[]): string[] {
    const restriction = this.#form.isRestricted ? ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] : [];
    return ["env", "-C", this.#cwd, ...restriction, ...commandOf(this.#trials.context, "subject"), ...words];
  }

  async #tool(...words: string[]): Promise<void> {
    const [program, ...args] = this.#command(words);
    const { code, stderr } = await execute(program, args);
    if (code !== 0) throw new Error(stderr.split("\n").filter((line) => !line.includes("info")).join("\n"));
  }

  async #serve(method: "put" | "range"): Promise<void> {
    const { context, clientUrl, peerUrl } = this.#trials;
    const server = new Process(join(context.directory, "server.log")).launch(this.#command([
      ...[...this.#places, ...this.#identity, "--log-level", "error"],
      ...["--listen-client-urls", clientUrl, "--advertise-client-urls", clientUrl, "--listen-peer-urls", peerUrl],
      ...["--heartbeat-interval", "10", "--election-timeout", "100"],
    ]));
    const body = JSON.stringify({ key: btoa("key"), ...method === "put" && { value: btoa("value") } });
    let text = "";
    try {
      await until(async () => {
        await server.listensAt(Number(new URL(clientUrl).port));
        const request = { method: "POST", body, headers: { connection: "close" }, signal: AbortSignal.timeout(10_000) };
        text = await fetch(`${clientUrl}/v3/kv/${method}`, request).then((response) => response.text(), () => "");
        return text.includes('"header"');
      });
    } finally {
      await server.stop("SIGKILL");
    }
    if (method === "range" && !text.includes(btoa("value"))) throw new Error(`the key is missing: ${text}`);
    const wal = resolve(this.#cwd, this.#form.wal ?? join(this.#form.data, "member/wal"));
    if (!existsSync(wal) || !readdirSync(wal).some((name) => name.endsWith(".wal"))) {
      throw new Error(`no WAL in ${wal}`);
    }
  }
}
