import { expect, test } from "bun:test";
import type { Command } from "../../src/terminal/command_line/mod.ts";
import { findTool } from "../../src/cli/tools.ts";
import { runTool } from "./tool.ts";

const PROGRAMS = ["etcdctl", "etcdutl", "keelson"] as const;

/** The names that lead to every command, the program's own among them. */
function paths(command: Command): string[][] {
  const below = (command.subcommands ?? []).filter(({ isHidden }) => !isHidden);
  return [[], ...below.flatMap((one) => paths(one).map((path) => [one.name, ...path]))];
}

test("every command's help begins with an example and fits a terminal", async () => {
  for (const program of PROGRAMS) {
    for (const path of paths(findTool(program, ["help"])!)) {
      const { code, out } = await runTool(["help", ...path], { program });
      const lines = out.split("\n");
      const about = [program, ...path].join(" ");
      expect([about, code, lines[0]]).toEqual([about, 0, expect.stringMatching(new RegExp(`^  \\$ ${program} \\S`))]);
      expect([about, lines.filter((line) => line.length > 80)]).toEqual([about, []]);
      // The proxy has more flags than a terminal has lines, and etcdctl lists all its commands.
      if (about !== "etcdctl" && path[0] !== "grpc-proxy") expect([about, lines.length <= 60]).toEqual([about, true]);
    }
  }
});

test("every example can be read: its command and its flags are there", async () => {
  for (const program of PROGRAMS) {
    const root = findTool(program, ["help"])!;
    const examplesOf = (command: Command): string[] => [
      ...command.examples ?? [],
      ...(command.subcommands ?? []).flatMap(examplesOf),
    ];
    for (const example of examplesOf(root)) {
      const words = example.split(/ [<>-]+ |(?= >)/)[0].split(" ");
      // `config` takes the flags of a member, which are read elsewhere.
      if (words[0] === "config") continue;
      expect([example, findTool(program, words) !== undefined]).toEqual([example, true]);
      const { code, error } = await runTool([...words, "--help"], { program });
      expect([example, code, error]).toEqual([example, 0, ""]);
    }
  }
});

test("the help of a program describes each of its commands in one line", async () => {
  for (const program of PROGRAMS) {
    const args = program === "keelson" ? ["help", "all"] : ["--help"];
    const lines = (await runTool(args, { program })).out.split("\n").map((line) => line.replace(/ +/g, " "));
    const commands = findTool(program, ["help"])!.subcommands!.filter(({ isHidden }) => !isHidden);
    expect(commands.map(({ name, summary }) => ` ${name} ${summary}`).filter((line) => !lines.includes(line))).toEqual(
      [],
    );
  }
});

test("keelson's help lists the everyday commands by task, and says how to see the rest", async () => {
  const { out } = await runTool(["--help"], { program: "keelson" });
  expect(out).toMatch(/^Check a cluster:\n {2}status +Shows the health/m);
  expect(out).toContain('"keelson help all"');
  expect(out).not.toContain("hashkv");
  expect((await runTool(["help"], { program: "keelson" })).out).toBe(out);
  expect((await runTool(["help", "all"], { program: "etcdctl" })).code).toBe(1);
});

test("a common guess names what is meant", async () => {
  const guesses = {
    "serve": "`keelson` without a command runs a member",
    "list": "keelson ls",
    "delete a": "\tdel\n",
    "set a 1": "\tput\n",
    "member ls": "\tlist\n",
    "member rm a": "\tremove\n",
    "lease ttl 1": "\ttimetolive\n",
  };
  for (const [line, meant] of Object.entries(guesses)) {
    const { code, error } = await runTool(line.split(" "), { program: "keelson" });
    expect([line, code, error]).toEqual([line, 1, expect.stringContaining(meant)]);
  }
});

test("-v alone prints the version", async () => {
  expect((await runTool(["-v"], { program: "keelson" })).out).toContain("Keelson Version: ");
  expect(findTool("keelson", ["-v", "2"])).toBeUndefined();
});
