/** The data directory is on a healthy disk here, so nothing but a log could delay a call. */
import { until } from "../../harness/until.ts";
import { onPath, ROOT_USER } from "../../runner/mod.ts";
import { type Case, check } from "../context.ts";
import { SmallDisk } from "../small_disk.ts";

const DISK_SIZE = 32 << 20;
const ROTATION_SIZE = 1 << 20;
/** Each put is logged. This many stay below the limit on repeated warnings. */
const PUT_COUNT = 20;

export const stalledLog: Case = {
  name: "stalled_log",
  about: "the file system of all logs is frozen: calls succeed, and the logs are complete after a stop",
  needs: [ROOT_USER, onPath("mkfs.ext4"), onPath("fsfreeze")],
  async run(context) {
    const disk = await SmallDisk.mount(context, "disk", DISK_SIZE, "mkfs.ext4");
    const { path } = disk;
    const server = context.server({
      wrapper: [...disk.wrapper, "sh", "-c", 'exec "$@" 2>> "$0"', `${path}/stderr`],
      flags: [
        ...["--log-outputs", `${path}/server.log,stderr,stdout`, "--warning-unary-request-duration=1ns"],
        ...["--enable-log-rotation", '--log-rotation-config-json={"maxsize":1}', "--audit-log", `${path}/audit`],
      ],
    });
    await server.start();
    // The file is filled and reopened, so that a rotation is due during the stall.
    await disk.run(["sh", "-c", `yes "" | head -c ${ROTATION_SIZE} >> "$0"`, `${path}/server.log`]);
    let longestMs = 0;
    await disk.frozen(async () => {
      server.signal("SIGHUP");
      for (let i = 0; i < PUT_COUNT; i++) {
        const beganMs = performance.now();
        await server.put(`key-${i}`, "value");
        longestMs = Math.max(longestMs, performance.now() - beganMs);
      }
      await until(() => server.log().split("KV/Put").length > PUT_COUNT, "each put in the log on the healthy disk");
    });
    await server.stop();

    const linesOf = async (files: string) => await disk.run(["sh", "-c", `cat "$0"/${files} | grep .`, path]);
    for (const files of ["stderr", "server-*.log $0/server.log"]) {
      check(await linesOf(files) === server.log().trim(), `${files} differs from standard output`);
    }
    return `the longest put took ${longestMs.toFixed(0)} ms`;
  },
};
