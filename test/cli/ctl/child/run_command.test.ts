import { expect, test } from "bun:test";
import { batchLine } from "../../../../src/cli/ctl/child/batch_file.ts";
import { runCommand } from "../../../../src/cli/ctl/child/run_command.ts";

test.each([
  ["an empty name", "", "value"],
  ["a value with a zero byte", process.execPath, "a\0b"],
  ["a value that is too large", process.execPath, "v".repeat(3_000_000)],
])("a command that cannot start because of %s is an ordinary failure", async (_, program, value) => {
  const problem = await runCommand([program, "--version"], { ETCD_WATCH_VALUE: value });
  expect(problem).toEqual({ message: expect.stringMatching(/^exec: "/), exitCode: 1 });
});

test.if(process.platform === "linux")("a command that a real-time signal kills has failed", async () => {
  expect(await runCommand(["/bin/sh", "-c", "kill -34 $$"], {})).toEqual({
    message: "signal: 34",
    exitCode: 1,
    isSignal: true,
  });
});

test("no argument of a batch file can end its quotes or its line", () => {
  expect(batchLine(["C:\\job.cmd", "", "a&b", '"&b', "a b\\"])).toBe('C:\\job.cmd "" "a&b" """&b" "a b\\\\"');
  expect(() => batchLine(["job.cmd", "a\nb"])).toThrow("line break");
});
