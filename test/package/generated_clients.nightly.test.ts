/** The manual's generated clients, from the installed client package and `keelson proto`, against the executable. */

import { $ } from "bun";
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { serviceDescriptors } from "../../src/api/mod.ts";
import { makeClientPackage } from "../../src/build/release/npm.ts";
import { blocksOf } from "../docs/page.ts";
import { freePorts } from "../harness/free_ports.ts";
import { PYTHON_GENERATOR as PYTHON } from "../interop/python.ts";
import { Process } from "../processes/process.ts";
import { builtExecutable } from "../runner/executable.ts";
import { testWith } from "../runner/test_with.ts";

const root = join(import.meta.dirname, "../..");
const keelson = builtExecutable();
const directory = mkdtempSync(join(tmpdir(), "keelson-generated-"));
const shell = new $.Shell().cwd(directory);

await makeClientPackage(directory, "0.1.0", new Date(0));
writeFileSync(join(directory, "package.json"), '{ "type": "module" }');
// The empty cache shows that the optional peer needs no registry.
await shell`npm install --offline --cache empty --no-audit ./keelson-client-0.1.0.tgz`.quiet();
for (const name of ["@bufbuild/protobuf", "@connectrpc", "@types/node"]) {
  mkdirSync(dirname(join(directory, "node_modules", name)), { recursive: true });
  symlinkSync(join(root, "node_modules", name), join(directory, "node_modules", name));
}

const [port, peerPort] = await freePorts(2);
const url = `http://localhost:${port}`;
const [readme, languages] = ["README.md", "docs/languages.md"]
  .map((page) => readFileSync(join(root, page), "utf8").replaceAll("2379", String(port)));
const flags = [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`];
const member = Bun.spawn([keelson, ...flags, `--listen-peer-urls=http://localhost:${peerPort}`], {
  cwd: directory,
  stderr: "ignore",
});
afterAll(async () => {
  member.kill();
  await member.exited;
  rmSync(directory, { recursive: true });
});
const greet = (text: string) =>
  shell`${keelson} put greeting ${text} --endpoints ${url} --dial-timeout 2m --command-timeout 2m`.quiet();
await greet("hello");

/** Writes program.js. */
async function compile(program: string): Promise<void> {
  writeFileSync(join(directory, "program.ts"), program);
  await shell`${root}/node_modules/.bin/tsc --strict --module nodenext --target es2022 --types node program.ts`;
}

const TRANSPORTS = [
  ["connect-web", "createConnectTransport"],
  ["connect-web", "createGrpcWebTransport"],
  ["connect-node", "createGrpcTransport"],
];

test.each(TRANSPORTS)("the program follows a key with %s's %s", async (library, transport) => {
  const [example] = blocksOf(languages, "ts");
  await compile(example.replace("connect-web", library).replaceAll("createConnectTransport", transport));
  const program = new Process(join(directory, "program.log")).launch(["node", "program.js"], { directory });
  try {
    await program.logs("hello\n");
    await greet("goodbye");
    await program.logs("goodbye\n");
    expect(program.logLines()).toEqual(["hello", "goodbye"]);
  } finally {
    await program.stop();
    await greet("hello");
  }
});

test("every service is exported, with types, schemas and enums", async () => {
  await compile(`import { create } from "@bufbuild/protobuf";
    import { createClient } from "@connectrpc/connect";
    import { createGrpcTransport } from "@connectrpc/connect-node";
    import * as api from "keelson/descriptors";
    const transport = createGrpcTransport({ baseUrl: "${url}" });
    // @ts-expect-error A key is bytes.
    () => createClient(api.KV, transport).put({ key: "a" });
    const request: api.LeaseGrantRequest = create(api.LeaseGrantRequestSchema, { TTL: 60n });
    const { ID } = await createClient(api.Lease, transport).leaseGrant(request);
    const { TTL } = await createClient(api.KeelsonLease, transport).keepAlive({ ID });
    const names = Object.values<object>(api).flatMap((each) => "methods" in each && "typeName" in each ? [each.typeName] : []);
    console.log(TTL, api.Event_EventType.DELETE, names.sort().join());`);
  const output = await shell`node program.js`.text();
  expect(output).toBe(`60n 1 ${serviceDescriptors.map(({ typeName }) => typeName).sort().join()}\n`);
});

test("Buf compiles and lints the .proto files", async () => {
  await shell`${keelson} proto linted/proto && cp ${root}/buf.yaml linted`.quiet();
  expect(await shell`${root}/node_modules/.bin/buf lint linted`.text()).toBe("");
});

testWith([PYTHON], "the Python client is generated and runs", async () => {
  const commands = blocksOf(readme, "bash").filter((block) => block.includes("keelson proto")).join("").replace(
    "dist/",
    "",
  );
  const PATH = [dirname(keelson), dirname(PYTHON.path), process.env["PATH"]].join(":");
  await shell`bash -ec ${commands}`.env({ ...process.env, PATH }).quiet();
  const program = `${blocksOf(readme, "python")[0]}
from keelson.v1 import inspect_pb2, inspect_pb2_grpc
print(inspect_pb2_grpc.InspectStub(grpc.insecure_channel("localhost:${port}")).WhoAmI(inspect_pb2.WhoAmIRequest()).is_admin)`;
  expect(await shell`${PYTHON.path} -c ${program}`.text()).toBe("hello\nTrue\n");
});
