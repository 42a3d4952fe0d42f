import { useEffect, useMemo, useRef } from "preact/hooks";
import { prefixSpan } from "../../../base/key_spans.ts";
import { PrefixCheck } from "../../../client/rollback/mod.ts";
import { overview } from "../../cluster.ts";
import { Kept } from "../../kept.ts";
import { keelson } from "../../parts/command.tsx";
import { ask } from "../../parts/ask.tsx";
import { deleteBelow } from "../../parts/attempts/mod.ts";
import { countBelow, restoreBelow } from "../../parts/changes.ts";
import { count, counted, size } from "../../parts/format.ts";
import { Icon } from "../../parts/icons.tsx";
import { keyBytes } from "../../../base/text/key_text.ts";
import { shownKey } from "../../parts/names.ts";
import { notify } from "../../parts/notice.tsx";
import { Rows } from "../../parts/rows.tsx";
import { Empty, Problem } from "../../parts/screen.tsx";
import { useEvery } from "../../parts/use_loaded.ts";
import { go, href } from "../../route.ts";
import { etcd, explain, mayChange, permitted, who, writeCount } from "../../session.ts";
import { isRest, type Node, type Rest, type Row, Tree } from "./tree.ts";

/** How often the open folders are reloaded while the keys or the permissions change. */
const REFRESH_MS = 1500;

/** To delete a folder with more keys than this, the user must type its name. */
const ONE_CLICK_KEYS_MAX = 10n;

export interface KeyTreeProps {
  /** The selected key or folder. */
  readonly chosen: string;
  /** The revision to show, or "" for the current state. */
  readonly revision: string;
}

/** The trees of the present and of a few past revisions, with their open folders. */
const trees = new Kept<Tree>(4);

export function KeyTree({ chosen, revision }: KeyTreeProps) {
  const tree = trees.get(revision, () => new Tree(BigInt(revision || 0)));
  const rows = tree.rows.value;
  const chosenIndex = useMemo(
    () => chosen === "" ? -1 : rows.findIndex((row) => !isRest(row) && row.text === chosen),
    [rows, chosen],
  );
  const newest = revision === "" ? overview.value?.revision : undefined;
  const state = JSON.stringify([String(newest), permitted("read")]);
  const refreshed = useRef("");
  useEvery(REFRESH_MS, () => {
    if (state !== refreshed.current) tree.invalidate();
    refreshed.current = state;
    tree.refresh();
  });
  useEffect(() => {
    tree.invalidate();
    tree.refresh();
  }, [writeCount.value]);
  // A row that is already shown is left as it is, since the click that chose a folder may have closed it.
  useEffect(() => void (chosenIndex < 0 && tree.reveal(chosen)), [chosen]);
  const onVisible = (visible: readonly Row[]) => {
    tree.setVisible(visible);
    // A failed load is repeated only by the timer.
    if (tree.problem === "") tree.refresh();
  };

  const jump = async (event: SubmitEvent) => {
    event.preventDefault();
    const to = shownKey(keyBytes(String(new FormData(event.currentTarget as HTMLFormElement).get("to"))));
    tree.invalidate();
    const node = await tree.reveal(to);
    // A folder can be chosen even if it has no keys, so that its deletion can be rolled back.
    if (to.endsWith("/")) return go("keys", { folder: to, revision });
    if (node?.text !== to && tree.problem === "") {
      notify(`There is no key ${to}.${node === undefined ? "" : ` The nearest is ${node.text}.`}`);
    }
    if (node !== undefined) go("keys", { [node.keyCount > 0n ? "folder" : "key"]: node.text, revision });
  };
  const choose = (row: Row) => {
    if (isRest(row)) return void (row.isEarlier ? tree.rewind(row.folder) : tree.load(row.folder));
    if (row.keyCount > 0n) {
      tree.toggle(row.text);
      return go("keys", { folder: row.text, revision });
    }
    go("keys", { key: row.text, revision });
  };
  const onKey = (name: string, row: Row, index: number): boolean | number => {
    const isOpen = !isRest(row) && row.keyCount > 0n && tree.isOpen(row.text);
    if (name === "ArrowRight" && !isRest(row) && row.keyCount > 0n) {
      if (isOpen) return index + 1;
      tree.toggle(row.text, true);
      return true;
    }
    if (name !== "ArrowLeft") return false;
    if (isOpen) {
      tree.toggle(row.text, false);
      return true;
    }
    const parent = rows.findLastIndex((other, at) => at < index && !isRest(other) && other.depth === row.depth - 1);
    return parent < 0 ? true : parent;
  };

  const hasKeys = chosenIndex >= 0 && (rows[chosenIndex] as Node).keyCount > 0n;
  const span = prefixSpan(keyBytes(chosen));
  const parent = chosen.slice(0, chosen.lastIndexOf("/") + 1);
  return (
    <section class="list" aria-label="All keys">
      <div class="tools">
        <span class="quiet">{tree.keyCount.value < 0n ? "Loading" : counted(tree.keyCount.value, "key")}</span>
        {(hasKeys || (chosenIndex < 0 && chosen.endsWith("/"))) && revision === "" && (
          <span class="tools push">
            <a class="button plain" href={href("watch", { prefix: chosen })}>Watch</a>
            {mayChange(span) && (
              <a class="button plain" href={href("keys", { folder: chosen, rollback: "1" })}>Rollback</a>
            )}
            {hasKeys && mayChange(span) && (
              <button type="button" onClick={() => askToDelete(chosen)}>Delete folder</button>
            )}
          </span>
        )}
      </div>
      <form class="tools" onSubmit={jump}>
        <input
          key={parent}
          class="mono grow"
          name="to"
          aria-label="Jump to a key"
          placeholder="Jump to a key"
          defaultValue={parent}
          required
          autocomplete="off"
          spellcheck={false}
        />
        <button type="submit">Jump</button>
      </form>
      <Problem text={tree.problem} />
      {tree.keyCount.value === 0n && rows.length === 0 ? <NoKeys /> : (
        <Rows
          label="Keys"
          scope={revision}
          head={
            <>
              <span>Name</span>
              <span class="push">Keys or size</span>
            </>
          }
          rows={rows}
          chosen={chosenIndex}
          onChoose={choose}
          onKey={onKey}
          onVisible={onVisible}
          nameOf={(row) => isRest(row) ? `${row.folder}\n${row.isEarlier}` : `${row.depth} ${row.text}`}
          tree={{
            depth: ({ depth }) => depth,
            isOpen: (row) => isRest(row) || row.keyCount === 0n ? undefined : tree.isOpen(row.text),
            place: (row) => isRest(row) ? 1 : row.place,
            size: (row) => isRest(row) ? -1 : tree.sizeOf(row),
          }}
          draw={(row) =>
            isRest(row)
              ? row.isEarlier
                ? <span class="quiet cut">Earlier keys are skipped. Show them</span>
                : <More rest={row} tree={tree} />
              : <NodeRow node={row} isOpen={tree.isOpen(row.text)} />}
        />
      )}
    </section>
  );
}

