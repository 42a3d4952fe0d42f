/** What the executable says about doubtful settings: in its log, and in `config`, `status` and `doctor`. */

import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { runTool } from "../cli/tool.ts";
import { Cluster } from "../interop/cluster/cluster.ts";
import { TemporaryHost } from "../interop/cluster/host.ts";
import { builtExecutable } from "../runner/mod.ts";

const KEELSON = [builtExecutable()];
const host = await TemporaryHost.create(KEELSON);
afterAll(() => host.close());

function config(args: string[], environment = {}) {
  const { exitCode, stderr } = Bun.spawnSync([...KEELSON, "config", ...args], { env: environment });
  return { code: exitCode, error: stderr.toString() };
}

test("a member starts with empty settings, and names them to its operator only", async () => {
  const member = new Cluster(host).place({ name: "a" });
  member.spawn("--backup-to", `file://${host.directory}`, "--tls-san", "", "--value-cache-bytes", "");
  await member.ready();
  const run = async (...args: string[]) =>
    (await runTool([...args, "--endpoints", member.endpoint], { program: "keelson" })).out;
  for (const args of [["user", "add", "root:pw"], ["user", "grant-role", "root", "root"], ["auth", "enable"]]) {
    await run(...args);
  }
  const [status, doctor] = [await run("status", "--user=root:pw"), await run("doctor", "--user=root:pw")];
  for (const text of [member.log(), status, doctor]) expect(text).toContain("--tls-san is empty");
  for (const text of [member.log(), doctor]) expect(text).toContain("--value-cache-bytes is empty");
  expect(status).not.toContain("--value-cache-bytes");
  const page = await member.page("/readyz?format=json");
  expect(page).toContain("SETTING_DOUBTFUL");
  expect(page).not.toContain("--tls-san");
}, 30_000);

test("`config` warns of an empty variable, a short retention, and own flags that a file does not replace", () => {
  expect(config([], { KEELSON_BACKUP_TO: "" })).toEqual({
    code: 0,
    error: expect.stringContaining("KEELSON_BACKUP_TO is empty"),
  });
  expect(config(["--backup-to=s3://bucket", "--backup-retention=1m"]).error).toContain("--backup-retention of only 1m");
  const file = join(host.directory, "member.yaml");
  writeFileSync(file, "backup-to: s3://bucket\n");
  const { code, error } = config(["--config-file", file, "--scrub-interval=48h", "--backup-to=s3://bucket"]);
  expect([code, error.match(/--\S+ is ignored/g)]).toEqual([0, ["--scrub-interval is ignored"]]);
  expect(config(["--config-file", file, "--backup-interval=1s"])).toMatchObject({
    code: 1,
    error: expect.stringContaining("--backup-interval is ignored"),
  });
}, 30_000);

test.each([
  ["recover --data-dir a --archive= --yes", "--archive is empty"],
  ["recover --data-dir a s3://bucket --yes", "accepts 0 arg(s)"],
  ["import file --plan-file --dry-run --yes", "--plan-file has no value"],
  ["import file --endpoints --dry-run --yes", "--endpoints has no value"],
  ["export file --prefix /a/ --prefix=", "--prefix is empty"],
  ["backup verify --from s3://bucket --timeline=", "--timeline is empty"],
])("`%s` is refused", async (line, message) => {
  const { code, error } = await runTool(line.split(" "), { program: "keelson" });
  expect([code === 0, error]).toEqual([false, expect.stringContaining(message)]);
});

test("a command uses the last value of a repeated flag, and warns", async () => {
  const from = ["first", "last"].map((name) => `--from=${host.directory}/${name}`);
  const { error } = await runTool(["backup", "list", ...from], { program: "keelson" });
  expect(error).toMatch(/^Warning: --from is given more than once.*\nError: there is no directory .*last/);
});

test("a command continues with an empty optional flag, and warns", async () => {
  const from = `--from=${host.directory}/none`;
  const { error } = await runTool(["backup", "list", from, "--backup-key-file="], { program: "keelson" });
  expect(error).toMatch(/^Warning: --backup-key-file is empty\nError: there is no directory/);
});
