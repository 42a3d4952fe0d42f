/** Runs in the browser: what a `Tab` can ask for. Each function reports what it saw, and the test judges that. */

import { Auth, type AuthenticateResponse } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV, type RangeResponse } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch, type WatchResponse } from "../../../src/gen/keelson/v1/watch_pb.ts";
import { LIBRARIES } from "./libraries.ts";

export type LibraryName = keyof typeof LIBRARIES;

const bytes = (text: string) => new TextEncoder().encode(text);
const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

const followers = new Map<string, { source: EventSource; keys: Map<string, string>; events: string[] }>();

const commands = {
  /** An error, a login, a put and a get. */
  async calls(name: LibraryName, url: string, hasCredentials: boolean, tracing: Record<string, string>) {
    const library = LIBRARIES[name](url, hasCredentials);
    const key = bytes(name);
    const error = await library.unary(KV.method.range, { key }, tracing).catch(library.describe);
    const login = await library.unary(Auth.method.authenticate, { name: "root", password: "root" }, tracing);
    const headers = { ...tracing, authorization: (login as AuthenticateResponse).token };
    await library.unary(KV.method.put, { key, value: bytes("é".repeat(100_000)) }, headers);
    const { kvs } = await library.unary(KV.method.range, { key }, headers) as RangeResponse;
    return { error, length: text(kvs[0].value).length };
  },

  /** Puts a key after the second heartbeat of its watch. Returns the messages up to that event. */
  watch(name: LibraryName, url: string, authorization: string): Promise<string[]> {
    const library = LIBRARIES[name](url, false);
    const key = bytes(`${name} ${navigator.userAgent}`);
    const seen: string[] = [];
    return new Promise((resolve, reject) => {
      library.stream(Watch.method.watch, { creates: [{ key }] }, { authorization }, (response) => {
        const { message } = response as WatchResponse;
        if (message.case !== "response") seen.push("heartbeat");
        else if (message.value.created) seen.push("created");
        else resolve([...seen, text(message.value.events[0].kv!.value)]);
        if (seen.length !== 3 || message.case === "response") return;
        library.unary(KV.method.put, { key, value: bytes("event") }, { authorization }).catch(reject);
      }).then(() => reject(new Error("the stream has ended")), (error) => reject(library.describe(error)));
    });
  },

  /** Status 0: the browser did not let the page read the response. */
  async fetch(url: string, init: RequestInit = {}) {
    const response = await fetch(url, init).catch(() => Response.error());
    return { status: response.status, etag: response.headers.get("etag"), body: await response.text() };
  },

  /** Posts `body` in each way that needs no preflight. Returns whether a WebSocket opens, since CORS does not apply to one. */
  async postBlindly(url: string, body: string): Promise<boolean> {
    navigator.sendBeacon(url, body);
    await fetch(url, { method: "POST", mode: "no-cors", body }).catch(() => {});
    const frame = Object.assign(document.createElement("iframe"), { name: "response" });
    const form = document.createElement("form");
    const at = body.indexOf("=");
    Object.assign(form, { method: "post", enctype: "text/plain", target: frame.name, action: url });
    // The browser sends "name=value".
    form.append(Object.assign(document.createElement("input"), { name: body.slice(0, at), value: body.slice(at + 1) }));
    document.body.append(frame, form);
    await new Promise((resolve) => {
      frame.onload = resolve;
      form.submit();
    });
    return await new Promise((resolve) => {
      const socket = new WebSocket(new URL("/v3/watch", url.replace("http", "ws")));
      socket.onopen = () => resolve(true);
      socket.onerror = () => resolve(false);
    });
  },

  /** As the manual does it. */
  follow(url: string): void {
    const source = new EventSource(url);
    const { keys = new Map<string, string>(), events = [] } = followers.get(url) ?? {};
    source.addEventListener("reset", () => keys.clear());
    source.onmessage = ({ data }) => {
      for (const { key, value, deleted } of JSON.parse(data).entries) deleted ? keys.delete(key) : keys.set(key, value);
    };
    source.onerror = () => {
      if (source.readyState !== EventSource.CLOSED) return;
      events.push("gave up");
      setTimeout(() => commands.follow(url), 2000);
    };
    for (const name of ["reset", "synced", "interrupted"]) source.addEventListener(name, () => events.push(name));
    followers.set(url, { source, keys, events });
  },

  /** The keys, and the events since the last call that had `forgets`. */
  followed(url: string, forgets = false) {
    const { keys, events } = followers.get(url)!;
    return { keys: Object.fromEntries(keys), events: forgets ? events.splice(0) : events };
  },

  unfollow(url: string): void {
    followers.get(url)!.source.close();
  },

  /** Loads a value as a document and as a script. If it runs, it posts a message to this page. */
  async embed(url: string): Promise<unknown[]> {
    const messages: unknown[] = [];
    const last = Promise.withResolvers<void>();
    addEventListener("message", ({ data }) => data === "last" ? last.resolve() : messages.push(data));
    for (const tag of ["iframe", "script"]) {
      await new Promise((done) =>
        document.body.append(Object.assign(document.createElement(tag), { src: url, onload: done, onerror: done }))
      );
    }
    postMessage("last");
    await last.promise;
    return messages;
  },
};

export type Commands = typeof commands;

const socket = new WebSocket(`ws://${location.host}/commands`);
socket.onmessage = async ({ data }) => {
  const { id, name, args } = JSON.parse(data);
  try {
    const result = await (commands[name as keyof Commands] as (...args: unknown[]) => unknown)(...args);
    socket.send(JSON.stringify({ id, result }));
  } catch (error) {
    socket.send(JSON.stringify({ id, error: (error as Error).message ?? String(error) }));
  }
};
