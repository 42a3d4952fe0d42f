/** The "As command" dialog, which shows how to get a screen's data from a terminal or a program. */

import { signal } from "@preact/signals";
import { utf8 } from "../../base/bytes.ts";
import { strictText } from "../../base/text/strict_utf8.ts";
import { fitsPath, keyBytes, urlText } from "../../base/text/key_text.ts";
import { who } from "../session.ts";
import { Dialog } from "./dialog.tsx";
import { notify } from "./notice.tsx";

/** A screen's equivalent command for each tool. A tool without an equivalent is omitted. */
export interface Commands {
  readonly keelson?: string;
  readonly curl?: string;
  readonly typescript?: string;
}

const TITLES = { keelson: "keelson", curl: "curl", typescript: "TypeScript" } as const;

const TRUST = {
  keelson: "pass its file with --cacert",
  curl: "export the path of its file as CURL_CA_BUNDLE",
  typescript: "export the path of its file as NODE_EXTRA_CA_CERTS",
} as const;

const shown = signal<Commands | undefined>(undefined);
/** The commands of the open screen, kept here for the keyboard shortcut. */
let current: Commands | undefined;

export const origin = location.origin;

/** Quotes a text as one shell word. The byte escapes of `shownKey` need the `$'...'` form. */
export function word(text: string): string {
  if (/^[\w./:@%+=-]+$/.test(text)) return text;
  const isEscaped = /\\(?:x[0-9a-f]{2}|\\)/.test(text);
  return isEscaped ? `$'${text.replaceAll("'", "\\'")}'` : `'${text.replaceAll("'", "'\\''")}'`;
}

/** Formats a command's only argument and its flags. An argument that looks like a flag comes last, after "--". */
export function argument(text: string, flags = ""): string {
  return (text.startsWith("-") ? `${flags} -- ${word(text)}` : `${word(text)} ${flags}`).trim();
}

/**
 * Returns the start of a `keelson` command line, with the flags for this cluster and user. The command prompts for the
 * password.
 */
export function keelson(): string {
  const { command_prefix: prefix, grpc_url: grpcUrl, user } = who.value ?? {};
  if (prefix) return prefix;
  const url = grpcUrl ||
    `${location.protocol}//${location.hostname}:${location.port || (location.protocol === "https:" ? 443 : 80)}`;
  // Even the default endpoint is given, because the command would otherwise go to the user's current context.
  return `keelson --endpoints=${word(url)}${user ? ` --user=${word(user)}` : ""}`;
}

/** Returns a `keelson watch` command. It runs what follows "--", so a key that looks like a flag goes into a variable. */
export function watchCommand(name: string, flags: string): string {
  if (name.startsWith("-")) return `ETCDCTL_WATCH_KEY=${word(name)} ${keelson()} watch ${flags}`;
  return `${keelson()} watch ${word(name)} ${flags}`;
}

export function base64(bytes: Uint8Array | string): string {
  const binary = Array.from(typeof bytes === "string" ? utf8(bytes) : bytes, (byte) => String.fromCharCode(byte));
  return btoa(binary.join(""));
}

/** Returns the user's name, or undefined if authentication is disabled. */
function loginName(): string | undefined {
  return who.value?.is_access_control_enabled ? who.value.user : undefined;
}

/** Adds a login to a command that ends with curl's arguments. The password comes from the environment. */
function withLogin(command: string): string {
  const name = loginName();
  if (name === undefined) return command;
  return `TOKEN=$(jq -n --arg name ${word(name)} '{name: $name, password: env.PASSWORD}' |
  curl -fsS ${origin}/etcdserverpb.Auth/Authenticate -H 'content-type: application/json' -d @- | jq -r .token)
${command} -H "Authorization: $TOKEN"`;
}

/**
 * Describes what the user must set up before running a command. The page cannot tell whether the CA is public, or where
 * its file is.
 */
export function prerequisitesOf(way: keyof Commands): string {
  const needsPassword = way !== "keelson" && loginName() !== undefined;
  return [
    needsPassword ? "Export your password as PASSWORD first." : "",
    location.protocol === "https:" ? `If your machine does not trust the member's CA, ${TRUST[way]}.` : "",
  ].join(" ").trim();
}

/** Returns a curl command that calls etcd's JSON gateway. */
export function gateway(path: string, body: object, isStream = false): string {
  return withLogin(`curl ${isStream ? "-N " : ""}${origin}/v3/${path} -d ${word(JSON.stringify(body))}`);
}

