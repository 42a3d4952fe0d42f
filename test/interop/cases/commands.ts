import { runTool } from "../../cli/tool.ts";
import { execute } from "../../processes/execute.ts";
import type { Case } from "../context.ts";
import { type CommandLine, TABLE } from "../ctl/table.ts";
import { missingFrom } from "../ctl/help.ts";
import { programPath } from "../tools.ts";

/** The time limit of each command in the table. One of them writes 10,000 keys. */
const TIMEOUT_MS = 300_000;

/** Each program uses its own etcd. Both servers have the same IDs, so every response must be the same. */
export const commands: Case = {
  name: "commands",
  about: "our etcdctl beside the real one: outputs and exit codes of several hundred command lines",
  async run(context) {
    const helps = await Promise.all([missingFrom("etcdctl"), missingFrom("etcdutl")]);
    const missing = helps.flatMap((help) => help.missing);
    if (missing.length > 0) throw new Error(`etcd's tools have what ours have not: ${missing.join(", ")}`);
    const flags = ["--bcrypt-cost=4", "--unsafe-no-fsync"];
    const [first, second] = [await context.start("etcd", flags), await context.start("etcd", flags)];
    const real = new Twin(first.endpoint, async (args, { input, environment }) => {
      const { code, stdout, stderr } = await execute(programPath("etcdctl"), args, {
        input: input ?? "",
        environment,
        timeoutMs: TIMEOUT_MS,
      });
      return { code, out: stdout, error: stderr };
    });
    const ours = new Twin(
      second.endpoint,
      (args, { input, environment }) => runTool(args, { program: "etcdctl", input, environment }),
    );
    await Promise.all([real.grantLease(), ours.grantLease()]);
    const differences: string[] = [];
    for (const line of TABLE) {
      const [expected, actual] = await Promise.all([real.run(line), ours.run(line)]);
      if (expected === actual) continue;
      const shown = `etcdctl ${line.args.join(" ")}${
        line.input === undefined ? "" : ` <<< ${JSON.stringify(line.input)}`
      }`;
      differences.push(`${shown}\n  real: ${JSON.stringify(expected)}\n  ours: ${JSON.stringify(actual)}`);
    }
    if (differences.length > 0) {
      throw new Error(`${differences.length} of ${TABLE.length} command lines differ\n${differences.join("\n")}`);
    }
    const listed = helps.reduce((sum, { count }) => sum + count, 0);
    return `${TABLE.length} command lines, and all ${listed} commands and flags that help lists`;
  },
};

interface Run {
  readonly code: number | null;
  readonly out: string;
  readonly error: string;
}

/** One of the programs, with its server. */
class Twin {
  readonly #endpoint: string;
  readonly #execute: (args: string[], line: CommandLine) => Promise<Run>;
  #lease = "";

  constructor(endpoint: string, execute: (args: string[], line: CommandLine) => Promise<Run>) {
    this.#endpoint = endpoint;
    this.#execute = execute;
  }

  async grantLease(): Promise<void> {
    const { out } = await this.#execute(["--endpoints", this.#endpoint, "lease", "grant", "6000"], { args: [] });
    this.#lease = /lease ([0-9a-f]+) granted with TTL\(6000s\)/.exec(out)?.[1] ?? "no lease was granted";
  }

  /**
   * Returns the exit code, the output and the first line of the error. The later lines may differ between the programs.
   */
  async run(line: CommandLine): Promise<string> {
    const args = ["--endpoints", this.#endpoint, ...line.args.map((word) => word.replace("{lease}", this.#lease))];
    const { code, out, error } = await this.#execute(args, line);
    const first = error.split("\n").find((text) => text.startsWith("Error: ")) ?? "";
    return `exit ${code}: ${first}\n${out}`
      .replaceAll(this.#endpoint, "ENDPOINT")
      .replaceAll(this.#lease, "LEASE")
      .replaceAll(String(BigInt(`0x${this.#lease}`)), "LEASE")
      .replace(/remaining\(\d+s\)/g, "remaining").replace(/"(ttl|TTL)"( ?: ?)\d+/g, '"$1"$2SECONDS')
      .replace(/[\d.]+(ms|\u00b5s|s)\b/g, "DURATION")
      // Each program has its own etcd, whose database file grows at unpredictable times.
      .replace(/"(dbSize|DBSize)(InUse)?"( ?: ?)\d+/g, '"$1$2"$3SIZE')
      .replace(/ *\d+ kB/g, " SIZE").replace(/ *\d+%/g, " SHARE")
      // After `downgrade enable`, etcd lowers the cluster's version when its monitor next runs.
      .replace(/"version":"3\.[67]"/, (version) => line.args[1] === "cancel" ? "VERSION" : version)
      // etcdctl prints its prompts on standard output. Keelson keeps them out of a pipe.
      .replace(/^(Password|Type password|Password of \w+|Type password of \w+ again for confirmation): \n/gm, "")
      .replace(/memory used : -?[\d.]+ MB/, "memory used")
      // etcdctl reports this error only in its log.
      .replace(/Error: both --\S+ and \S+ are given/, "")
      // Go's protobuf package deliberately varies the spaces in its text format.
      .replace(/(memberID:\d+) +/g, "$1 ");
  }
}
