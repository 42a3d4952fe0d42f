import { useEffect, useState } from "preact/hooks";
import { singleSpan } from "../../../base/key_spans.ts";
import { type Change, Inspect, type KeyValue } from "../../../client/messages/mod.ts";
import { overview } from "../../cluster.ts";
import { ask } from "../../parts/ask.tsx";
import { restore, savedAs, saveOrFail, transfer } from "../../parts/changes.ts";
import { CopyButton } from "../../parts/command.tsx";
import { SHOWN_SIZE_MAX } from "../../../client/inspect/mod.ts";
import { findDraft } from "../../drafts.ts";
import { ago, count, id, size, time } from "../../parts/format.ts";
import { Icon } from "../../parts/icons.tsx";
import { keyBytes } from "../../../base/text/key_text.ts";
import { shownKey } from "../../parts/names.ts";
import { Empty, Fact, Problem } from "../../parts/screen.tsx";
import { useShortcuts } from "../../parts/shortcuts.ts";
import { useChangesOf } from "../../parts/use_changes.ts";
import { useLoaded } from "../../parts/use_loaded.ts";
import { Value } from "../../parts/value.tsx";
import { go, href, route } from "../../route.ts";
import { etcd, mayChange, permitted } from "../../session.ts";
import { KeyEditor, newDraft } from "./key_editor.tsx";
import { NameField } from "./name_field.tsx";

interface Found {
  /** The key's last change, without the value if that is large. Undefined if the key has no history. */
  readonly change: Change | undefined;
  readonly largeSize: number;
  /** Whether the history has an earlier change. A compaction may have left only a key's deletion. */
  readonly hasEarlier?: boolean;
}

async function read(key: Uint8Array, revision: bigint, isLargeWanted: boolean, signal: AbortSignal): Promise<Found> {
  const [first] = (await etcd.call(Inspect.listFolder, { prefix: key, limit: 1n, revision }, { signal })).items;
  const largeSize = first?.name.length === 0 ? Number(first.value_size) : 0;
  if (largeSize > SHOWN_SIZE_MAX && !isLargeWanted) {
    return { change: { kv: first.key, is_delete: false, time_ms: 0n }, largeSize };
  }
  const before_revision = revision === 0n ? 0n : revision + 1n;
  const { changes, more } = await etcd.call(Inspect.history, { key, before_revision, limit: 1n }, { signal });
  return { change: changes[0], largeSize: 0, hasEarlier: more };
}

export interface KeyViewProps {
  /** The key, as `shownKey` formats it. */
  readonly name: string;
  readonly revision: string;
}

