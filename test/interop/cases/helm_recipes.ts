/** The recipes of docs/kubernetes.md for backups and applications, with the manual's own values and commands. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { CREDENTIALS, S3Server } from "../../io/stores/s3_server.ts";
import { ACCOUNT, AZURITE, startAzurite } from "../azurite.ts";
import type { Case } from "../context.ts";
import { startClient } from "../helm/client.ts";
import { claimPath } from "../helm/kubelet.ts";
import { blocksOf } from "../helm/manual.ts";
import { CORE, NAME, TIER_REASON } from "../helm/release.ts";
import { POD_NEEDS, Worker } from "../helm/worker.ts";

/** A backup cannot restore the present, so a case asks for a time that is this long ago. */
const BACKUP_LAG_MS = 5000;

export const helmBackup: Case = {
  name: "helm_backup",
  about: "the chart's backup is verified by its CronJob, completes a stale survivor, and restores an empty cluster",
  timeoutMs: 1_800_000,
  release: TIER_REASON,
  needs: [...POD_NEEDS, AZURITE],
  async run(context) {
    const worker = await Worker.start(context);
    const { release, network } = worker.node;
    const { port, key } = await startAzurite(context, "backups");
    worker.forward(port);
    const connection =
      `AccountName=${ACCOUNT};AccountKey=${key};BlobEndpoint=http://${network.gateway}:${port}/${ACCOUNT}`;
    const secrets = {
      "store": { AZURE_STORAGE_CONNECTION_STRING: connection },
      "backup-key": { key: randomBytes(32).toString("hex") },
    };
    for (const [name, stringData] of Object.entries(secrets)) {
      await release.send("POST", `${CORE}/secrets`, { metadata: { name }, stringData });
    }
    const url = "azblob://backups/prod";
    const flags = [`--from=${url}`, "--backup-key-file=/etc/keelson/backup/key"];
    const backup = { ...parse(blocksOf("Backup", "yaml")[0]).backup, url, restoreIfEmpty: true };
    const expectKeys = async (): Promise<void> => {
      await worker.settle(3);
      for (const pod of worker.members) {
        strictEqual((await pod.keelson("get", "key/", "--prefix", "--print-value-only")).output, "early\nlate\n");
      }
    };
    const backupHas = (revision: number) =>
      worker.runUntil(`the backup has revision ${revision}`, async () => {
        const { output } = await worker.members[0].keelson("backup", "restore", "--dry-run", ...flags);
        return Number(/revision (\d+)/.exec(output)?.[1]) >= revision;
      });

    await release.apply({});
    await worker.settle(3);
    strictEqual((await worker.members[0].keelson("put", "key/1", "early")).code, 0);
    await release.apply({ backup, extraArgs: ["--backup-interval=1s"] });
    await worker.settle(3);
    await backupHas(2);
    match(await release.shell(blocksOf("Backup", "bash")[0]), /The backup is sound/);
    match((await worker.members[0].keelson("backup", "verify", ...flags)).output, /The backup is sound/);

    // The survivor misses the last write, so only the backup has it.
    worker.isUnschedulable = ({ metadata }) => metadata.name.startsWith(`${NAME}-`) && /-\d$/.test(metadata.name);
    await worker.crash(1);
    await worker.runUntil(
      "a write succeeds",
      async () => (await worker.members[0].keelson("put", "key/2", "late")).code === 0,
    );
    await backupHas(3);
    for (const ordinal of [0, 2]) await worker.loseVolume(ordinal);
    const [recover, start] = blocksOf("Lost volumes", "bash");
    match(await release.shell(recover + start), /with \d+ entries from the archive/);
    worker.isUnschedulable = () => false;
    await expectKeys();

    await backupHas(1_000_000);
    worker.isUnschedulable = () => true;
    for (const ordinal of [0, 1, 2]) await worker.loseVolume(ordinal);
    worker.isUnschedulable = () => false;
    await expectKeys();
  },
};

