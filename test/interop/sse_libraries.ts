/** Libraries for Server-Sent Events, each following a watch. They print a line `event:NAME DATA` for every event. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { onPath, type Requirement } from "../runner/mod.ts";
import { librariesFromNpm } from "../runner/packages.ts";
import type { Context } from "./context.ts";
import { Program } from "./forms.ts";
import { javaProgram } from "./java.ts";
import { pythonWith } from "./python.ts";
import { goProgram, INTEROP_DIRECTORY, programPath } from "./tools.ts";

export interface Follower {
  readonly name: string;
  output(): string;
}

const SOURCES = join(INTEROP_DIRECTORY, "clients", "sse");
const SPRING = javaProgram("sse", "Follow.java");
const PYTHON = pythonWith("sse", "httpx==0.28.1", "httpx-sse==0.4.3", "requests==2.34.2", "sseclient-py==2.1.2");
const NPM_VERSIONS = {
  "event-source-polyfill": "1.0.31",
  "@microsoft/fetch-event-source": "2.0.1",
  "eventsource": "4.1.1",
};
type NpmLibrary = keyof typeof NPM_VERSIONS;

export const SSE_LIBRARIES: Requirement[] = [
  onPath("node"),
  PYTHON,
  goProgram("sse"),
  SPRING,
  { provide: () => Object.entries(NPM_VERSIONS).forEach((spec) => librariesFromNpm(spec.join("@"))) },
];

/** Starts all libraries with their defaults. Those for browsers run in a page each. */
export async function followWithAll(context: Context, url: string, openPage: () => Promise<Page>): Promise<Follower[]> {
  const listen = (constructor: string) =>
    `const source = new library.${constructor}("${url}");
    for (const name of ["reset", "message", "synced", "progress", "interrupted", "failed"]) {
      source.addEventListener(name, ({ data }) => print({ event: name, data }));
    }`;
  const inPage = async (name: NpmLibrary, code: string): Promise<Follower> => {
    const page = await openPage();
    let output = "";
    page.on("console", (message) => output += `${message.text()}\n`);
    await page.addScriptTag({ path: await bundle(context, name, code) });
    return { name, output: () => output };
  };
  return [
    await inPage("event-source-polyfill", listen("EventSourcePolyfill")),
    await inPage("@microsoft/fetch-event-source", `library.fetchEventSource("${url}", { onmessage: print });`),
    launch(context, "eventsource", ["node", await bundle(context, "eventsource", listen("EventSource"))]),
    ...["httpx-sse", "sseclient-py"].map((name) =>
      launch(context, name, [PYTHON.path, join(SOURCES, "follow.py"), name, url])
    ),
    ...followWithLimited(context, url),
  ];
}

/** Starts the libraries that limit the size of an event. */
export function followWithLimited(context: Context, url: string, eventSizeMax?: number): Follower[] {
  const args = eventSizeMax === undefined ? [url] : [url, String(eventSizeMax)];
  return [
    ...["r3labs/sse", "go-sse"].map((name) => launch(context, name, [programPath("sse"), name, ...args])),
    launch(context, "WebClient", [...SPRING.command, ...args]),
  ];
}

function launch(context: Context, name: string, command: string[]): Follower {
  const program = new Program(context, command, { LC_ALL: "C.UTF-8" });
  return { name, output: () => program.log() };
}

/** Returns the path of a script in which `code` can use `library` and `print`. */
async function bundle(context: Context, name: NpmLibrary, code: string): Promise<string> {
  const module = Bun.resolveSync(name, librariesFromNpm(`${name}@${NPM_VERSIONS[name]}`));
  const path = join(context.directory, `${name.replace(/\W/g, "")}.js`);
  const print = "const print = ({ event, data }) => console.log(`event:${event} ${data}`);";
  writeFileSync(path, `import * as library from ${JSON.stringify(module)};\n${print}\n${code}`);
  const { outputs: [script] } = await Bun.build({ entrypoints: [path], format: "iife" });
  writeFileSync(path, await script.text());
  return path;
}
