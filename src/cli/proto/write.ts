import { existsSync, lstatSync, mkdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { PROTO_FILES } from "../../gen/proto_files.ts";
import { badArguments, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { type OutputFile, replaceAll } from "../output_files.ts";

export function writeProtoFiles({ flags, console, arguments: [directory] }: Invocation): void {
  if (directory === "") throw badArguments("the directory's name is empty; pass . for the working directory");
  const files = Object.entries(PROTO_FILES).map(([name, text]) => ({ path: join(directory, name), text, mode: 0o666 }));
  try {
    const { missing = [], different = [] } = Object.groupBy(files, stateOf);
    if (different.length > 0 && !flags.boolean("force")) {
      const paths = different.map(({ path }) => `\n  ${path}`).join("");
      throw new Error(`these files have other contents; pass --force to replace them, or another directory:${paths}`);
    }
    for (const { path } of missing) mkdirSync(resolve(dirname(path)), { recursive: true });
    replaceAll([...missing, ...different]);
    const count = missing.length + different.length;
    const rest = count < files.length ? `; ${files.length - count} already up to date` : "";
    console.out(`Wrote ${count} .proto ${count === 1 ? "file" : "files"} to ${directory}${rest}\n`);
  } catch (error) {
    throw failed(`cannot write to ${directory}: ${(error as Error).message}`);
  }
}

/** Compares the file on disk with `text`. Throws if the file could not be written even with --force. */
function stateOf({ path, text }: OutputFile): "missing" | "different" | "current" {
  for (let parent = dirname(path); parent !== dirname(parent); parent = dirname(parent)) {
    if (existsSync(parent) && !statSync(parent).isDirectory()) throw new Error(`${parent} is not a directory`);
  }
  const entry = lstatSync(path, { throwIfNoEntry: false });
  if (entry === undefined) return "missing";
  if (entry.isDirectory()) throw new Error(`${path} is a directory`);
  const isFile = existsSync(path) && statSync(path).isFile();
  return isFile && readFileSync(path, "utf8") === text ? "current" : "different";
}
