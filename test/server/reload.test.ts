/** SIGHUP to a real process that is busy. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MemberProcesses } from "./cluster_processes.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-reload-"));
const processes = new MemberProcesses();
afterAll(async () => {
  await processes.close();
  rmSync(directory, { recursive: true });
});

test("a configuration that changes in the middle of requests costs none of them", async () => {
  const [member] = await processes.add("a");
  const path = join(directory, "server.yaml");
  const configure = (line: string) =>
    writeFileSync(
      path,
      `name: a
data-dir: ${member.dataDirectory}
listen-client-urls: ${member.clientUrl}
advertise-client-urls: ${member.clientUrl}
listen-peer-urls: ${member.peerUrl}
initial-advertise-peer-urls: ${member.peerUrl}
initial-cluster: a=${member.peerUrl}
${line}
`,
    );
  configure("");
  member.start("", "--config-file", path);
  await member.ready();

  const watch = await fetch(`${member.clientUrl}/v3/watch`, {
    method: "POST",
    body: JSON.stringify({ create_request: { key: btoa("key") } }),
  });
  let isBusy = true, putCount = 0;
  const writers = Array.from({ length: 4 }, async () => {
    for (; isBusy; putCount++) await member.put("key", "value");
  });
  const changes = [
    ["log-level: debug", "reloaded the configuration"],
    ["log-levle: info", "unrecognized keys in the configuration file"],
    ["log-level: loud", "cannot reload the configuration"],
    ["log-level: [", "cannot reload the configuration"],
  ] as const;
  for (const [line, answer] of changes) {
    configure(line);
    member.log = [];
    void member.signal("SIGHUP");
    await member.logged(answer);
  }
  isBusy = false;
  await Promise.all(writers);

  let eventCount = 0, text = "";
  for await (const chunk of watch.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    eventCount = text.split('"mod_revision"').length - 1;
    if (eventCount >= putCount) break;
  }
  expect(eventCount).toBe(putCount);
}, 120_000);