/**
 * Returns a curl command that reads keys over plain HTTP, or undefined if the member lacks --http-keys. `options` are
 * further parameters, such as "watch"; empty ones are left out.
 */
export function plainHttp(kind: "key" | "prefix", bytes: Uint8Array, ...options: string[]): string | undefined {
  if (who.value?.has_http_keys !== true) return undefined;
  const name = urlText(bytes);
  const isPath = kind === "key" && fitsPath(name);
  const query = [isPath ? "" : `${kind}=${name}`, ...options].filter((parameter) => parameter !== "").join("&");
  const url = `${origin}/kv${isPath ? `/${name}` : ""}${query === "" ? "" : `?${query}`}`;
  return withLogin(`curl -f${options.includes("watch") ? "N" : ""} ${word(url)}`);
}

/** Returns a curl command that calls an RPC over Connect, for RPCs that the JSON gateway lacks. */
export function curlCall({ path }: { readonly path: string }, body: object, isStream = false): string {
  const url = origin + path;
  const json = JSON.stringify(body);
  if (!isStream) return withLogin(`curl ${url} -H 'content-type: application/json' -d ${word(json)}`);
  // In a Connect stream, each message is preceded by a flags byte and a 4-byte length.
  const size = json.length;
  const prefix = [0, 0, 0, size >> 8, size & 255].map((byte) => `\\${byte.toString(8)}`).join("");
  return withLogin(
    `printf '${prefix}%s' ${
      word(json)
    } |\n  curl -N ${url} -H 'content-type: application/connect+json' --data-binary @-`,
  );
}

/** Returns a TypeScript expression for the bytes of a key, which is given as `shownKey` formats it. */
export function bytesLiteral(name: string): string {
  const bytes = keyBytes(name);
  const text = strictText(bytes);
  return text === undefined
    ? `Uint8Array.of(${bytes.join(", ")})`
    : `new TextEncoder().encode(${JSON.stringify(text)})`;
}

/** Like `bytesLiteral`, for a method that also takes a string. */
export function keyLiteral(name: string): string {
  const text = strictText(keyBytes(name));
  return text === undefined ? bytesLiteral(name) : JSON.stringify(text);
}

/** Returns a program that connects and runs `body`. `messages` lists its imports from "keelson/messages". */
export function typescript(body: string, messages = ""): string {
  const imports = messages === "" ? "" : `import { ${messages} } from "keelson/messages";\n`;
  const name = loginName();
  const login = name === undefined ? "" : `, { user: ${JSON.stringify(name)}, password: process.env.PASSWORD }`;
  return `import { connect } from "keelson";\n${imports}\nconst etcd = connect("${origin}"${login});\n${body}`;
}

export function showCommands(): void {
  shown.value = current;
}

export function CommandButton({ commands }: { readonly commands: Commands }) {
  // Under `keelson console`, offer only the CLI command: its port serves no API that curl or a program could call.
  if (!who.value?.command_prefix) current = commands;
  else current = commands.keelson === undefined ? undefined : { keelson: commands.keelson };
  if (current === undefined) return null;
  return <button type="button" onClick={showCommands}>As command</button>;
}

export function ShownCommands() {
  const commands = shown.value;
  if (commands === undefined) return null;
  return (
    <Dialog title="As command" onClose={() => shown.value = undefined} isWide>
      {(Object.entries(commands) as [keyof Commands, string][]).map(([way, text]) => (
        <section key={way} class="stack">
          <div class="tools">
            <h3 class="quiet small">{TITLES[way]}</h3>
            <CopyButton text={text} what={TITLES[way]} />
          </div>
          <pre class="code" tabIndex={0}>{text}</pre>
          {prerequisitesOf(way) !== "" && <p class="quiet small">{prerequisitesOf(way)}</p>}
        </section>
      ))}
      <div class="tools end">
        <button type="button" onClick={() => shown.value = undefined}>Close</button>
      </div>
    </Dialog>
  );
}

export function CopyButton({ text, what }: { readonly text: string; readonly what: string }) {
  const copy = () =>
    navigator.clipboard === undefined
      // Browsers provide the clipboard only in a secure context: over HTTPS, or on localhost.
      ? notify("The browser allows clipboard access only over HTTPS.")
      : navigator.clipboard.writeText(text).then(() => notify(`Copied ${what}.`), (error) => notify(String(error)));
  return <button type="button" class="plain push" aria-label={`Copy ${what}`} onClick={copy}>Copy</button>;
}
