import { expect, test } from "bun:test";
import { builtExecutable } from "../../runner/executable.ts";

test("the settings that a package installs are a server's", async () => {
  const command = [builtExecutable(), "config", "--config-file", "deploy/keelson.yaml"];
  const config = Bun.spawn(command, { stdout: "pipe", stderr: "inherit" });
  const text = await new Response(config.stdout).text();
  expect(await config.exited).toBe(0);
  expect(text).toContain('\ndata-dir: "/var/lib/keelson"');
  expect(text).toContain('\nlisten-client-urls: "http://127.0.0.1:2379"');
});
