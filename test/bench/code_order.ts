/**
 * `npm run generate:order` writes src/build/code.order: the order in which a member first runs its functions. The
 * compiler puts them next to each other, which saves memory and cache misses. An outdated file only loses that gain.
 *
 * The recorded member starts, and serves the common calls of each protocol as the leader and as a follower. It believes
 * that it has eight cores, so that its front threads serve TLS. Needs Go and a C compiler.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readInstalledCrc32cLibrary } from "../../src/build/crc32c_library.ts";
import { buildExecutable, CODE_ORDER } from "../../src/build/executable.ts";
import { clientTlsFlags } from "../interop/cluster/certificates.ts";
import { Cluster } from "../interop/cluster/cluster.ts";
import { TemporaryHost } from "../interop/cluster/host.ts";
import { programPath } from "../interop/tools.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { seeingCores } from "./emulated_cores.ts";
import { callLightly, watchLightly } from "./light_client.ts";
import { benchmark } from "./measure.ts";

const RECORDER = join(import.meta.dirname, "../../.cache/recorder/keelson");
const ORIGIN = "https://app.example";
/** This many puts cause a checkpoint. */
const CALL_COUNT = 20_000;

mkdirSync(join(RECORDER, ".."), { recursive: true });
await buildExecutable(readFileSync(process.execPath), RECORDER, {
  compilation: "aot",
  crc32cLibrary: await readInstalledCrc32cLibrary(),
  flags: ["--aot-record-order"],
});

const host = await TemporaryHost.create([RECORDER]);
const recording = join(host.directory, "code.order");
try {
  const wrapper = [...seeingCores(8, host.directory), `BUN_AOT_ORDER_OUT=${recording}`];
  const cluster = await Cluster.start(host, [{ wrapper }, {}, {}], {
    tls: "mutual",
    flags: ["--http-keys", "--cors", ORIGIN],
  });
  const [recorded, other] = cluster.members;
  const target = { port: recorded.port, isTls: false };
  for (const leader of [recorded, other]) {
    if (await cluster.leader() !== leader) await cluster.moveLeader(leader);
    const overTls = [...clientTlsFlags(cluster.directory), "--clients=20", "--total=2000"];
    for (const load of [["put"], ["range", "key"], ["txn-put", "--val-size=4000"], ["lease-keepalive"]]) {
      await benchmark({ endpoint: recorded.secureUrl }, [...overTls, ...load]);
    }
    for (const method of ["Put", "Range", "Txn"] as const) await callLightly(target, method, CALL_COUNT);
  }
  await (await watchLightly(target, 16))(100);
  for (const protocol of ["connect", "grpc-web", "connect-json", "gateway", "kv"]) {
    for (const [call, http] of [["get", "1"], ["get", "2"], ["put", "1"], ["list", "1"]]) {
      const load = ["-protocol", protocol, "-call", call, "-http", http, "-warm-up", "10ms", "-duration", "50ms"];
      await executeOrThrow(programPath("protocols"), ["-url", recorded.url, "-origin", ORIGIN, ...load]);
    }
  }
  await recorded.stop("SIGTERM");
  writeFileSync(CODE_ORDER, readFileSync(recording));
} finally {
  await host.close();
}
process.exit();
