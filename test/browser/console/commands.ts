/** Runs the commands that the screens show, as they are shown. */

import { dirname } from "node:path";
import process from "node:process";
import type { Page } from "playwright-core";
import { Auth, Namespaces } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { builtExecutable, PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { Traffic } from "./person.ts";
import { check, type Trial } from "./trial.ts";

/** A command that follows a stream is ended after this time. */
const STREAM_SECONDS = 3;
/** The exit code of `timeout` for a command that it has ended. */
const STILL_RUNNING = 124;

async function run(command: readonly string[], environment = {}): Promise<{ code: number; output: string }> {
  const env = { ...process.env, ...environment, PATH: `${dirname(builtExecutable())}:${process.env["PATH"]}` };
  const child = Bun.spawn([...command], { cwd: PROJECT_DIRECTORY, env, stderr: "pipe" });
  const [code, ...texts] = await Promise.all([
    child.exited,
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
  ]);
  return { code, output: texts.join("") };
}

/** Resolves to the output of a script, which must succeed. */
export async function runInShell(script: string, environment = {}): Promise<string> {
  const { code, output } = await run(["bash", "-ec", script], environment);
  check(code === 0, `${script} has failed: ${output}`);
  return output;
}

/** Runs the Overview's "As command". */
export async function runShownCommands(page: Page): Promise<void> {
  await page.getByRole("button", { name: "As command" }).click();
  const shown = await page.getByRole("dialog").locator("pre").first().innerText();
  check((await runInShell(shown)).includes("IS LEADER"), `${shown} prints no status`);
  await page.getByRole("button", { name: "Close", exact: true }).click();
}

/** Every screen's commands for every tool, and those of its empty state. */
export async function commands(trial: Trial): Promise<void> {
  const flags = ["--backup-to", `file://${trial.newDirectory()}`, "--backup-interval", "1s"];
  const [{ url }] = await trial.startMembers([{ name: "commands", flags }]);
  using etcd = connect(url);
  const page = await trial.newPage();
  const open = async (place: string) => {
    await page.goto("about:blank");
    await page.goto(`${url}/console/#/${place}`);
  };
  /** `ending` is appended to a TypeScript program, to print what it has read. */
  const works = async (text: string, ending = "") => {
    const isProgram = text.startsWith("import ");
    const command = isProgram
      ? [process.execPath, "-e", `${text}\n${ending}`]
      : ["bash", "-eo", "pipefail", "-c", text];
    const { code, output } = await run(["timeout", String(STREAM_SECONDS), ...command]);
    // curl exits with 0 after an error response.
    check((code === 0 || code === STILL_RUNNING) && !/"code":|^Error/m.test(output), `${text} has failed: ${output}`);
    return output;
  };

  for (const place of ["keys", "watch", "leases", "leases?view=locks", "namespaces"]) {
    await trial.run(`the command that an empty ${place} suggests works`, async () => {
      await open(place);
      await works(await page.locator(".empty pre").innerText());
    });
  }

  await using _traffic = new Traffic(etcd, () => "busy");
  const odd = encodeURIComponent("-it's\\\\ $a\\xff\\x20");
  await etcd.put(Uint8Array.of(...new TextEncoder().encode("-it's\\ $a"), 0xff, 0x20), "found");
  await etcd.call(Auth.userAdd, { name: "ann", options: { no_password: true } });
  await etcd.call(Auth.roleAdd, { name: "app" });
  await etcd.call(Namespaces.create, { name: Uint8Array.of(0x61, 0xff), prefix: Uint8Array.of(0x61, 0x2f) });
  await etcd.lock("nightly");
  const lease = (await etcd.lease(600)).id.toString(16);
  const shownAt = async (place: string) => {
    await open(place);
    // Some commands depend on the overview, which is the last thing to arrive.
    await page.waitForTimeout(500);
    await page.getByRole("button", { name: "As command" }).click();
    await page.getByRole("dialog").waitFor();
    return await page.locator("dialog pre").allInnerTexts();
  };

  await trial.run("each command finds a key with a dash, quotes, a backslash and invalid UTF-8", async () => {
    for (const text of await shownAt(`keys?key=${odd}`)) {
      const output = await works(text, "console.log(entry.text());");
      check(output.includes("found") || output.includes(btoa("found")), `${text} prints ${output}`);
    }
  });

  await trial.run("the commands of a search look at values only with Search values", async () => {
    await etcd.put("haystack", "A NÉEDLE (1+1)");
    await etcd.put("straw", "a néedle 11");
    for (const values of ["", "1"]) {
      const texts = await shownAt(`keys?find=${encodeURIComponent("néedle (1+1)")}&values=${values}`);
      check(texts.length === 2, `there are ${texts.length} commands`);
      for (const text of texts) {
        const { output } = await run(["bash", "-c", text]);
        const lists = (key: string) => output.includes(key) || output.includes(btoa(key));
        check(lists("haystack") === (values !== "") && !lists("straw"), `${text} prints ${output}`);
      }
    }
  });

  await trial.run("the busiest keys and their command tell names apart that differ in a space", async () => {
    await using _writes = new Traffic(etcd, (count) => count % 2 === 0 ? "a/theme" : "a/theme ");
    const [command] = await shownAt("requests?view=busiest");
    await page.getByRole("button", { name: "Close", exact: true }).click();
    for (const name of ["a/theme", "a/theme\\x20"]) await page.getByRole("cell", { name, exact: true }).waitFor();
    const output = await runInShell(command);
    check(/a\/theme\s/.test(output) && output.includes("a/theme\\x20"), `${command} prints ${output}`);
  });

  await trial.run("the commands for a lock only read it", async () => {
    const before = await etcd.count("nightly/");
    for (const text of await shownAt("leases?lock=nightly")) {
      await runInShell(text.startsWith("import ") ? '"$BUN" -e "$PROGRAM"' : text, {
        BUN: process.execPath,
        PROGRAM: text,
      });
    }
    check(await etcd.count("nightly/") === before, "a command has joined the queue");
  });

  const places = [
    ...["overview", "keys", "keys?folder=-a/", "keys?find=bus", "keys?key=greeting&revision=2", `history?key=${odd}`],
    ...["watch", `watch?key=${odd}`, `watch?prefix=${odd}`, "leases", `leases?lease=${lease}`, "access?user=ann"],
    ...["access", "access?view=roles", "access?role=app", "namespaces", "namespaces?name=a%5Cxff", "space"],
    ...[`space?prefix=${odd}`, "requests", "requests?view=busiest", "metrics?span=day", "backups"],
    ...["requests?view=clients", "requests?view=clients&filter=127.0.0.1"],
  ];
  for (const place of places) {
    await trial.run(`the commands of ${place.replace(lease, "ID")} work`, async () => {
      await Promise.all((await shownAt(place)).map((text) => works(text)));
    });
  }
}