/** The last row of a partly loaded folder. It mounts when the user scrolls near it, and then loads the next page. */
function More({ rest, tree }: { readonly rest: Rest; readonly tree: Tree }) {
  useEffect(() => {
    if (rest.problem === "") tree.load(rest.folder);
  }, [rest.folder]);
  return <span class="quiet cut">{rest.problem || "Loading"}</span>;
}

function NodeRow({ node, isOpen }: { readonly node: Node; readonly isOpen: boolean }) {
  const isFolder = node.keyCount > 0n;
  return (
    <>
      {isFolder ? <Icon name="folder" class={isOpen ? "turned" : ""} /> : <span class="indent" />}
      <span class="mono cut">{node.name || <span class="quiet">(the folder’s own name)</span>}</span>
      <span class="quiet small push">{isFolder ? count(node.keyCount) : size(node.valueSize)}</span>
    </>
  );
}

function NoKeys() {
  if (!who.value!.is_admin) return <Empty title="There are no keys that you may read" />;
  return (
    <Empty title="There are no keys yet">
      <p>Create the first one here, or from a terminal:</p>
      <pre class="code" tabIndex={0}>{keelson()} put greeting "good morning"</pre>
      {permitted("write").length > 0 && (
        <button
          type="button"
          class="primary"
          onClick={() => go("keys", { new: "1" })}
        >
          New key
        </button>
      )}
    </Empty>
  );
}

async function askToDelete(folder: string): Promise<void> {
  const prefix = keyBytes(folder);
  try {
    const [{ keyCount, countedAt }, check] = await Promise.all([countBelow(prefix), PrefixCheck.in(etcd, prefix)]);
    const keys = counted(keyCount, "key");
    ask({
      title: `Delete ${folder}?`,
      text: `${keys} below it will be deleted. The next notice offers Undo. After that, the command keelson rollback ` +
        `can restore the folder until the history is compacted. ${check.doubt(false) ?? ""}`,
      action: `Delete ${keys}`,
      confirmation: keyCount > ONE_CLICK_KEYS_MAX ? folder : undefined,
      run: async () => {
        const { deleted, revision } = await deleteBelow(prefix, countedAt);
        go("keys");
        const text = `Deleted ${counted(deleted, "key")} below ${folder}`;
        const advice = `To roll the folder back later, use keelson rollback with --to-revision ${revision}.`;
        return { text: `${text}. ${advice}`, undo: { of: folder, run: () => restoreBelow(prefix, revision), advice } };
      },
    });
  } catch (error) {
    notify(explain(error));
  }
}
