import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { until } from "../../harness/until.ts";
import { execute } from "../../processes/execute.ts";
import { Cluster, SETTLING, STEADY } from "../cluster/cluster.ts";
import { RELEASE } from "../cluster/releases.ts";
import { type Case, expectMatch } from "../context.ts";

export const backupRotation: Case = {
  name: "backup_rotation",
  about: "the backup's key rotates once the last release is upgraded and `backup run` beside etcd has the key",
  needs: [RELEASE],
  async run(context) {
    const cluster = new Cluster(context, [], { flags: STEADY });
    const [oldKey, newKey] = [0, 1].map(() => `${randomBytes(32).toString("hex")}\n`);
    const keyFile = (name: string, text = oldKey): string => {
      writeFileSync(cluster.path(`${name}.key`), text);
      return cluster.path(`${name}.key`);
    };
    const files = ["own", "released", "beside"].map((name) => keyFile(name));
    const [onlyOld, onlyNew, both] = [keyFile("old"), keyFile("new", newKey), keyFile("both", oldKey + newKey)];
    const url = `file://${cluster.path("store")}`;
    mkdirSync(cluster.path("store"));
    const archiving = (file: string): string[] => ["--backup-interval=300ms", `--backup-key-file=${file}`];
    const own = cluster.place({ flags: [`--backup-to=${url}`, ...archiving(files[0])] });
    const released = cluster.place({ kind: "last-release", flags: [`--backup-to=${url}`, ...archiving(files[1])] });
    const etcd = cluster.place("etcd");
    await cluster.start();
    await cluster.moveLeader(own);
    const beside = context.launch("beside", [
      ...[...context.subject, "backup", "run", `--to=${url}`, `--data-dir=${etcd.dataDirectory}`],
      ...[`--endpoints=${etcd.endpoint}`, ...archiving(files[2])],
    ]);
    const backup = async ([program, ...words]: string[], file: string, ...args: string[]): Promise<string> => {
      const flags = [`--from=${url}`, `--backup-key-file=${file}`];
      const { stdout, stderr } = await execute(program, [...words, "backup", ...args, ...flags]);
      return stdout + stderr;
    };
    const awaitText = (read: () => Promise<string>, pattern: RegExp) =>
      until(async () => (expectMatch("the output", await read(), pattern), true), String(pattern), SETTLING);
    const status = async (): Promise<string> => (await cluster.attempt("status", `--endpoints=${own.endpoint}`)).stdout;
    const verify = (file: string) => () => backup(context.subject, file, "verify");

    await awaitText(verify(onlyOld), /is sound/);
    await cluster.etcdctl("put", "key", "before");
    await awaitText(verify(onlyOld), /up to revision 2\b/);
    appendFileSync(files[0], newKey.slice(0, 20));
    await awaitText(status, /cannot use its --backup-key-file: line 2 of/);
    appendFileSync(files[0], newKey.slice(20));
    appendFileSync(files[2], newKey);
    await awaitText(
      status,
      new RegExp(`which these members lack: ${released.name}\\b`),
    );
    expectMatch("the last release, before the rotation", await backup([RELEASE.path], onlyOld, "verify"), /is sound/);

    // The archiver beside etcd runs the rotation.
    await cluster.moveLeader(etcd);
    await released.stop();
    released.kind = "subject";
    appendFileSync(files[1], newKey);
    await cluster.restart(released, "existing");
    await cluster.etcdctl("put", "key", "after");
    await awaitText(
      verify(both),
      /\(number 1 in the key file\) is no longer needed\n.* is the current key\n.*is sound/,
    );
    assert.match(readFileSync(beside.logPath, "utf8"), /rotated the backup's key/);
    expectMatch("the old key", await verify(onlyOld)(), /its key was rotated to key \w+, which the key file lacks/);
    for (const file of files) writeFileSync(file, newKey);
    await cluster.etcdctl("put", "key", "last");
    await awaitText(verify(onlyNew), /up to revision 4\b[^]*is sound/);
    for (const program of [context.subject, [RELEASE.path]]) {
      const restored = await backup(program, onlyNew, "restore", "--to-revision=2", "--dry-run");
      expectMatch("a restore from before the rotation", restored, /It would be revision 2 /);
    }
    expectMatch("the last release, after the rotation", await backup([RELEASE.path], onlyNew, "verify"), /is sound/);
  },
};
