import { silentLogger } from "../../io/log.ts";
import { type Command, type Console, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { bashReply, readBashLine } from "./bash_line.ts";
import { candidatesFor } from "./candidates.ts";
import { namesFrom } from "./names.ts";

/** Prints the candidates, one a line, for the shell that the first argument names. */
export async function respond(root: Command, { arguments: args, console }: Invocation): Promise<void> {
  const [shell, dotted = ".", ...words] = args;
  const typed = dotted.slice(1);
  const line = shell === "bash" ? readBashLine(typed, words[0] ?? "") : undefined;
  const { before, current } = line ?? { before: words, current: typed };
  const found = await candidatesFor(root, before, current, namesFrom(silent(console)));
  if (found === "files") {
    console.out(":files\n");
  } else if (line !== undefined) {
    console.out(found.map(({ text }) => bashReply(text, line)).filter(Boolean).map((text) => `${text}\n`).join(""));
  } else {
    console.out(found.map(({ text, about }) => `${text}${about === undefined ? "" : `\t${about}`}\n`).join(""));
  }
}

/** Returns a console that neither prompts nor prints, since either would disturb the line that is being completed. */
function silent({ environment, program }: Console): Console {
  return {
    program,
    out: () => {},
    error: () => {},
    input: async function* () {},
    askSecret: () => Promise.reject(failed("a completion asks nothing")),
    isTerminal: false,
    isOutputTerminal: false,
    isInputTerminal: false,
    environment,
    log: () => Promise.resolve({ ...silentLogger, fatal: () => {} }),
    onInterrupt: () => () => {},
  };
}
