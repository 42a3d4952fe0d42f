/** SIGHUP to a real process that is busy. */
import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "../interop/cluster/cluster.ts";
import { TemporaryHost } from "../interop/cluster/host.ts";
import { builtExecutable } from "../runner/mod.ts";

const host = await TemporaryHost.create([builtExecutable()]);
afterAll(() => host.close());

test("a configuration that changes in the middle of requests costs none of them", async () => {
  const member = new Cluster(host).place({ name: "a" });
  const path = join(host.directory, "server.yaml");
  const configure = (line: string) =>
    writeFileSync(
      path,
      `name: a
data-dir: ${member.dataDirectory}
listen-client-urls: ${member.url}
advertise-client-urls: ${member.url}
listen-peer-urls: ${member.peerUrl}
initial-advertise-peer-urls: ${member.peerUrl}
initial-cluster: a=${member.peerUrl}
${line}
`,
    );
  configure("");
  member.spawn("--initial-cluster", "", "--config-file", path);
  await member.ready();

  const watch = await fetch(`${member.url}/v3/watch`, {
    method: "POST",
    body: JSON.stringify({ create_request: { key: btoa("key") } }),
  });
  let isBusy = true;
  let putCount = 0;
  const writers = Array.from({ length: 4 }, async () => {
    for (; isBusy; putCount++) await member.put("key", "value");
  });
  const changes = [
    ["log-level: debug", "reloaded the configuration"],
    ["log-levle: info", "unrecognized keys in the configuration file"],
    ["log-level: loud", "cannot reload the configuration"],
    ["log-level: [", "cannot reload the configuration"],
  ] as const;
  for (const [line, message] of changes) {
    configure(line);
    const seenCount = member.entries().length;
    member.signal("SIGHUP");
    await member.reaches(() => member.entries().slice(seenCount).some(({ msg }) => msg.includes(message)), message);
  }
  isBusy = false;
  await Promise.all(writers);

  let eventCount = 0;
  let text = "";
  for await (const chunk of watch.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    eventCount = text.split('"mod_revision"').length - 1;
    if (eventCount >= putCount) break;
  }
  expect(eventCount).toBe(putCount);
}, 120_000);

test("a member that waits for its quorum reloads too", async () => {
  const [member] = new Cluster(host, ["subject", "subject"]).members;
  member.spawn();
  await member.logs("became pre-candidate");
  member.signal("SIGHUP");
  await member.logs("reloaded the configuration");
}, 60_000);
