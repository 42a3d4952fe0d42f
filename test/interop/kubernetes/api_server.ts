/** A Kubernetes API server, with methods to call it and to watch its objects. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { until, type Waiting } from "../../harness/until.ts";
import { type End, Process } from "../../processes/process.ts";
import type { InstalledProgram } from "../../runner/mod.ts";
import type { Context, Running } from "../context.ts";
import { API_SERVER } from "./install.ts";

/** A long timeout, because the API server starts slowly on a busy machine. */
export const SLOW: Waiting = { timeoutMs: 300_000 };

/** An object of the API, a list of them, or a refusal. */
export interface Resource {
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly metadata?: {
    readonly name?: string;
    readonly resourceVersion?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
    /** If the list has more pages: the token of the next page, and the number of remaining items. */
    readonly continue?: string;
    readonly remainingItemCount?: number;
  };
  readonly spec?: Readonly<Record<string, unknown>>;
  readonly data?: { readonly value: string };
  readonly items?: readonly Resource[];
  readonly reason?: string;
  readonly message?: string;
}

export interface Answer {
  readonly code: number;
  readonly body: Resource;
}

export interface WatchEvent {
  readonly type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK" | "ERROR";
  readonly object: Resource;
}

/** The files of a certificate, its key and its CA. */
export interface IdentityFiles {
  readonly authority: string;
  readonly certificate: string;
  readonly key: string;
}

export class ApiServer implements Running {
  readonly url: string;
  readonly #tls: { readonly ca: string; readonly cert: string; readonly key: string };
  readonly #process: Process;

  private constructor(port: number, files: IdentityFiles, process: Process) {
    this.url = `https://127.0.0.1:${port}`;
    const [ca, cert, key] = [files.authority, files.certificate, files.key].map((path) => readFileSync(path, "utf8"));
    this.#tls = { ca: ca!, cert: cert!, key: key! };
    this.#process = process;
  }

  /**
   * Starts an API server that keeps its objects at the URL `storage`. One certificate identifies it to the storage and
   * to its clients, and identifies those clients too. Unless `flags` set an authorization mode, every authenticated
   * client has all permissions.
   */
  static async start(
    context: Context,
    storage: string,
    files: IdentityFiles,
    flags: readonly string[],
    program: InstalledProgram = API_SERVER,
  ): Promise<ApiServer> {
    const port = context.takePort();
    const process = new Process(join(context.directory, `kubernetes-${port}.log`)).launch([
      program.path,
      ...["--etcd-servers", storage, "--etcd-cafile", files.authority],
      ...["--etcd-certfile", files.certificate, "--etcd-keyfile", files.key],
      ...["--bind-address", "127.0.0.1", "--secure-port", String(port), "--client-ca-file", files.authority],
      ...["--tls-cert-file", files.certificate, "--tls-private-key-file", files.key],
      ...["--endpoint-reconciler-type", "none"],
      // Otherwise it looks for a default route, which a machine may lack.
      ...["--advertise-address", "127.0.0.1"],
      ...["--service-cluster-ip-range", "10.0.0.0/24", "--service-account-issuer", `https://127.0.0.1:${port}`],
      ...["--service-account-key-file", files.certificate, "--service-account-signing-key-file", files.key],
      ...flags,
    ]);
    const server = context.adopt(new ApiServer(port, files, process));
    await process.listensAt(port);
    let report = "";
    await until(
      async () => {
        const answer = await server.#fetch("/readyz?verbose");
        report = await answer.text();
        return answer.ok;
      },
      () => `the API server is ready: ${report}`,
      SLOW,
    );
    return server;
  }

  stop(signal: "SIGTERM" | "SIGKILL"): Promise<End> {
    return this.#process.stop(signal);
  }

  logTail(): string {
    return this.#process.logTail();
  }

  /** Returns the content of a kubeconfig file for a client with the certificate in `files`. */
  kubeconfig(files: IdentityFiles, namespace = "default"): object {
    return {
      "current-context": "test",
      contexts: [{ name: "test", context: { cluster: "test", user: "admin", namespace } }],
      clusters: [{ name: "test", cluster: { server: this.url, "certificate-authority": files.authority } }],
      users: [{ name: "admin", user: { "client-certificate": files.certificate, "client-key": files.key } }],
    };
  }

  async call(method: string, path: string, body?: unknown): Promise<Answer> {
    const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
    const response = await this.#fetch(path, {
      method,
      headers: { "content-type": type },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    // A path that is not served yet gets a plain-text response.
    return {
      code: response.status,
      body: text.startsWith("{") ? JSON.parse(text) as Resource : { message: text.trim() },
    };
  }

  /** The events of a watch until it ends; an ERROR is the last one. */
  async *watch(path: string, query: Readonly<Record<string, string>>, signal: AbortSignal): AsyncGenerator<WatchEvent> {
    const response = await this.#fetch(`${path}?${new URLSearchParams({ watch: "true", ...query })}`, { signal });
    if (!response.ok) {
      yield { type: "ERROR", object: await response.json() as Resource };
      return;
    }
    let text = "";
    for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
      const lines = (text + chunk).split("\n");
      text = lines.pop()!;
      for (const line of lines) yield JSON.parse(line) as WatchEvent;
    }
  }

  #fetch(path: string, init: RequestInit = {}): Promise<Response> {
    return fetch(this.url + path, { ...init, tls: this.#tls });
  }
}
