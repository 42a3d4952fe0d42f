import { useEffect, useState } from "preact/hooks";
import { type Change, Inspect, type KeyValue } from "../../../client/messages/mod.ts";
import { ask } from "../../parts/ask.tsx";
import { deleteKey, restoreKey, saveValue, takeBack } from "../../parts/changes.ts";
import { CopyButton } from "../../parts/command.tsx";
import { SHOWN_SIZE_MAX } from "../../parts/decode_value.ts";
import { findDraft } from "../../drafts.ts";
import { ago, count, id, size, time } from "../../parts/format.ts";
import { Icon } from "../../parts/icons.tsx";
import { keyBytes, keyText } from "../../../base/text/key_text.ts";
import { notify } from "../../parts/notice.tsx";
import { Empty, Problem } from "../../parts/screen.tsx";
import { useShortcuts } from "../../parts/shortcuts.ts";
import { useChangesOf } from "../../parts/use_changes.ts";
import { useLoaded } from "../../parts/use_loaded.ts";
import { Value } from "../../parts/value.tsx";
import { go, href } from "../../route.ts";
import { etcd, explain, mayWrite } from "../../session.ts";
import { KeyEditor, newDraft } from "./key_editor.tsx";

interface Found {
  /** The key's last change, without the value if that is large. Undefined if the key has no history. */
  readonly change: Change | undefined;
  readonly largeSize: number;
}

async function read(key: Uint8Array, revision: bigint, isLargeWanted: boolean, signal: AbortSignal): Promise<Found> {
  const [first] = (await etcd.call(Inspect.listFolder, { prefix: key, limit: 1n, revision }, { signal })).items;
  const largeSize = first?.name.length === 0 ? Number(first.value_size) : 0;
  if (largeSize > SHOWN_SIZE_MAX && !isLargeWanted) {
    return { change: { kv: first.key, is_delete: false, time_ms: 0n }, largeSize };
  }
  const before_revision = revision === 0n ? 0n : revision + 1n;
  const { changes } = await etcd.call(Inspect.history, { key, before_revision, limit: 1n }, { signal });
  return { change: changes[0], largeSize: 0 };
}

export interface KeyViewProps {
  /** The key, as `keyText` formats it. */
  readonly name: string;
  readonly revision: string;
  /** The search text, which the link back to the list preserves. */
  readonly find: string;
}

export function KeyView({ name, revision, find }: KeyViewProps) {
  const key = keyBytes(name);
  const [isLargeWanted, setLargeWanted] = useState(false);
  // The draft is kept apart from the loaded key, so that the editor stays open if the key changes or is deleted.
  const [draft, setDraft] = useState(() => revision === "" ? findDraft(name) : undefined);
  const { value: found, problem, isLoading, reload } = useLoaded(
    (signal) => read(key, BigInt(revision || 0), isLargeWanted, signal),
    [isLargeWanted],
  );
  // Wait for the current load before reloading. Otherwise a key that changes faster than it loads would never update.
  const [isStale, setStale] = useState(false);
  useChangesOf(key, revision === "", () => setStale(true));
  useEffect(() => {
    if (!isStale || isLoading) return;
    setStale(false);
    reload();
  }, [isStale, isLoading]);
  const kv = found?.change?.kv;
  const isThere = kv !== undefined && found?.change?.is_delete === false;
  const mayChange = mayWrite.value && revision === "";
  const isText = isThere && found.largeSize === 0 && newDraft(kv) !== undefined;
  const edit = () => mayChange && isText && setDraft(draft ?? newDraft(kv));
  useShortcuts([
    { keys: "e", text: "Edit the value", run: edit },
    { keys: "h", text: "History of the key", run: () => go("history", { key: name }) },
  ]);

  return (
    <>
      <a class="button back" href={href("keys", { find, folder: name.slice(0, name.lastIndexOf("/") + 1) })}>
        All keys
      </a>
      <div class="title">
        <h2 class="mono wrap">
          <Path name={name} revision={revision} />
        </h2>
        <CopyButton text={name} what="the key" />
      </div>
      <Problem text={problem} />
      {draft !== undefined
        ? <KeyEditor draft={{ ...draft, name }} onClose={() => setDraft(undefined)} />
        : found === undefined
        ? isLoading && <p class="quiet">Loading</p>
        : !isThere
        ? <Gone name={name} change={found.change} revision={revision} />
        : (
          <>
            <Facts kv={kv} change={found.change!} />
            <div class="tools">
              {mayChange && isText && <button type="button" class="primary" onClick={edit}>Edit</button>}
              {mayChange && !isText && <Replace kv={kv} />}
              <a class="button" href={href("history", { key: name })}>History</a>
              <a class="button" href={href("watch", { key: name })}>Watch</a>
              {mayChange && <button type="button" class="push" onClick={() => askToDelete(name, kv)}>Delete</button>}
            </div>
            {found.largeSize > 0
              ? (
                <Empty title={`This value is ${size(found.largeSize)}`}>
                  <button type="button" onClick={() => setLargeWanted(true)}>Load it</button>
                </Empty>
              )
              : <Value keyName={name} value={kv.value} />}
          </>
        )}
    </>
  );
}

