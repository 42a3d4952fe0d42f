/** The commands that touch files or processes, beyond those of the main job. */
import { match, ok, strictEqual } from "node:assert/strict";
import { copyFileSync, existsSync, writeFileSync } from "node:fs";
import { extname, join } from "node:path";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import type { Context } from "../context.ts";
import { memberFlags, Program } from "../forms.ts";

export async function useCommands(context: Context, program: string): Promise<void> {
  const { directory } = context;
  const path = (name: string): string => join(directory, name);
  const { flags, client } = memberFlags(context);
  const command = [program, ...flags, "--wal-dir", path("wal")];
  const member = new Program(context, command);
  ok(await member.serves(), "the member does not start");
  const environment = { ETCDCTL_ENDPOINTS: client, ETCDCTL_DIAL_TIMEOUT: "60s", ETCDCTL_COMMAND_TIMEOUT: "60s" };
  const toolAt = (file: string) => async (...args: string[]): Promise<string> =>
    (await executeOrThrow(file, args, { directory, environment })).stdout;
  const copyAs = (name: string) => {
    copyFileSync(program, path(name + extname(program)));
    return toolAt(path(name + extname(program)));
  };
  const keelson = toolAt(program);
  const etcdctl = copyAs("etcdctl");
  const etcdutl = copyAs("etcdutl");
  const expectValue = async (value: string) => strictEqual(await etcdctl("get", "app/a"), `app/a\n${value}\n`);

  match(await etcdctl("version"), /^etcdctl version/);
  await etcdctl("put", "app/a", "één");
  await keelson("export", "--prefix", "app/", path("app.yaml"));
  await etcdctl("put", "app/a", "two");
  await keelson("import", "app.yaml", "--yes");
  await expectValue("één");
  await keelson("rollback", "--prefix", "app/", "--to-revision", "3", "--yes", "--plan-file", "undo.plan");
  await expectValue("two");
  match(await etcdctl("lock", "job", program, "version"), /Keelson Version/);
  writeFileSync(path("saved.db"), "an older file");
  await etcdctl("snapshot", "save", path("saved.db"));
  match(await etcdutl("snapshot", "status", "saved.db", "-w", "json"), /"revision":7/);
  if (process.platform === "win32") {
    writeFileSync(path("my job.cmd"), "@echo %1 %2 %3\r\n");
    for (const job of [".\\my job.cmd", "my job.cmd", path("my job")]) {
      strictEqual(await etcdctl("lock", "job", job, "plain", "a&b", "%OS% d"), 'plain "a&b" "%OS% d"\r\n');
    }
  }

  member.signal("SIGKILL");
  await member.end;
  await etcdutl("defrag", "--data-dir", join(member.directory, "m.etcd"));
  // The default data directory is a relative path.
  await member.launch(command, { directory: member.directory }).logs("serving client traffic");
  match(member.lastLog(), /already been initialized/);
  await expectValue("two");
  await member.stop("SIGKILL");
  await keelson("proto", ".");
  if (process.platform !== "win32") return;
  const missing = [..."QRSTUVW"].map((letter) => `${letter}:\\`).find((drive) => !existsSync(drive));
  match((await execute(program, [...flags, "--data-dir", `${missing}data`])).stderr, /no such drive/);
}
