/** `keelson dev`: a throwaway member with sample data, which pages on localhost may call. */

import { rmSync } from "node:fs";
import { connect } from "../../client/grpc/mod.ts";
import { privateListenUrl, typedClientCommand } from "../../io/system/mod.ts";
import { ExitCode, Interruption, type Invocation } from "../../terminal/command_line/mod.ts";
import { putDemoData } from "./demo_data.ts";
import { firstPort, ownMembers, startAll, temporaryDirectory } from "./members.ts";

export async function runDev({ flags, console }: Invocation): Promise<number> {
  const address = `127.0.0.1:${firstPort(flags, 0)}`;
  const directory = temporaryDirectory("keelson-dev-", console);
  const origins = ["localhost", ...flags.strings("cors")];
  const [member] = ownMembers(
    directory,
    [{ name: "dev", clientUrl: `http://${address}`, peerUrl: privateListenUrl(directory) }],
    ["--quota-auto-compaction", "--http-keys", "--cors", origins.join(",")],
  );
  const interrupted = new Interruption(console).happened;
  try {
    if (!await startAll([member], interrupted)) return ExitCode.SUCCESS;
    if (!flags.boolean("empty")) {
      using client = connect(address);
      await putDemoData(client);
    }
    console.out(helloText(address, flags.boolean("empty")));
    const interruptionCode = await Promise.race([interrupted, member.exited]);
    if (interruptionCode !== undefined) return ExitCode.SUCCESS;
    console.error(`Error: the member has exited\n${member.exitReason}\n`);
    return ExitCode.ERROR;
  } finally {
    await member.stop("SIGTERM");
    rmSync(directory, { recursive: true, force: true });
  }
}

function helloText(address: string, isEmpty: boolean): string {
  const command = (name: string): string => typedClientCommand(name, { endpoints: address });
  return [
    `Serving at http://${address}. Pages on localhost may call it. Ctrl-C deletes all data.`,
    `Console: http://${address}/console/`,
    "",
    "In another terminal:",
    "",
    ...isEmpty ? [] : [`  ${command("get")} app/ --prefix`],
    `  ${command("watch")} greeting`,
    `  ${command("put")} greeting hello`,
    `  curl http://${address}/kv/greeting`,
    "",
  ].map((line) => `${line}\n`).join("");
}
