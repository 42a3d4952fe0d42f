import { executeOrThrow } from "../../processes/execute.ts";
import type { Case } from "../context.ts";
import { etcdCommand } from "../process.ts";
import { programPath } from "../tools.ts";

const TIMEOUT_MS = 20 * 60_000;
/** The share of the usual number of operations that this case runs. Each sequence of 250 first creates new users. */
const OPERATIONS_PART = 0.06;
/** These flags make password hashing and the disk fast on both servers. */
const FLAGS = "--bcrypt-cost 4 --unsafe-no-fsync";

export const access: Case = {
  name: "access",
  about:
    "several users at once whose rights change, access control on and off, restarts, answered as etcd answers them",
  async run(context) {
    const { subject, seed, operations, port } = context.settings;
    const { stdout } = await executeOrThrow(programPath("differential"), [
      ...["--access", "--reference", `${etcdCommand()} ${FLAGS}`],
      // Without --auth-keep-watches, Keelson deliberately cancels a watch when its permission is revoked.
      ...["--subject", `${subject} ${FLAGS} --auth-keep-watches`, "--dir", context.directory, "--port", String(port)],
      ...["--seed", String(seed), "--ops", String(Math.round(operations * OPERATIONS_PART)), "--restarts", "2"],
    ], { timeoutMs: TIMEOUT_MS });
    const outcome = stdout.split("\n").find((line) => line.startsWith("no difference"));
    return `seed ${seed}: ${outcome}`;
  },
};
