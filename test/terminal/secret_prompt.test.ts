import { expect, test } from "bun:test";
import { fileURLToPath } from "node:url";
import { SecretLine } from "../../src/terminal/secret_prompt.ts";

const PROMPT = fileURLToPath(new URL("../../src/terminal/secret_prompt.ts", import.meta.url));

test("a line is edited as on every terminal", () => {
  const typed = (keys: string) => {
    const line = new SecretLine();
    return [line.type(keys), line.text, line.rest];
  };
  expect(typed("secret\r")).toEqual(["complete", "secret", ""]);
  expect(typed("one\ntwo\n")).toEqual(["complete", "one", "two\n"]);
  expect(typed("wrong\x15ri\u{1f600}\x7fght\n")).toEqual(["complete", "right", ""]);
  expect(typed("sec\x03")[0]).toBe("interrupted");
  expect(typed("sec")[0]).toBe("typing");
});

/** Prompts twice on a terminal, types `keys` after the first prompt, and returns what the terminal showed. */
async function onTerminal(keys: string): Promise<{ shown: string; code: number }> {
  let shown = "";
  const script = `
    const { askSecret } = await import(${JSON.stringify(PROMPT)});
    const write = (text) => process.stdout.write(text);
    const first = await askSecret("First: ", write), second = await askSecret("Second: ", write);
    console.log("<" + first + "|" + second + ">");
    // What a process writes last before a terminal closes may be lost, so the test ends it after reading that.
    setTimeout(() => {}, 120_000);
  `;
  const child: Bun.Subprocess = Bun.spawn([process.execPath, "-e", script], {
    terminal: {
      cols: 80,
      rows: 24,
      data(terminal, data) {
        const isAsked = shown.includes("First: ");
        shown += new TextDecoder().decode(data);
        if (!isAsked && shown.includes("First: ")) terminal.write(keys);
        if (shown.endsWith(">\r\n")) child.kill();
      },
    },
  });
  return { code: await child.exited, shown };
}

test("what is typed is not shown, and is asked for twice", async () => {
  const { shown } = await onTerminal("hidden\rother\r");
  expect(shown.replace(/<.*>/, "")).not.toContain("hidden");
  expect(shown).toContain("<hidden|other>");
}, 120_000);

test("Ctrl-C ends the process as any other Ctrl-C", async () => {
  const { shown, code } = await onTerminal("hid\x03");
  expect([shown.includes("Second"), code]).toEqual([false, 130]);
}, 120_000);

test("CRLF ends one line, and not an empty second one", () => {
  const line = new SecretLine();
  expect([line.type("one\r\ntwo\r\n"), line.text, line.rest]).toEqual(["complete", "one", "two\r\n"]);
});
