/** `buf generate` on a copy of the definitions, to which an RPC is added. */

import { $ } from "bun";
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const directory = mkdtempSync(join(tmpdir(), "keelson-plugin-"));
afterAll(() => rmSync(directory, { recursive: true }));

const OUTPUT = "src/client/messages/gen";
const generated = (name: string): string => readFileSync(join(directory, OUTPUT, name), "utf8");

/** Resolves to the errors. */
async function generateWith(...rpcs: string[]): Promise<string> {
  cpSync("proto", join(directory, "proto"), { recursive: true });
  const file = join(directory, "proto/keelson/v1/inspect.proto");
  writeFileSync(file, readFileSync(file, "utf8").replace("service Inspect {", `$&\n${rpcs.join("\n")}`));
  const { stderr, exitCode } = await $`node_modules/.bin/buf generate ${directory}/proto -o ${directory}`.nothrow()
    .quiet();
  return exitCode === 0 ? "" : `failed: ${stderr}`;
}

const client = (fields: string): string => `option (keelson.options.v1.client) = {${fields}};`;
const gateway = (fields: string): string => `option (keelson.options.v1.gateway) = {${fields}};`;
const rpc = (name: string, options: string, stream = ""): string =>
  `rpc ${name}(WhoAmIRequest) returns (${stream} WhoAmIResponse) { ${options} }`;

test("the client's tables are what `npm run generate` writes", async () => {
  expect(await generateWith()).toBe("");
  for (const name of ["tables.ts", "methods.ts", "paths/mod.ts"]) {
    expect(readFileSync(join(OUTPUT, name), "utf8")).toBe(generated(name));
  }
});

test("a new RPC reaches the client through its definition alone", async () => {
  expect(await generateWith(rpc("Tail", client("repeatable: true, endless: true") + gateway(""), "stream"))).toBe("");
  expect(generated("methods.ts")).toContain('tail: repeatable("/keelson.v1.Inspect/Tail", tables.WhoAmIRequest,');
  expect(generated("paths/mod.ts")).toMatch(/ENDLESS_STREAMS.*Inspect\/Tail".* STREAMS.*\.\.\.ENDLESS_STREAMS/s);
});

test("every RPC with missing or wrong options is named", async () => {
  const once = client("repeatable: false");
  const errors = await generateWith(
    rpc("Bare", ""),
    rpc("Undecided", client("") + gateway("")),
    rpc("Stream", once + gateway(""), "stream"),
    rpc("Twin", once + gateway('routes: "/v3/kv/put"')),
    rpc("Outside", once + gateway('routes: "/v2/keys"')),
    rpc("Get", `${once} ${gateway("")} option idempotency_level = NO_SIDE_EFFECTS;`),
  );
  expect(errors).toContain("Inspect.Bare needs option (keelson.options.v1.client)");
  expect(errors).toContain("Inspect.Bare needs option (keelson.options.v1.gateway)");
  expect(errors).toContain("Inspect.Undecided needs option (keelson.options.v1.client)");
  expect(errors).toContain('Inspect.Stream needs "endless');
  expect(errors).toContain('Inspect.Twin has the duplicate route "/v3/kv/put"');
  expect(errors).toContain('Inspect.Outside has the route "/v2/keys"');
  expect(errors).toContain("Inspect.Get must not declare NO_SIDE_EFFECTS");
});
