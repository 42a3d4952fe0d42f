import { useEffect, useRef } from "preact/hooks";
import { clip, prefixSpan } from "../../../base/key_spans.ts";
import { Inspect } from "../../../client/messages/mod.ts";
import { overview } from "../../cluster.ts";
import {
  argument,
  base64,
  type Commands,
  curlCall,
  gateway,
  keelson,
  keyLiteral,
  plainHttp,
  typescript,
} from "../../parts/command.tsx";
import { keyBytes } from "../../../base/text/key_text.ts";
import { lazy } from "../../parts/lazy.tsx";
import { shownKey } from "../../parts/names.ts";
import { Empty, Head, Problem } from "../../parts/screen.tsx";
import { useShortcuts } from "../../parts/shortcuts.ts";
import { useLoaded } from "../../parts/use_loaded.ts";
import { go, href, route } from "../../route.ts";
import { mayChange, permitted, who, writeCount } from "../../session.ts";
import { readRole } from "../access/read.ts";
import { Found } from "./found.tsx";
import { NewKey } from "./key_editor.tsx";
import { KeyTree } from "./key_tree.tsx";
import { KeyView } from "./key_view.tsx";
import { searchCommands } from "./search_command.ts";

const Rollback = lazy(async () => (await import("../../parts/rollback/mod.tsx")).Rollback);

export function Keys() {
  const { get, getKey, getRevision } = route.value;
  const key = getKey("key");
  const folder = getKey("folder");
  const find = get("find");
  const isInValues = get("values") !== "";
  const revision = getRevision("revision") ?? "";
  const isNew = get("new") !== "";
  const isRollback = get("rollback") !== "" && folder !== "" && mayChange(prefixSpan(keyBytes(folder)));
  const parent = folder || key.slice(0, key.lastIndexOf("/") + 1);
  const roleNames = find === "" || who.value!.is_admin ? [] : who.value!.roles;
  const { value: roles = [] } = useLoaded(
    (signal) => Promise.all(roleNames.map((name) => readRole(name, signal))),
    [roleNames.join()],
  );
  // A new key begins in the chosen folder if the user may write there, and otherwise where the user may.
  const [writable] = [...clip(permitted("write"), prefixSpan(keyBytes(parent))), ...permitted("write")];
  const create = () => go("keys", { new: "1", folder: shownKey(writable.start).replace(/^\\x00$/, "") });
  useShortcuts(writable ? [{ keys: "n", text: "New key", run: create }] : []);
  // A write may remove the control that had the focus. After a new key, that happens only when the URL has changed.
  const detail = useRef<HTMLElement>(null);
  const firstWriteCount = useRef(writeCount.value);
  useEffect(() => {
    const hasWritten = writeCount.value > firstWriteCount.current;
    if (hasWritten && document.activeElement === document.body) detail.current!.focus({ preventScroll: true });
  }, [writeCount.value, key, isNew]);
  const commands = find !== "" && key === ""
    ? searchCommands(find, isInValues, roles)
    : commandsOf(key, parent, revision);
  return (
    <>
      <Head title="Keys" commands={commands}>
        {revision !== "" && (
          <span class="tag warn">
            As it was at revision {revision} · <a href={href("keys", { key, folder })}>back to now</a>
          </span>
        )}
        {writable && <button type="button" onClick={create}>New key</button>}
      </Head>
      {getRevision("revision") === undefined && (
        <Problem text={`“${get("revision")}” is not a revision, so the current keys are shown.`} />
      )}
      <div class={`split${key !== "" || isNew || isRollback ? " chosen" : ""}`}>
        {find === ""
          ? <KeyTree key={revision} chosen={key || folder} revision={revision} />
          : <Found text={find} isInValues={isInValues} chosen={key} />}
        <section ref={detail} tabIndex={-1} class="detail" aria-label={isNew ? "New key" : "Chosen key"}>
          {isNew
            ? <NewKey key={folder} folder={folder} />
            : key !== ""
            ? <KeyView key={`${key} ${revision}`} name={key} revision={revision} />
            : isRollback
            ? (
              <>
                <a class="button back" href={href("keys", { folder })}>All keys</a>
                <Rollback key={folder} prefix={keyBytes(folder)} />
              </>
            )
            : <Nothing />}
        </section>
      </div>
    </>
  );
}

function Nothing() {
  if (overview.value?.key_count === 0n) return null;
  return (
    <Empty title="Select a key to see its value">
      <p>
        <kbd>↑</kbd> <kbd>↓</kbd> move, <kbd>→</kbd> opens a folder, <kbd>Enter</kbd> shows a key, <kbd>/</kbd>{" "}
        finds one.
      </p>
    </Empty>
  );
}

function commandsOf(key: string, folder: string, revision: string): Commands {
  const at = revision === "" ? "" : ` --rev ${revision}`;
  const past = revision === "" ? "" : `revision=${revision}`;
  if (key !== "") {
    const bytes = base64(keyBytes(key));
    return {
      keelson: `${keelson()} get ${argument(key, at.trim())}`,
      curl: plainHttp("key", keyBytes(key), past) ??
        gateway("kv/range", { key: bytes, ...revision === "" ? {} : { revision } }),
      typescript: typescript(
        `const entry = await etcd.get(${keyLiteral(key)}${revision === "" ? "" : `, { revision: ${revision} }`});`,
      ),
    };
  }
  return {
    keelson: `${keelson()} get ${argument(folder, `--prefix --keys-only${at}`)}`,
    curl: plainHttp("prefix", keyBytes(folder), "children", past) ??
      curlCall(Inspect.listFolder, { prefix: base64(keyBytes(folder)), ...revision === "" ? {} : { revision } }),
    typescript: typescript(`const entries = await etcd.list(${keyLiteral(folder)});`),
  };
}
