/** A page that runs the functions of `page.ts` when the test asks for them. It needs no driver, so any browser can show it. */

import { within } from "../../harness/until.ts";
import type { Commands } from "./page.ts";

const CALL_TIMEOUT_MS = 60_000;

export class Tab {
  readonly origin: string;
  /** The origins of other tabs, which this one shows in frames. */
  frames: readonly string[] = [];
  /** A server that gets this origin's requests for /kv, as if the name now stood for its address. */
  reboundTo: string | undefined;
  readonly #server: Bun.Server<undefined>;
  readonly #socket = Promise.withResolvers<Bun.ServerWebSocket>();
  readonly #calls: PromiseWithResolvers<unknown>[] = [];

  constructor(script: string, host = "127.0.0.1") {
    this.#server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: (request, server) => {
        const { pathname, search } = new URL(request.url);
        if (pathname === "/commands" && server.upgrade(request)) return undefined;
        if (pathname === "/page.js") return new Response(script, { headers: { "content-type": "text/javascript" } });
        if (pathname.startsWith("/kv")) return fetch(this.reboundTo + pathname + search, { headers: request.headers });
        const frames = this.frames.map((origin) => `<iframe src="${origin}"></iframe>`).join("");
        const html =
          `<!doctype html><meta charset="utf-8"><script type="module" src="/page.js"></script><body>${frames}`;
        return new Response(html, { headers: { "content-type": "text/html" } });
      },
      websocket: {
        open: (socket) => this.#socket.resolve(socket),
        message: (_, text) => {
          const { id, result, error } = JSON.parse(String(text));
          if (error === undefined) this.#calls[id].resolve(result);
          else this.#calls[id].reject(new Error(error));
        },
      },
    });
    this.origin = `http://${host}:${this.#server.port}`;
  }

  async call<Name extends keyof Commands>(
    name: Name,
    ...args: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>> {
    const call = Promise.withResolvers<unknown>();
    const id = this.#calls.push(call) - 1;
    (await within(CALL_TIMEOUT_MS, this.#socket.promise)).send(JSON.stringify({ id, name, args }));
    return await within(CALL_TIMEOUT_MS, call.promise) as Awaited<ReturnType<Commands[Name]>>;
  }

  close(): void {
    void this.#server.stop(true);
  }
}
