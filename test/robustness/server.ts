/** The server under test, with what the cases measure of it. */
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { MemberProcess } from "../processes/member.ts";
import { PROJECT_DIRECTORY } from "../runner/mod.ts";

export class Server extends MemberProcess {
  /** The samples of /metrics. Throws if the request fails. */
  async metrics(): Promise<Record<string, number>> {
    const response = await fetch(`${this.url}/metrics`);
    const samples: Record<string, number> = {};
    for (const line of (await response.text()).split("\n")) {
      const space = line.lastIndexOf(" ");
      if (space > 0 && !line.startsWith("#")) samples[line.slice(0, space)] = Number(line.slice(space + 1));
    }
    return samples;
  }

  /** Resident bytes of the process, now and at most. */
  memory(): { now: number; peak: number } {
    const status = readFileSync(`/proc/${this.pid}/status`, "utf8");
    const sizeOf = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(status)?.[1]) * 1024;
    return { now: sizeOf("VmRSS"), peak: sizeOf("VmHWM") };
  }

  /** The most resident memory from now on. */
  resetMemoryPeak(): void {
    const file = openSync(`/proc/${this.pid}/clear_refs`, "w");
    try {
      writeSync(file, "5");
    } finally {
      closeSync(file);
    }
  }
}

/** A wrapper for a server that may have so many file descriptors. */
export function withDescriptors(count: number): string[] {
  return ["sh", "-c", `ulimit -n ${count} && exec "$@"`, "sh"];
}

/** The sources of this checkout, run by the Bun that is installed with them. */
export function sourceCommand(): string[] {
  return [join(PROJECT_DIRECTORY, "node_modules", ".bin", "bun"), join(PROJECT_DIRECTORY, "src", "main.ts")];
}
