/** `keelson demo` runs a local cluster of three members, which the user can kill and restart to observe failover. */

import { rmSync } from "node:fs";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { utf8 } from "../../base/bytes.ts";
import { STATUS_INTERVAL_MS } from "../limits.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { type Caller, EtcdError } from "../../client/mod.ts";
import { KV } from "../../client/messages/mod.ts";
import { type Console, Interruption, type Invocation } from "../../terminal/command_line/mod.ts";
import { typedClientCommand } from "../../io/system/mod.ts";
import { putDemoData } from "./demo_data.ts";
import type { LocalMember } from "../../package/local/mod.ts";
import { firstPort, ownMembers, startAll, temporaryDirectory } from "./members.ts";
import { type ClientSettings, openCaller, readSettings } from "../../connection/mod.ts";
import { statusModule } from "../health/mod.ts";
import { inPlace, screenOf, type Style, styleOf } from "../overview/mod.ts";

const NAMES = ["a", "b", "c"];
/** The distance between the client ports of two members. A member's peer port is its client port plus one. */
const PORT_STEP = 10;
const DEMO_WRITE_INTERVAL_MS = 50;

export async function runDemo({ flags, console }: Invocation): Promise<void> {
  const port = firstPort(flags, (NAMES.length - 1) * PORT_STEP + 1);
  const addresses = NAMES.map((name, index) => ({
    name,
    clientUrl: `http://127.0.0.1:${port + index * PORT_STEP}`,
    peerUrl: `http://127.0.0.1:${port + index * PORT_STEP + 1}`,
  }));
  const endpoints = addresses.map(({ clientUrl }) => clientUrl);
  const settings = {
    ...await readSettings(flags, console, { isLocal: true }),
    endpoints,
    login: undefined,
    tls: undefined,
  };
  const directory = temporaryDirectory("keelson-demo-", console);
  const members = ownMembers(directory, addresses, []);
  const interrupted = new Interruption(console).happened;
  const caller = openCaller(settings);
  const demo = new Demo(members, settings, caller, console);
  try {
    if (!await startAll(members, interrupted)) return;
    await putDemoData(caller);
    await Promise.race([demo.run(), interrupted]);
  } finally {
    demo.end();
    caller.close();
    await Promise.all(members.map((member) => member.stop("SIGKILL")));
    rmSync(directory, { recursive: true, force: true });
  }
}

function isLoginNeeded({ reason }: EtcdError): boolean {
  return reason === "USER_NAME_IS_EMPTY";
}

class Demo {
  readonly #members: readonly LocalMember[];
  readonly #settings: ClientSettings;
  readonly #caller: Caller;
  readonly #console: Console;
  readonly #style: Style;
  #isOver = false;
  /** Whether the last write was refused because authentication is enabled. */
  #isRefused = false;
  #writeCount = 0;
  #longestMs = 0;
  #lastWriteMs = performance.now();

  constructor(members: readonly LocalMember[], settings: ClientSettings, caller: Caller, console: Console) {
    this.#members = members;
    this.#settings = settings;
    this.#caller = caller;
    this.#console = console;
    this.#style = styleOf(console.isOutputTerminal);
  }

  /**
   * Runs until "q" is pressed. Without input, as in a container that has no terminal, it runs until it is interrupted.
   */
  async run(): Promise<void> {
    await Promise.race([this.#readKeys(), this.#write(), this.#draw()]);
  }

  end(): void {
    this.#isOver = true;
    if (process.stdin.isTTY) process.stdin.setRawMode(false);
  }

  /** Handles key presses. 1, 2 and 3 kill that member with SIGKILL, or restart it. */
  async #readKeys(): Promise<void> {
    const { stdin } = process;
    if (stdin.isTTY) stdin.setRawMode(true);
    for await (const piece of this.#console.input()) {
      for (const key of new TextDecoder().decode(piece)) {
        const member = this.#members[Number(key) - 1];
        // In raw mode, Ctrl-C arrives as a character instead of a signal.
        if (key === "q" || key === "\x03") return;
        if (member?.isRunning) void member.stop("SIGKILL");
        // A failed start is ignored, because the screen shows the member as down.
        else member?.start().catch(() => {});
      }
    }
    await new Promise(() => {});
  }

  /** Writes continuously, and records the longest gap between two successful writes. */
  async #write(): Promise<void> {
    while (!this.#isOver) {
      try {
        const value = utf8(String(this.#writeCount + 1));
        await this.#caller.call(KV.put, { key: utf8("demo/counter"), value }, { signal: AbortSignal.timeout(1000) });
        const nowMs = performance.now();
        if (this.#writeCount > 0) this.#longestMs = Math.max(this.#longestMs, nowMs - this.#lastWriteMs);
        this.#lastWriteMs = nowMs;
        this.#writeCount++;
        this.#isRefused = false;
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        this.#isRefused = isLoginNeeded(error);
        // A refusal is no pause of the cluster.
        if (this.#isRefused) this.#lastWriteMs = performance.now();
      }
      await sleep(DEMO_WRITE_INTERVAL_MS);
    }
  }

  async #draw(): Promise<void> {
    const { isOutputTerminal } = this.#console;
    while (!this.#isOver) {
      const text = `${await this.#screen()}\n${this.#writes()}\n` +
        "\nPress 1, 2 or 3 to kill a member, and again to restart it; q quits.\n" +
        `Console: ${this.#consoleUrl()}\n` +
        `In another terminal: ${
          typedClientCommand("watch demo/counter", { endpoints: this.#settings.endpoints.join(",") })
        }\n`;
      this.#console.out(isOutputTerminal ? inPlace(text) : `${text}\n`);
      await sleep(STATUS_INTERVAL_MS / 2);
    }
  }

  /** Returns the console URL of a running member. */
  #consoleUrl(): string {
    return `${this.#settings.endpoints[Math.max(0, this.#members.findIndex(({ isRunning }) => isRunning))]}/console/`;
  }

  async #screen(): Promise<string> {
    try {
      const { statusOf } = await statusModule();
      return screenOf(await statusOf({ ...this.#settings, dialTimeoutMs: 0 }), this.#style);
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (!isLoginNeeded(error)) return `${this.#style.bad("No member responds.")}\n`;
      const status = typedClientCommand("status --user root", { endpoints: this.#settings.endpoints.join(",") });
      return `Authentication is enabled, and this screen has no login. To see the members, run:\n  ${status}\n`;
    }
  }

  #writes(): string {
    const sinceMs = performance.now() - this.#lastWriteMs;
    const shown = (ms: number) => formatDuration(Math.round(ms));
    const state = this.#isRefused
      ? "refused without a login"
      : sinceMs > 10 * DEMO_WRITE_INTERVAL_MS
      ? this.#style.bad(`waiting for ${shown(sinceMs)}`)
      : "succeeding";
    return `Client writes: ${this.#writeCount}, ${state}; longest pause ${shown(this.#longestMs)}`;
  }
}
