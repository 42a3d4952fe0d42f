import { type Signal, signal } from "@preact/signals";
import { useEffect, useMemo, useState } from "preact/hooks";
import { equalBytes } from "../../base/bytes.ts";
import { singleSpan } from "../../base/key_spans.ts";
import { overview } from "../cluster.ts";
import { type Change, type HistoryResponse, Inspect } from "../../client/messages/mod.ts";
import { Kept } from "../kept.ts";
import { restore, savedAs, saveOrFail } from "../parts/changes.ts";
import { Diff } from "../parts/diff.tsx";
import { takeFocus } from "../parts/focus.ts";
import { RETRY_MS } from "../parts/follow.ts";
import { ago, count, size, time } from "../parts/format.ts";
import { keyBytes } from "../../base/text/key_text.ts";
import { Rows } from "../parts/rows.tsx";
import { Empty, Head, Problem } from "../parts/screen.tsx";
import { useChangesOf } from "../parts/use_changes.ts";
import { useEvery } from "../parts/use_loaded.ts";
import { Value } from "../parts/value.tsx";
import { write } from "../parts/write.tsx";
import { go, href, route } from "../route.ts";
import { etcd, explain, isOutage, mayChange } from "../session.ts";
import { commandsOf } from "./history_commands.ts";

const PAGE_LENGTH = 100n;
/** Older pages are loaded to find the selected revision, until the list has this many changes. */
const SOUGHT_CHANGES_MAX = 10_000;

export function History() {
  const key = route.value.getKey("key");
  return (
    <>
      <Head title="History" sub={<span class="mono wrap">{key}</span>} commands={commandsOf(key)}>
        {key !== "" && <a class="button" href={href("keys", { key })}>Current value</a>}
      </Head>
      {key === "" ? <Ask /> : <Changes key={key} name={key} />}
    </>
  );
}

function Ask() {
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    go("history", { key: String(new FormData(event.currentTarget as HTMLFormElement).get("key")) });
  };
  return (
    <div class="body">
      <Empty title="Enter a key to see its history">
        <form class="tools" onSubmit={submit}>
          <input
            class="mono"
            name="key"
            aria-label="Key"
            placeholder="app/config/theme"
            required
            ref={takeFocus}
            spellcheck={false}
          />
          <button type="submit" class="primary">Show its history</button>
        </form>
        <p>
          Or select one in <a href={href("keys")}>Keys</a> and press <kbd>h</kbd>.
        </p>
      </Empty>
    </div>
  );
}

interface Known {
  readonly changes: readonly Change[];
  readonly isWhole: boolean;
  /** Changes before this revision have been compacted. It is 0n if there was no compaction. */
  readonly compactRevision: bigint;
}

/**
 * Merges the newest page of a key's history into the changes that are already loaded. The loaded changes are dropped if
 * the page does not overlap them, or if there was a new compaction.
 */
function withNewest(known: Known | undefined, { changes, more, compact_revision }: HistoryResponse): Known {
  const count = changes.findIndex((change) => isSameChange(change, known?.changes[0]));
  if (known !== undefined && count >= 0 && known.compactRevision === compact_revision) {
    return { ...known, changes: [...changes.slice(0, count), ...known.changes] };
  }
  return { changes, isWhole: !more, compactRevision: compact_revision };
}

/** A revision alone does not identify a change, because a disk that goes back uses it again. */
function isSameChange({ kv, is_delete }: Change, other: Change | undefined): boolean {
  return kv!.mod_revision === other?.kv?.mod_revision && is_delete === other.is_delete &&
    equalBytes(kv!.value, other.kv!.value);
}

function withOlder(known: Known | undefined, last: Change, page: HistoryResponse): Known | undefined {
  const { changes, more, compact_revision } = page;
  // Ignore the page if it was requested twice, or if the list has been reset meanwhile.
  if (known?.changes.at(-1) !== last) return known;
  return { changes: [...known.changes, ...changes], isWhole: !more, compactRevision: compact_revision };
}

/** The loaded changes of the last few keys. */
const histories = new Kept<Signal<Known | undefined>>(3);