export const helmRestore: Case = {
  name: "helm_restore",
  about: "after a mistaken delete, the documented steps restore a time onto intact volumes, and keep the old data",
  timeoutMs: 1_800_000,
  release: TIER_REASON,
  needs: POD_NEEDS,
  async run(context) {
    const worker = await Worker.start(context);
    const { release, network } = worker.node;
    using store = await S3Server.start();
    const { port } = new URL(store.url);
    worker.forward(Number(port));
    const stringData = { ...CREDENTIALS, AWS_ENDPOINT_URL: `http://${network.gateway}:${port}` };
    await release.send("POST", `${CORE}/secrets`, { metadata: { name: "store" }, stringData });
    const backup = { url: "s3://bucket/prod", credentialsSecret: "store", restoreIfEmpty: true };
    const from = `--from=${backup.url}`;
    /** Returns a time at which the backup has this revision. */
    const timeOf = async (revision: number): Promise<string> => {
      let time = "";
      await worker.runUntil(`the backup has a time for revision ${revision}`, async () => {
        time = new Date(Date.now() - BACKUP_LAG_MS).toISOString();
        const plan = await worker.members[0].keelson("backup", "restore", "--dry-run", `--to-time=${time}`, from);
        return plan.code === 0 && Number(/revision (\d+)/.exec(plan.output)?.[1]) === revision;
      });
      return time;
    };
    const restore = async (time: string, directory: string, expected: string): Promise<void> => {
      const script = blocksOf("Restore an earlier state", "bash").join("");
      await release.shell(script.replace("2026-12-25T14:30:00Z", time).replace("restored-1", directory));
      await worker.settle(3);
      for (const pod of worker.members) {
        strictEqual((await pod.keelson("get", "key/", "--prefix", "--print-value-only")).output, expected);
      }
    };

    await release.apply({ backup, extraArgs: ["--backup-interval=1s"] });
    await worker.settle(3);
    strictEqual((await worker.members[0].keelson("put", "key/1", "early")).code, 0);
    const before = await timeOf(2);
    strictEqual((await worker.members[0].keelson("del", "key/1")).code, 0);
    strictEqual((await worker.members[0].keelson("put", "key/2", "after the mistake")).code, 0);
    const after = await timeOf(4);

    await restore(before, "restored-1", "early\n");
    for (const ordinal of [0, 1, 2]) {
      const wal = join(claimPath(context, `${NAME}-${ordinal}`), "keelson/member/wal");
      const hasLastWrite = (name: string) => readFileSync(join(wal, name)).includes("after the mistake");
      ok(readdirSync(wal).some(hasLastWrite), `volume ${ordinal} has lost its old data`);
    }
    await restore(after, "restored-2", "after the mistake\n");
  },
};

export const helmApplications: Case = {
  name: "helm_applications",
  about: "with the manual's values, clients that authenticate as APISIX and Milvus do can read and write",
  timeoutMs: 1_800_000,
  release: TIER_REASON,
  needs: POD_NEEDS,
  async run(context) {
    const worker = await Worker.start(context);
    const { release } = worker.node;
    const [apisix, { externalEtcd }] = blocksOf("APISIX", "yaml").map((text) => parse(text));
    await release.shell(blocksOf("APISIX", "bash")[0].split("\n")[0]);
    await release.apply(apisix);
    await worker.settle(3);
    const secret = await release.get<{ data: Record<string, string> }>(
      `${CORE}/secrets/${externalEtcd.existingSecret}`,
    );
    const password = atob(secret!.data[externalEtcd.secretPasswordKey]);
    const tls = {
      ca: (await worker.members[0].keelson("cert", "ca")).output,
      serverName: new URL(externalEtcd.host[0]).hostname,
    };
    /** APISIX uses the JSON gateway. Its Service sends each connection to any member. */
    const call = (ordinal: number, path: string, body: object, authorization = "") => {
      const url = `https://${worker.members[ordinal].pod.address}:2379/v3/${path}`;
      return fetch(url, { method: "POST", body: JSON.stringify(body), headers: { authorization }, tls });
    };
    const { token } = await (await call(0, "auth/authenticate", { name: externalEtcd.user, password })).json();
    const route = { key: btoa("/apisix/routes/1"), value: btoa("route") };
    strictEqual((await call(1, "kv/put", route, token)).status, 200);
    const all = await call(2, "kv/range", { key: btoa("/apisix"), range_end: btoa("/apisiy") }, token);
    strictEqual((await all.json()).kvs[0].value, route.value);
    ok(!(await call(2, "kv/range", { key: route.key })).ok, "a client without a password reads the routes");

    const [milvus] = blocksOf("Milvus", "yaml").map((text) => parse(text));
    await release.apply({ ...milvus, persistence: {} });
    await worker.settle(3);
    // These values drop APISIX's grants, so they apply only after the delay for revocations.
    await worker.runUntil(
      "milvus has its role",
      async () => /Roles: milvus/.test((await worker.members[0].keelson("user", "get", "milvus")).output),
    );
    const issue = blocksOf("Connect an application", "bash")[0].replaceAll("billing", "milvus");
    const create = blocksOf("Install the chart", "bash")[1];
    await release.shell(`keelson() { ${context.settings.subject} "$@"; }; cd ${context.directory}\n${issue}${create}`);
    const issued = await release.get<{ data: object }>(`${CORE}/secrets/milvus-etcd`);
    deepStrictEqual(Object.keys(issued!.data), ["ca.crt", "milvus.crt", "milvus.key"]);
    const client = await startClient(worker.node, "milvus");
    for (const key of ["by-dev/meta/a", "woodpecker/b"]) {
      const { code, errors } = await client(["put", key, "x", "--cert=/tls/milvus.crt", "--key=/tls/milvus.key"]);
      strictEqual(code, 0, errors);
    }
    const { output } = await worker.members[0].keelson("endpoint", "status", "-w", "json");
    strictEqual(JSON.parse(output)[0].Status.dbSizeQuota, 4 * 2 ** 30);
  },
};
