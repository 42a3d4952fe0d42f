/** The command line of a suite's main file. */
import { readFileSync } from "node:fs";
import { parseArgs, type ParseArgsOptionsConfig } from "node:util";

const EXIT_USAGE = 2;

/** `--help` prints the comment at the head of the main file. That, and an unknown option, end the process. */
export function readOptions<const Options extends ParseArgsOptionsConfig>(options: Options) {
  if (process.argv.includes("--help") || process.argv.includes("-h")) {
    const [comment] = readFileSync(process.argv[1], "utf8").split("*/");
    const names = Object.keys(options).map((name) => `--${name}`);
    console.log(`${comment.replace(/^[/ ]\*+ ?/gm, "").trim()}\n\nOptions: ${names.join(" ")}`);
    process.exit(0);
  }
  try {
    return parseArgs({ options }).values;
  } catch (error) {
    return refuse((error as Error).message);
  }
}

export function refuse(text: string): never {
  console.error(`${text}\n--help lists the options`);
  process.exit(EXIT_USAGE);
}