function Changes({ name }: { readonly name: string }) {
  const key = useMemo(() => keyBytes(name), [name]);
  const kept = histories.get(name, () => signal(undefined));
  const known = kept.value;
  const [problem, setProblem] = useState("");
  /** Loads the newest page of changes, or the page of changes older than `last`. */
  const load = async (last?: Change) => {
    try {
      const before_revision = last?.kv?.mod_revision ?? 0n;
      const response = await etcd.call(Inspect.history, { key, before_revision, limit: PAGE_LENGTH });
      kept.value = last === undefined ? withNewest(kept.value, response) : withOlder(kept.value, last, response);
      setProblem("");
    } catch (error) {
      setProblem(explain(error));
      if (!isOutage(error)) kept.value = undefined;
    }
  };
  useEffect(() => void load(), [overview.value?.compact_revision]);
  useChangesOf(key, true, load);
  useEvery(RETRY_MS, () => problem !== "" && load());
  const wanted = route.value.getRevision("revision") ?? route.value.get("revision");
  const other = route.value.getRevision("with") ?? "";
  const oldest = known?.changes.at(-1);
  const isSeeking = known?.isWhole === false && known.changes.length < SOUGHT_CHANGES_MAX &&
    // The selected change is compared with the one before it, so that must be loaded too.
    [wanted, other].some((revision) => revision !== "" && Number(revision) <= oldest!.kv!.mod_revision);
  useEffect(() => void (isSeeking && load(oldest)), [isSeeking, oldest, problem]);
  if (known === undefined) {
    return <div class="body">{problem === "" ? <p class="quiet">Loading</p> : <Problem text={problem} />}</div>;
  }
  const { changes } = known;
  if (changes.length === 0) {
    return (
      <div class="body">
        <Empty title="This key has no history">
          <p>
            {known.compactRevision === 0n
              ? "It has never existed."
              : `Changes before revision ${count(known.compactRevision)} were compacted.`}
          </p>
        </Empty>
      </div>
    );
  }
  const found = changes.findIndex(({ kv }) => String(kv!.mod_revision) === wanted);
  const chosen = isSeeking ? found : Math.max(0, found);
  return (
    <div class={`split${wanted === "" ? "" : " chosen"}`}>
      <section class="list" aria-label="Changes">
        <Problem text={problem} />
        <Rows
          label="Changes, newest first"
          scope={name}
          head={
            <>
              <span class="c5">Change</span>
              <span class="push-most">When</span>
              <span>Size</span>
              <span class="c5 number">Revision</span>
            </>
          }
          rows={changes}
          chosen={chosen}
          nameOf={({ kv }) => String(kv!.mod_revision)}
          onChoose={({ kv }) => go("history", { key: name, revision: String(kv!.mod_revision) })}
          onEnd={() => !known.isWhole && load(changes.at(-1))}
          draw={(change) => (
            <>
              <KindOf change={change} />
              <span class="push-most cut quiet">{change.time_ms === 0n ? "" : ago(change.time_ms)}</span>
              <span class="quiet small">{change.is_delete ? "" : size(change.kv!.value.length)}</span>
              <span class="c5 number">{count(change.kv!.mod_revision)}</span>
            </>
          )}
        />
        {!known.isWhole && (
          <p class="foot quiet small">The newest {count(changes.length)} changes. Scroll for older ones.</p>
        )}
        {known.isWhole && known.compactRevision > 0n && (
          <p class="foot quiet small">Changes before revision {count(known.compactRevision)} were compacted.</p>
        )}
      </section>
      <section class="detail" aria-label="Selected change">
        {wanted !== "" && found < 0 && !isSeeking && (
          <Problem text={`Revision ${wanted} is not among the listed changes. This is the newest one.`} />
        )}
        {chosen < 0
          ? <p class="quiet">Loading</p>
          : <ChangeView key={wanted} name={name} known={known} chosen={chosen} other={other} />}
      </section>
    </div>
  );
}

function KindOf({ change }: { readonly change: Change }) {
  if (change.is_delete) return <span class="tag bad c5">Deleted</span>;
  return change.kv!.version === 1n ? <span class="tag good c5">Created</span> : <span class="tag c5">Changed</span>;
}

interface ChangeViewProps {
  readonly name: string;
  readonly known: Known;
  readonly chosen: number;
  /** The revision to compare with, or "" for the previous change. */
  readonly other: string;
}

function ChangeView({ name, known: { changes, compactRevision }, chosen, other }: ChangeViewProps) {
  const change = changes[chosen];
  const { kv, is_delete: isDelete, time_ms: timeMs } = change;
  const revision = String(kv!.mod_revision);
  const found = changes.findIndex(({ kv }) => String(kv!.mod_revision) === other);
  const otherIndex = found < 0 ? chosen + 1 : found;
  const before = changes[otherIndex];
  const now = changes[0];
  const isOld = chosen > 0 && !isDelete;
  const putBack = async () => {
    if (now.is_delete && kv!.lease !== 0n) return await restore([kv!]);
    const saved = await saveOrFail(kv!.key, kv!.value, now.is_delete ? 0n : now.kv!.mod_revision);
    go("history", { key: name });
    return savedAs(saved, `Restored ${name} from revision ${revision}, as revision ${count(saved.revision)}.`);
  };
  return (
    <>
      <a class="button back" href={href("history", { key: name })}>All changes</a>
      <div class="title">
        <h2>
          {isDelete ? "Deleted at" : kv!.version === 1n ? "Created at" : "Changed at"} revision{" "}
          {count(kv!.mod_revision)}
        </h2>
      </div>
      <p class="quiet">{timeMs === 0n ? "Time not recorded" : `${time(timeMs)}, ${ago(timeMs)}`}</p>
      <div class="tools">
        {isOld && mayChange(singleSpan(kv!.key)) && (
          <button
            type="button"
            class="primary"
            onClick={() => write(putBack)}
          >
            Restore this value
          </button>
        )}
        {kv!.mod_revision >= compactRevision && (
          <a class="button" href={href("keys", { key: name, revision })}>All keys at this revision</a>
        )}
      </div>
      {changes.length > 1 && (
        <label class="check">
          Compared with
          <select
            value={before === undefined ? "" : String(before.kv!.mod_revision)}
            onChange={(event) => go("history", { key: name, revision, with: event.currentTarget.value })}
          >
            {before === undefined && <option value="">nothing</option>}
            {changes.map(({ kv }, index) =>
              index === chosen ? null : (
                <option key={kv!.mod_revision} value={String(kv!.mod_revision)}>
                  revision {count(kv!.mod_revision)}
                  {index === chosen + 1 ? ", previous" : index === 0 ? ", latest" : ""}
                </option>
              )
            )}
          </select>
        </label>
      )}
      {before === undefined ? isDelete ? null : <Value keyName={name} value={kv!.value} /> : (
        <Diff
          keyName={name}
          before={before.is_delete ? undefined : before.kv!.value}
          after={isDelete ? undefined : kv!.value}
        />
      )}
    </>
  );
}
