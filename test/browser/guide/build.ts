/** Builds the programs of the guides from their code blocks, with the libraries and generators that the guides name. */

import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { blocksOf, sectionOf } from "../../docs/page.ts";
import { PYTHON_GENERATOR } from "../../interop/python.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { builtExecutable, PROJECT_DIRECTORY, type Requirement, runSetup } from "../../runner/mod.ts";
import { librariesFromNpm } from "../../runner/packages.ts";

const [BROWSERS, LANGUAGES] = ["browsers", "languages"]
  .map((name) => readFileSync(join(PROJECT_DIRECTORY, `docs/${name}.md`), "utf8"));
/** The result of the guide's `go get`, so that the versions are fixed, and a program that calls the guide's `logIn`. */
const GO_MODULE = join(import.meta.dirname, "go");
const BUILD_TIMEOUT_MS = 600_000;

const libraries = (): string =>
  librariesFromNpm(
    "@connectrpc/connect-query@2.3.1",
    ...["@bufbuild/protobuf@2.17.0", "@connectrpc/connect@2.1.2", "@connectrpc/connect-web@2.1.2"],
    ...["@tanstack/react-query@5.109.0", "react@19.3.1", "react-dom@19.3.1"],
    ...["@types/react@19.3.4", "@types/react-dom@19.3.0"],
  );

export const LIBRARIES: readonly Requirement[] = [
  PYTHON_GENERATOR,
  { provide: libraries },
  { provide: () => runSetup(["go", "mod", "download"], GO_MODULE) },
];

const [, routes, upstream] = blocksOf(BROWSERS, "nginx");
/** What the guide changes in nginx's configuration for its application. */
export const NGINX_CHANGES = { routes, upstream };
/** The arguments of the commands that create the guide's role and user. */
export const USER_COMMANDS: readonly string[] = blocksOf(BROWSERS, "sh")[0].match(
  /(?<=^keelson )(role|user) [^&\n]*$/gm,
)!;

export interface Variant {
  readonly name: string;
  readonly transport: string;
  readonly url: string;
}

/** Checks the application's types, and writes each variant to www/NAME. */
export async function buildPages(directory: string, variants: readonly Variant[]): Promise<void> {
  const project = join(directory, "react");
  mkdirSync(join(project, "node_modules/keelson"), { recursive: true });
  symlinkSync(join(libraries(), "node_modules"), join(directory, "node_modules"));
  await shell(PROJECT_DIRECTORY, `bun src/build/client.ts '${project}/node_modules/keelson'`);
  for (const { name, transport, url } of variants) {
    for (const code of ["ts", "tsx"].flatMap((language) => blocksOf(BROWSERS, language))) {
      const [, file] = /^\/\/ (\S+)\n/.exec(code)!;
      const variant = code.replaceAll("createConnectTransport", transport).replace("http://localhost:2379", url);
      writeFileSync(join(project, file), variant);
    }
    await shell(
      project,
      "tsc --noEmit --strict --noUnusedLocals --skipLibCheck --jsx react-jsx --module preserve main.tsx",
    );
    await shell(project, `bun build main.tsx --outdir ../www/${name}`);
    const html = '<meta charset="utf-8"><div id="root"></div><script type="module" src="main.js"></script>';
    writeFileSync(join(directory, "www", name, "index.html"), html);
  }
}

/** Returns the command of each language's program. */
export async function buildPrograms(directory: string, address: string): Promise<Record<string, string[]>> {
  const page = sectionOf(LANGUAGES, "Generated clients").replaceAll("db.example.com:2379", address);
  const python = join(directory, "python");
  const go = join(directory, "go");
  const [generatePython, generateGo] = blocksOf(page, "bash");

  await Bun.write(join(python, "main.py"), blocksOf(page, "python")[0]);
  await shell(python, generatePython);

  cpSync(GO_MODULE, go, { recursive: true });
  writeFileSync(join(go, "buf.gen.yaml"), blocksOf(page, "yaml")[0]);
  writeFileSync(join(go, "login.go"), blocksOf(page, "go")[0]);
  await shell(go, `${generateGo.replace(/^go get .*/gm, "")}go build -o main .`);
  return { grpcio: [PYTHON_GENERATOR.path, join(python, "main.py")], "connect-go": [join(go, "main")] };
}

async function shell(directory: string, script: string): Promise<void> {
  const tools = [
    dirname(builtExecutable()),
    dirname(PYTHON_GENERATOR.path),
    join(PROJECT_DIRECTORY, "node_modules/.bin"),
  ];
  const environment = { PATH: [...tools, process.env["PATH"]].join(":") };
  await executeOrThrow("bash", ["-ec", script], { directory, environment, timeoutMs: BUILD_TIMEOUT_MS });
}
