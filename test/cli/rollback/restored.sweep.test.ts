/** A rollback tells a backup of its cluster's ancestor from that of another cluster with the same ID. */
import { expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { builtExecutable } from "../../runner/mod.ts";
import { runTool } from "../tool.ts";

const KEELSON = builtExecutable();

test("a restored cluster is rolled back from its source's backup, and a twin only with --force", async () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-restored-"));
  const [peer, client] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const backup = `file://${join(directory, "backup")}`;
  const founding = `--initial-cluster default=${peer} --initial-advertise-peer-urls ${peer}`;
  const run = (line: string) =>
    runTool(line.split(" "), { program: "keelson", environment: { ETCDCTL_ENDPOINTS: client, TMPDIR: directory } });
  const succeeds = async (line: string) => (await run(line)).code === 0;
  async function withMember(name: string, flags: string, action: () => Promise<void>): Promise<void> {
    const urls = `--listen-peer-urls ${peer} --listen-client-urls ${client} --advertise-client-urls ${client}`;
    const words = `--data-dir ${join(directory, name)} ${founding} ${urls} ${flags}`.trim().split(" ");
    const member = Bun.spawn([KEELSON, ...words], { stderr: "ignore" });
    try {
      await until(() => succeeds("get any"), "the member serves");
      await action();
    } finally {
      member.kill();
      await member.exited;
    }
  }
  const backingUp = `--backup-to ${backup} --backup-interval 1s`;
  const listed = async (text: RegExp) => text.test((await run(`backup list --from ${backup}`)).out);
  mkdirSync(join(directory, "backup"));
  try {
    await withMember("source", backingUp, async () => {
      await run("put /a/key restored");
      await until(() => listed(/ to 2 /), "the first write is backed up");
      await run("put /a/key left-out");
      await until(() => listed(/ to 3 /), "the second write is backed up");
    });
    const [, timeline] = /timeline (\S+)/.exec((await run(`backup list --from ${backup}`)).out)!;
    const rollback = `rollback --prefix /a/ --from ${backup} --timeline ${timeline} --to-revision 3 --yes`;
    const restore = `backup restore --from ${backup} --to-revision 2 --data-dir ${join(directory, "restored")}`;
    expect(await run(`${restore} ${founding}`)).toMatchObject({ code: 0 });
    await withMember("restored", backingUp, async () => {
      await until(() => listed(/timeline [^]*timeline /), "the restored cluster continues the backup");
      expect(await run(rollback)).toMatchObject({ code: 0, out: expect.stringContaining("1 updated") });
    });
    const copy = join(directory, "copy");
    cpSync(join(directory, "source", "member"), join(copy, "member"), { recursive: true });
    const fromCopy = `rollback --prefix /a/ --from ${join(copy, "member/snap/db")} --yes`;
    await withMember("source", "", async () => {
      // The revision is compacted, so only the marks in the copied directory confirm it.
      for (const line of ["put /a/key wrong", "compaction 4"]) await run(line);
      expect(await run(fromCopy)).toMatchObject({ code: 0, out: expect.stringContaining("1 updated") });
    });
    // The copy is now a clone of the source, which has continued beyond it.
    const cloned = `file://${join(directory, "cloned")}`;
    mkdirSync(join(directory, "cloned"));
    await withMember("copy", `--backup-to ${cloned} --backup-interval 1s`, async () => {
      await until(async () => / to 3 /.test((await run(`backup list --from ${cloned}`)).out), "the clone has a base");
      for (const line of ["put /a/key clone", "put /a/key wrong", "compaction 5"]) await run(line);
      await until(async () => / to 5 /.test((await run(`backup list --from ${cloned}`)).out), "the clone is backed up");
      await until(async () => /restorable/.test((await run("status")).out), "the member reports its backup");
      expect(await run(rollback)).toMatchObject({ code: 1, error: expect.stringMatching(/clone's[^]*--force/) });
      const own = await run(`rollback --prefix /a/ --from ${cloned} --to-revision 4 --yes`);
      expect(own).toMatchObject({ code: 0, out: expect.stringContaining("1 updated") });
    });
    await withMember("twin", "", async () => {
      // Nothing but the marks can tell this cluster from the source.
      for (const line of ["put b 1", "put b 2", "put /a/key own", "compaction 4"]) await run(line);
      expect(await run(rollback)).toMatchObject({ code: 1, error: expect.stringMatching(/same ID[^]*--force/) });
      expect(await run(fromCopy)).toMatchObject({ code: 1, error: expect.stringMatching(/same ID[^]*--force/) });
      expect((await run(`${rollback} --force`)).out).toContain("1 updated");
    });
  } finally {
    rmSync(directory, { recursive: true });
  }
}, 120_000);
