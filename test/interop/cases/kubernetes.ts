import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { gateway } from "../../processes/gateway.ts";
import type { InstalledProgram } from "../../runner/mod.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import { ApiServer, type IdentityFiles } from "../kubernetes/api_server.ts";
import { API_SERVER, API_SERVER_1_37 } from "../kubernetes/install.ts";
import { underLoad } from "../kubernetes/load.ts";
import { beginToRead, listLarge, tellStory } from "../kubernetes/story.ts";
import type { Server, ServerKind } from "../process.ts";
import { SMALL_CACHE_FLAGS, withColdReads } from "../small_cache.ts";

export const kubernetes: Case = {
  name: "kubernetes",
  about: "API servers of Kubernetes keep custom resources over mutual TLS, compact, and outlive a kill, as on etcd",
  needs: [API_SERVER],
  run: (context) => compare(context, API_SERVER, false),
};

export const kubernetesRangeStream: Case = {
  name: "kubernetes_range_stream",
  about: "the same with Kubernetes 1.37, which lists through RangeStream, and a value cache of a few objects",
  release: "builds the API server of Kubernetes",
  needs: [API_SERVER_1_37],
  run: (context) => compare(context, API_SERVER_1_37, true),
};

async function compare(context: Context, program: InstalledProgram, hasSmallCache: boolean): Promise<string> {
  const file = (name: string) => join(context.directory, name);
  const write = (name: string, { certificate, key }: Identity): IdentityFiles => {
    const files = { authority: file("ca.crt"), certificate: file(`${name}.crt`), key: file(`${name}.key`) };
    writeFileSync(files.certificate, certificate);
    writeFileSync(files.key, key);
    return files;
  };
  const authority = await Authority.create("authority");
  writeFileSync(file("ca.crt"), authority.certificate);
  const names = ["127.0.0.1"];
  const member = write("member", await authority.issue("member", { names }));
  const client = write("api-server", await authority.issue("api-server", { names }));
  const [etcd, subject] = await Promise.all([
    runOn(context, program, "etcd", member, client, false),
    runOn(context, program, "subject", member, client, hasSmallCache),
  ]);
  expectEqual("answers of Kubernetes", etcd.answers.join("\n"), subject.answers.join("\n"));
  return `${subject.answers.length} answers; ${subject.load}`;
}

async function runOn(
  context: Context,
  program: InstalledProgram,
  kind: ServerKind,
  member: IdentityFiles,
  client: IdentityFiles,
  hasSmallCache: boolean,
) {
  const [cleartext, secure] = [context.takePort(), context.takePort()];
  const urls = `http://127.0.0.1:${cleartext},https://127.0.0.1:${secure}`;
  const storage = await context.start(kind, [
    ...["--listen-client-urls", urls, "--advertise-client-urls", urls],
    ...["--cert-file", member.certificate, "--key-file", member.key],
    ...["--trusted-ca-file", member.authority, "--client-cert-auth"],
    ...hasSmallCache ? SMALL_CACHE_FLAGS : [],
  ], cleartext);
  const work = useStorage(context, program, storage, `https://127.0.0.1:${secure}`, client);
  return await (hasSmallCache ? withColdReads(storage.url, storage.dataDirectory, work) : work);
}

async function useStorage(
  context: Context,
  program: InstalledProgram,
  storage: Server,
  url: string,
  client: IdentityFiles,
) {
  const start = (compactionInterval: string, ...flags: string[]) => {
    const all = ["--etcd-compaction-interval", compactionInterval, ...flags];
    return ApiServer.start(context, url, client, all, program);
  };
  // One API server reads from its watch cache wherever it can. The other reads everything from the storage.
  const [cached, direct] = await Promise.all([start("0"), start("0", "--watch-cache=false")]);
  const answers = await Promise.all([tellStory(cached, "cached"), tellStory(direct, "direct")]);
  answers.push(await listLarge(cached, direct));
  const streamCount = await countRangeStreams(storage);
  if (program === API_SERVER_1_37 && streamCount === 0) throw new Error("no list went through RangeStream");
  const goOn = await beginToRead(direct, "direct");
  // Compactions begin only now.
  const load = storage.kind === "etcd"
    ? await compact(storage)
    : await underLoad(storage, [cached, await start("500ms", "--watch-cache=false")]);
  return { answers: [...answers.flat(), ...await goOn()], load: `${streamCount} RangeStreams, ${load}` };
}

/** Only etcd's responses are compared, so it needs no load. */
async function compact({ url }: Server): Promise<void> {
  const { header } = await gateway<{ header: { revision: string } }>(url, "kv/put", { key: btoa("newer") });
  await gateway(url, "kv/compaction", { revision: header.revision });
}

async function countRangeStreams({ url }: Server): Promise<number> {
  const page = await (await fetch(`${url}/metrics`)).text();
  return Number(/^grpc_server_handled_total\{grpc_code="OK",grpc_method="RangeStream".*\} (.*)$/m.exec(page)?.[1] ?? 0);
}
