/** Members that run from source as processes of their own, called through the JSON gateway. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../harness/free_ports.ts";
import { ProcessCluster } from "../processes/cluster.ts";
import { gateway } from "../processes/gateway.ts";
import { MemberProcess } from "../processes/member.ts";

const CALL_TIMEOUT_MS = 60_000;

export class SourceMember extends MemberProcess {
  /** The log of its last launch. */
  entries(): { readonly msg: string; readonly error?: string }[] {
    return this.lastLog().split("\n").slice(0, -1).map((line) => JSON.parse(line));
  }

  /** Unlike a read, the log also shows that a learner is ready. */
  override ready(): Promise<void> {
    return this.logs("now serving peer/client/metrics");
  }

  call<T>(path: string, request: unknown): Promise<T> {
    return gateway<T>(this.url, path, request, undefined, CALL_TIMEOUT_MS);
  }

  async put(key: string, value: string): Promise<void> {
    await this.call("kv/put", { key: btoa(key), value: btoa(value) });
  }

  async get(key: string): Promise<string | undefined> {
    const { kvs } = await this.call<{ kvs?: { value: string }[] }>("kv/range", { key: btoa(key) });
    return kvs === undefined ? undefined : atob(kvs[0].value);
  }
}

/** Members in a temporary directory. */
export class SourceCluster extends ProcessCluster<SourceMember> {
  readonly directory = mkdtempSync(join(tmpdir(), "keelson-cluster-"));

  async add(...names: string[]): Promise<SourceMember[]> {
    const ports = await freePorts(2 * names.length);
    const added = names.map((name, i) =>
      new SourceMember({
        command: [process.execPath, "src/main.ts"],
        name,
        dataDirectory: join(this.directory, name),
        port: ports[2 * i],
        peerUrl: `http://127.0.0.1:${ports[2 * i + 1]}`,
      })
    );
    this.members.push(...added);
    return added;
  }

  async close(): Promise<void> {
    await this.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