/** Replaces a value with an uploaded file. It is offered for values that cannot be edited as text. */
function Replace({ kv }: { readonly kv: KeyValue }) {
  const replace = async (file: File | undefined) => {
    if (file === undefined) return;
    try {
      const revision = await saveValue(kv.key, new Uint8Array(await file.arrayBuffer()), kv.mod_revision);
      if (revision === undefined) {
        return notify("Another client just changed this key, so nothing was written.");
      }
      notify(
        `Saved as revision ${count(revision)}: ${keyText(kv.key)}`,
        () => takeBack(kv.key, revision),
        keyText(kv.key),
      );
    } catch (error) {
      notify(explain(error));
    }
  };
  return (
    <label class="button">
      Replace with a file
      <input type="file" class="hidden" onChange={(event) => replace(event.currentTarget.files?.[0])} />
    </label>
  );
}

/** Shows a key's name as breadcrumbs, with a link for each folder. */
function Path({ name, revision }: { readonly name: string; readonly revision: string }) {
  const parts = name.match(/[^/]+\/?|\//g) ?? [];
  let folder = "";
  return (
    <>
      {parts.map((part, index) => {
        folder += part;
        return index < parts.length - 1
          ? <a key={folder} href={href("keys", { folder, revision })}>{part}</a>
          : <span key={folder}>{part}</span>;
      })}
    </>
  );
}

function Facts({ kv, change }: { readonly kv: KeyValue; readonly change: Change }) {
  return (
    <dl class="facts">
      <div>
        <dt>Changed</dt>
        <dd>{change.time_ms === 0n ? "long ago" : <time title={time(change.time_ms)}>{ago(change.time_ms)}</time>}</dd>
      </div>
      <div>
        <dt>Revision</dt>
        <dd>{count(kv.mod_revision)}</dd>
      </div>
      <div>
        <dt>Version</dt>
        <dd>{count(kv.version)}</dd>
      </div>
      <div>
        <dt>Size</dt>
        <dd>{size(kv.value.length)}</dd>
      </div>
      {kv.lease !== 0n && (
        <div>
          <dt>Lease</dt>
          <dd>
            <a class="mono" href={href("leases", { lease: id(kv.lease) })}>{id(kv.lease)}</a>
          </dd>
        </div>
      )}
    </dl>
  );
}

function Gone({ name, change, revision }: {
  readonly name: string;
  readonly change: Change | undefined;
  readonly revision: string;
}) {
  return (
    <Empty title={revision === "" ? "This key does not exist" : `This key did not exist at revision ${revision}`}>
      {change?.kv !== undefined && (
        <p>
          <Icon name="history" /> It was deleted at revision {count(change.kv.mod_revision)}
          {change.time_ms > 0n && `, ${ago(change.time_ms)}`}. Its <a href={href("history", { key: name })}>history</a>
          {" "}
          still has the last value, which you can restore.
        </p>
      )}
    </Empty>
  );
}

function askToDelete(name: string, kv: KeyValue): void {
  ask({
    title: "Delete this key?",
    text: `${name} will be deleted. You can undo this until the history is compacted.`,
    action: "Delete the key",
    run: async () => {
      const revision = await deleteKey(kv.key, kv.mod_revision);
      if (revision === undefined) {
        return notify("Another client just changed this key, so it was not deleted.");
      }
      notify(`Deleted ${name}`, () => restoreKey(kv.key, revision), name);
    },
  });
}