export function KeyView({ name, revision }: KeyViewProps) {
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
  useEffect(() => void (found?.change?.is_delete && setStale(true)), [overview.value?.compact_revision]);
  useEffect(() => {
    if (!isStale || isLoading) return;
    setStale(false);
    reload();
  }, [isStale, isLoading]);
  const kv = found?.change?.kv;
  const isThere = kv !== undefined && found?.change?.is_delete === false;
  const mayEdit = revision === "" && mayChange(singleSpan(key));
  const mayCopy = revision === "" && permitted("write").length > 0;
  const isText = isThere && found.largeSize === 0 && newDraft(kv) !== undefined;
  const edit = () => mayEdit && isText && setDraft(draft ?? newDraft(kv));
  const { get } = route.value;
  const folder = name.slice(0, name.lastIndexOf("/") + 1);
  useShortcuts([
    { keys: "e", text: "Edit the value", run: edit },
    { keys: "h", text: "History of the key", run: () => go("history", { key: name }) },
  ]);

  return (
    <>
      <a class="button back" href={href("keys", { find: get("find"), values: get("values"), folder, revision })}>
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
        ? <Gone name={name} found={found} revision={revision} />
        : (
          <>
            <Facts kv={kv} change={found.change!} valueSize={found.largeSize || kv.value.length} />
            <div class="tools">
              {mayEdit && isText && <button type="button" class="primary" onClick={edit}>Edit</button>}
              {mayEdit && !isText && <Replace kv={kv} />}
              <a class="button" href={href("history", { key: name })}>History</a>
              <a class="button" href={href("watch", { key: name })}>Watch</a>
              {mayEdit && <button type="button" onClick={() => askToTransfer(name, kv, "Rename")}>Rename</button>}
              {mayCopy && <button type="button" onClick={() => askToTransfer(name, kv, "Duplicate")}>Duplicate</button>}
              {mayEdit && <button type="button" class="push" onClick={() => askToDelete(name, kv)}>Delete</button>}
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
  const confirm = (input: HTMLInputElement) => {
    const file = input.files?.[0];
    // Otherwise choosing the same file again would raise no event.
    input.value = "";
    if (file === undefined) return;
    ask({
      title: "Replace the value?",
      text: `${shownKey(kv.key)} will hold the ${size(file.size)} of ${file.name}.`,
      action: "Replace the value",
      run: async () => savedAs(await saveOrFail(kv.key, new Uint8Array(await file.arrayBuffer()), kv.mod_revision)),
    });
  };
  return (
    <label class="button">
      Replace with a file
      <input type="file" class="hidden" onChange={(event) => confirm(event.currentTarget)} />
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

function Facts(
  { kv, change, valueSize }: { readonly kv: KeyValue; readonly change: Change; readonly valueSize: number },
) {
  return (
    <dl class="facts">
      <Fact name="Changed">
        {change.time_ms === 0n ? "unknown" : <time title={time(change.time_ms)}>{ago(change.time_ms)}</time>}
      </Fact>
      <Fact name="Revision">{count(kv.mod_revision)}</Fact>
      <Fact name="Version">{count(kv.version)}</Fact>
      <Fact name="Size">{size(valueSize)}</Fact>
      {kv.lease !== 0n && (
        <Fact name="Lease">
          <a class="mono" href={href("leases", { lease: id(kv.lease) })}>{id(kv.lease)}</a>
        </Fact>
      )}
    </dl>
  );
}

function Gone({ name, found: { change, hasEarlier }, revision }: {
  readonly name: string;
  readonly found: Found;
  readonly revision: string;
}) {
  return (
    <Empty title={revision === "" ? "This key does not exist" : `This key did not exist at revision ${revision}`}>
      {change?.kv !== undefined && (
        <p>
          <Icon name="history" /> It was deleted at revision {count(change.kv.mod_revision)}
          {change.time_ms > 0n && `, ${ago(change.time_ms)}`}. {hasEarlier
            ? (
              <>
                Its <a href={href("history", { key: name })}>history</a>{" "}
                still has the last value, which you can restore.
              </>
            )
            : "Its last value has been compacted."}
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
      const { before } = await saveOrFail(kv.key, undefined, kv.mod_revision);
      return { text: `Deleted ${name}`, undo: { of: name, run: () => restore([before!]) } };
    },
  });
}

function askToTransfer(name: string, { key, mod_revision, lease }: KeyValue, action: "Rename" | "Duplicate"): void {
  const isMove = action === "Rename";
  ask({
    title: `${action} this key`,
    text: `No existing key is overwritten. The history stays with ${name}.`,
    action,
    fields: (
      <>
        <NameField label="New name" name="to" defaultValue={name} required />
        {lease !== 0n && (
          <label class="check">
            <input type="checkbox" name="lease" defaultChecked={isMove} /> Keep the lease; otherwise it never expires
          </label>
        )}
      </>
    ),
    run: async (field) => {
      const to = keyBytes(field("to"));
      const other = shownKey(to);
      if (other === name) throw new Error("Enter another name.");
      if (other.endsWith("/") && !name.endsWith("/")) throw new Error("Enter a name after the folder.");
      const saved = await transfer(key, mod_revision, to, { isMove, lease: field("lease") ? lease : 0n });
      go("keys", { key: other });
      if (!isMove) return savedAs(saved, `Created ${other} as a copy of ${name}.`);
      const run = () =>
        transfer(to, saved.revision, key, { isMove, lease, held: saved.value }).then(() => go("keys", { key: name }));
      return { text: `Renamed ${name} to ${other}.`, undo: { of: name, run } };
    },
  });
}
