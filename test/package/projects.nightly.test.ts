/** Both tarballs in CommonJS projects, with the real TypeScript 5, NestJS, Jest, Vue, React and esbuild. */

import { $ } from "bun";
import { afterAll, describe, expect } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeClientPackage } from "../../src/build/release/npm.ts";
import { blocksOf } from "../docs/page.ts";
import { startServer } from "../http/support.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { librariesFromNpm, PROJECT_DIRECTORY } from "../runner/mod.ts";
import { testWith } from "../runner/test_with.ts";
import { type Template, TEMPLATES } from "./projects/tools.ts";

const TEST_MS_MAX = 600_000;

const directory = mkdtempSync(join(tmpdir(), "keelson-projects-"));
const server = await startServer();
afterAll(async () => {
  await server.stop();
  rmSync(directory, { recursive: true });
});

let clientPacked: Promise<void> | undefined;
let wholePacked: Promise<string> | undefined;

async function installClient(project: string): Promise<void> {
  await (clientPacked ??= makeClientPackage(directory, "0.1.0", new Date(0)));
  await $`npm install --offline --no-audit ${directory}/keelson-client-0.1.0.tgz`.cwd(project).quiet();
}

/** Packs a copy, because building in the checkout would disturb other tests. */
async function packWhole(): Promise<string> {
  const copy = join(directory, "checkout");
  for (const name of ["src", "proto", "docs", "LICENSE", "package.json", "tsconfig.json", "tsconfig.source.json"]) {
    cpSync(join(PROJECT_DIRECTORY, name), join(copy, name), { recursive: true });
  }
  symlinkSync(join(PROJECT_DIRECTORY, "node_modules"), join(copy, "node_modules"));
  return join(copy, (await $`npm pack --silent`.cwd(copy).text()).trim());
}

/**
 * Installs the whole package with the checkout's dependencies. The interop case `installed_package` lets npm install
 * them.
 */
async function installWhole(project: string): Promise<void> {
  const target = join(project, "node_modules/keelson");
  const tarball = await (wholePacked ??= packWhole());
  mkdirSync(target, { recursive: true });
  await $`tar xzf ${tarball} -C ${target} --strip-components 1 --exclude node_modules`;
  symlinkSync(join(PROJECT_DIRECTORY, "node_modules"), join(target, "node_modules"));
}

/** Its tools are in the folder above it. */
function createProject({ tools, compilerOptions }: Template, files: readonly string[]): string {
  const parent = mkdtempSync(join(directory, "project-"));
  const project = join(parent, "app");
  symlinkSync(join(librariesFromNpm(...tools), "node_modules"), join(parent, "node_modules"));
  for (const file of files) cpSync(join(import.meta.dirname, "projects/files", `${file}.txt`), join(project, file));
  writeFileSync(join(project, "package.json"), '{ "jest": { "preset": "ts-jest" } }');
  writeFileSync(join(project, "tsconfig.json"), JSON.stringify({ compilerOptions }));
  const examples = blocksOf(readFileSync(join(PROJECT_DIRECTORY, "docs/client.md"), "utf8"), "js");
  writeFileSync(join(project, "examples.json"), JSON.stringify(examples));
  return project;
}

async function run(project: string, tool: string, ...args: string[]): Promise<string> {
  const program = tool === "node" ? tool : join(project, "../node_modules/.bin", tool);
  const options = { directory: project, environment: { MEMBER_URL: server.url }, timeoutMs: TEST_MS_MAX };
  return (await executeOrThrow(program, args, options)).stdout;
}

async function runJest(project: string, environment: string, ...files: string[]): Promise<void> {
  const flags = ["--runInBand", "--testTimeout=60000", `--cacheDirectory=${directory}/jest`, `--env=${environment}`];
  await run(project, "jest", ...flags, "--runTestsByPath", ...files);
}

async function expectOneCopy(project: string): Promise<void> {
  await run(project, "esbuild", "mixed.mjs", "--bundle", "--platform=node", "--format=esm", "--outfile=bundled.mjs");
  for (const file of ["mixed.mjs", "bundled.mjs"]) expect(await run(project, "node", file)).toBe("true true true\n");
}

describe.each(Object.entries(TEMPLATES))("with the settings of %s", (_, template) => {
  const tools = [{ provide: () => void librariesFromNpm(...template.tools) }];
  const COMMON_FILES = ["service.ts", "mixed.mjs", "required.cjs"];

  testWith(tools, "the client works in a service, in Jest, and in Vue and React", async () => {
    const project = createProject(template, [...COMMON_FILES, "client.test.ts", "vue.test.ts", "pages.test.js"]);
    await installClient(project);
    await runJest(project, "jsdom", "client.test.ts", "vue.test.ts", "pages.test.js");
    await runJest(project, "node", "client.test.ts");
    await run(project, "tsc");
    expect(await run(project, "node", "dist/service.js")).toBe("1 etcdserverpb.KV\n");
    await expectOneCopy(project);
  }, TEST_MS_MAX);

  testWith(tools, "the whole package works in a service, and starts members in Jest", async () => {
    const project = createProject(template, [...COMMON_FILES, "testing.test.ts"]);
    await installWhole(project);
    for (const environment of ["jsdom", "node"]) await runJest(project, environment, "testing.test.ts");
    await run(project, "tsc");
    expect(await run(project, "node", "dist/service.js")).toBe("1 etcdserverpb.KV\n");
    await expectOneCopy(project);
  }, TEST_MS_MAX);
});
