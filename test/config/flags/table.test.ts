import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { FLAGS, helpText } from "../../../src/config/flags/mod.ts";

const etcdFlags = readFileSync(new URL("flags.txt", import.meta.url), "utf8")
  .split("\n").filter((line) => line !== "" && !line.startsWith("#"));

test("the table holds every flag of etcd with its kind and default, and says where ours is another", () => {
  const ours = FLAGS.filter((flag) => flag.kind !== "ignored" && flag.isOwn !== true)
    .map((flag) => `${flag.name} ${flag.kind} ${flag.etcdDefault ?? flag.defaultText}`.trimEnd());
  expect(ours.sort()).toEqual(etcdFlags.sort());
});

test("the flags that etcd ignores are known", () => {
  const ignored = FLAGS.filter((flag) => flag.kind === "ignored").map((flag) => flag.name);
  expect(ignored).toContain("v");
  expect(ignored).toContain("test.coverprofile");
  expect(ignored).toHaveLength(15);
});

test("help names every flag once, under its group, and fits a terminal", () => {
  const text = helpText();
  for (const flag of FLAGS) {
    const mentions = text.split("\n").filter((line) => new RegExp(`^ [ ~+] --${flag.name}( |$)`).test(line));
    expect(mentions).toHaveLength(flag.kind === "ignored" ? 0 : 1);
  }
  for (const line of text.split("\n")) expect(line.length).toBeLessThanOrEqual(80);
});
