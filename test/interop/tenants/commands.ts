/** The command lines of Keelson and etcdctl against one endpoint, and usage as they report it. */
import { deepStrictEqual, ok } from "node:assert";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { SETTLING } from "../cluster/cluster.ts";
import type { Context } from "../context.ts";
import { programPath } from "../tools.ts";

export interface Usage {
  readonly bytes: number;
  readonly keys: number;
}

/** What `namespace get -w json` prints. */
export interface NamespaceReport {
  readonly prefix: string;
  readonly usage: Usage;
  readonly isCounting: boolean;
  readonly children?: readonly { readonly prefix: string; readonly usage: Usage }[];
}

export interface Pair {
  readonly key: Buffer;
  readonly value: Buffer;
}

export class Commands {
  readonly #subject: readonly string[];
  readonly #flags: readonly string[];

  /** `flags` name the endpoint and the credentials. */
  constructor(context: Context, flags: readonly string[]) {
    this.#subject = context.subject;
    this.#flags = [...flags, "--command-timeout", "30s"];
  }

  /** Returns standard output. Throws unless the command succeeds. */
  async keelson(...args: string[]): Promise<string> {
    return (await executeOrThrow(this.#subject[0]!, [...this.#subject.slice(1), ...args, ...this.#flags])).stdout;
  }

  async etcdctl(...args: string[]): Promise<string> {
    return (await executeOrThrow(programPath("etcdctl"), [...args, ...this.#flags])).stdout;
  }

  /** Returns standard error. Throws unless the command fails with the expected text. */
  async refused(program: "keelson" | "etcdctl", args: readonly string[], expected: RegExp): Promise<string> {
    const [path, ...first] = program === "keelson" ? this.#subject : [programPath("etcdctl")];
    const { code, stdout, stderr } = await execute(path!, [...first, ...args, ...this.#flags]);
    const line = `${program} ${args.join(" ").slice(0, 200)}`;
    ok(code !== 0 && expected.test(stderr), `${line} should fail with ${expected}, but: ${code} ${stdout}${stderr}`);
    return stderr;
  }

  /** As etcdctl reads them. */
  async list(prefix: string): Promise<Pair[]> {
    const { kvs = [] } = JSON.parse(await this.etcdctl("get", prefix, "--prefix", "-w", "json"));
    return (kvs as { key: string; value?: string }[]).map(({ key, value = "" }) => ({
      key: Buffer.from(key, "base64"),
      value: Buffer.from(value, "base64"),
    }));
  }

  /** The first report after the member has finished counting. */
  async namespace(name: string): Promise<NamespaceReport> {
    let report!: NamespaceReport;
    await until(
      async () => {
        report = JSON.parse(await this.keelson("namespace", "get", name, "-w", "json"));
        return !report.isCounting;
      },
      `namespace ${name} is counted`,
      SETTLING,
    );
    return report;
  }

  /** Throws unless the reported usage, also of every child, equals a recount of the keys that etcdctl reads. */
  async expectRecount(name: string, when: string): Promise<void> {
    const { prefix, usage, children } = await this.namespace(name);
    const pairs = await this.list(prefix);
    deepStrictEqual(live(usage), recount(pairs), `${when}: ${name} reports ${JSON.stringify(usage)}`);
    if (children === undefined) return;
    const childOf = ({ key }: Pair) => key.toString("utf8", 0, key.indexOf("/", prefix.length) + 1) || prefix;
    deepStrictEqual(
      new Map(children.filter(({ usage }) => usage.keys > 0).map(({ prefix, usage }) => [prefix, live(usage)])),
      new Map([...Map.groupBy(pairs, childOf)].map(([child, own]) => [child, recount(own)])),
      `${when}: the children of ${name} are ${JSON.stringify(children)}`,
    );
  }
}

function live({ bytes, keys }: Usage): Usage {
  return { bytes, keys };
}

function recount(pairs: readonly Pair[]): Usage {
  return { bytes: pairs.reduce((sum, { key, value }) => sum + key.length + value.length, 0), keys: pairs.length };
}
