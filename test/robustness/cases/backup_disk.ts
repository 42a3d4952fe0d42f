/** With the object store unreachable, the WAL that is held for the backup must not fill the member's disk. */
import { join } from "node:path";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { bytes, Client } from "../../processes/client.ts";
import type { Case } from "../context.ts";
import { requireNamespaces, SmallDisk } from "../small_disk.ts";

/** Ample for the member, and less than all the WAL that is written. */
const DISK_SIZE = 500 << 20;
const VALUE_SIZE = 1 << 20;
const PUT_COUNT = 700;
/** The member purges, and the archiver checks the free space, at intervals. */
const PAUSE_MS = 25;

export const backupDisk: Case = {
  name: "backup_disk",
  about: "a member whose backup cannot be stored keeps serving on a small disk",
  nightly: "writes 700 MB",
  async run(context) {
    requireNamespaces();
    const disk = await SmallDisk.mount(context, "small", DISK_SIZE);
    const server = context.server({
      wrapper: disk.wrapper,
      dataDirectory: `${disk.path}/data`,
      flags: ["--backup-to", `file://${join(context.directory, "missing")}`, "--max-wals=2", "--snapshot-count=10"],
    });
    await server.start();
    const client = await Client.open(server.port);
    for (let i = 1; i <= PUT_COUNT; i++) {
      const { header } = await client.call(KV.method.put, { key: bytes("a"), value: new Uint8Array(VALUE_SIZE) });
      if (i % 10 === 0) await client.call(KV.method.compact, { revision: header!.revision });
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
    client.close();
    await server.stop("SIGTERM");
    return `${PUT_COUNT} MiB written on a disk of ${DISK_SIZE >> 20} MiB`;
  },
};
