import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { isUsingKeyboard } from "./shortcuts.ts";
import { useLatest } from "./use_loaded.ts";

/** The number of extra rows rendered above and below the visible ones, so that scrolling shows no gap. */
const OVERSCAN = 12;
/** The row height in rem. It must match the CSS variable --row. */
const ROW_REM = 1.75;

export interface TreeProps<Row> {
  readonly depth: (row: Row) => number;
  /** Returns undefined for a row that cannot be expanded. */
  readonly isOpen: (row: Row) => boolean | undefined;
  /** Returns the row's 1-based position within its folder. */
  readonly place: (row: Row) => number;
  /** Returns the number of rows in the same folder, or -1 if it is not known yet. */
  readonly size: (row: Row) => number;
}

export interface RowsProps<Row> {
  readonly label: string;
  /** The column headers. They must use the same CSS classes as the cells from `draw`. */
  readonly head: ComponentChildren;
  readonly rows: readonly Row[];
  readonly draw: (row: Row, index: number) => ComponentChildren;
  /** The index of the selected row, or -1 for none. */
  readonly chosen: number;
  readonly onChoose: (row: Row, index: number) => void;
  /** Called when the last rows come into sight. */
  readonly onEnd?: () => void;
  /** If set, the list is a tree. */
  readonly tree?: TreeProps<Row>;
  /** Returns a stable ID for a row, for lists in which rows are added or removed. By default the index is used. */
  readonly nameOf?: (row: Row) => string;
  /** Handles key presses that the list ignores. Returns whether it handled the key, or a row index to move to. */
  readonly onKey?: (key: string, row: Row, index: number) => boolean | number;
}

let lists = 0;

/** Returns the current index of a remembered row, which changes when rows are added or removed before it. */
function findAgain<Row>(
  { index, name }: { readonly index: number; readonly name: string },
  rows: readonly Row[],
  nameOf: ((row: Row) => string) | undefined,
): number {
  if (nameOf === undefined || name === "" || (index < rows.length && nameOf(rows[index]) === name)) return index;
  const found = rows.findIndex((row) => nameOf(row) === name);
  return found < 0 ? Math.min(index, rows.length - 1) : found;
}

/** A virtualized list, which renders only the visible rows. Its ARIA role is listbox or tree. */
export function Rows<Row>(props: RowsProps<Row>) {
  const { label, head, rows, draw, chosen, onChoose, onEnd, tree, nameOf } = props;
  const element = useRef<HTMLDivElement>(null);
  const [id] = useState(() => `rows${++lists}`);
  const [view, setView] = useState({ top: 0, height: 600 });
  const [place, setPlace] = useState({ index: Math.max(0, chosen), name: "" });
  const latest = useLatest(props);
  const active = findAgain(place, rows, nameOf);
  const rowHeight = ROW_REM * parseFloat(getComputedStyle(document.documentElement).fontSize);

  useEffect(() => {
    const list = element.current!;
    const look = () => setView({ top: list.scrollTop, height: list.clientHeight });
    const observer = new ResizeObserver(look);
    observer.observe(list);
    list.addEventListener("scroll", look, { passive: true });
    const { activeElement } = document;
    if (isUsingKeyboard() && (activeElement === document.body || activeElement?.id === "main")) list.focus();
    return () => observer.disconnect();
  }, []);
  useLayoutEffect(() => {
    if (chosen >= 0) move(chosen);
  }, [chosen]);

  // Adjust the scroll position when rows are added or removed above, so that the visible rows stay in place.
  const seen = useRef({ index: 0, name: "" });
  useLayoutEffect(() => {
    const list = element.current!;
    const index = Math.floor(list.scrollTop / rowHeight);
    const now = seen.current.index > 0 ? findAgain(seen.current, rows, nameOf) : index;
    if (now !== seen.current.index) list.scrollTop += (now - seen.current.index) * rowHeight;
  }, [rows]);
  useLayoutEffect(() => {
    const index = Math.floor(view.top / rowHeight);
    seen.current = { index, name: index < rows.length ? nameOf?.(rows[index]) ?? "" : "" };
  }, [rows, view.top]);

  const first = Math.max(0, Math.floor(view.top / rowHeight) - OVERSCAN);
  const last = Math.min(rows.length, Math.ceil((view.top + view.height) / rowHeight) + OVERSCAN);
  useEffect(() => {
    if (last >= rows.length) onEnd?.();
  }, [last, rows.length]);

  const setActive = (index: number) => {
    const row = latest.current.rows[index];
    setPlace({ index, name: row === undefined ? "" : nameOf?.(row) ?? "" });
  };
  const move = (index: number) => {
    const next = Math.max(0, Math.min(latest.current.rows.length - 1, index));
    setActive(next);
    const list = element.current!;
    const top = next * rowHeight;
    if (top < list.scrollTop) list.scrollTop = top;
    else if (top + rowHeight > list.scrollTop + list.clientHeight) list.scrollTop = top + rowHeight - list.clientHeight;
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.ctrlKey || event.metaKey || event.altKey || rows.length === 0) return;
    const index = Math.min(active, rows.length - 1);
    const page = Math.max(1, Math.floor(view.height / rowHeight) - 1);
    const steps: Record<string, number> = {
      ArrowDown: index + 1,
      ArrowUp: index - 1,
      PageDown: index + page,
      PageUp: index - page,
      Home: 0,
      End: rows.length - 1,
    };
    if (event.key in steps) move(steps[event.key]);
    else if (event.key === "Enter" || event.key === " ") onChoose(rows[index], index);
    else {
      const done = props.onKey?.(event.key, rows[index], index) ?? false;
      if (done === false) return;
      if (typeof done === "number") move(done);
    }
    event.preventDefault();
  };

  const isTree = tree !== undefined;
  const activeId = active >= first && active < last ? `${id}-${active}` : undefined;
  const list = (
    <div
      ref={element}
      class="rows"
      role={isTree ? "tree" : "listbox"}
      aria-label={label}
      aria-activedescendant={activeId}
      tabIndex={0}
      onKeyDown={onKeyDown}
    >
      <div role="presentation" style={{ height: `${rows.length * rowHeight}px` }}>
        <div role="presentation" style={{ transform: `translateY(${first * rowHeight}px)` }}>
          {rows.slice(first, last).map((row, offset) => {
            const index = first + offset;
            const depth = tree?.depth(row) ?? 0;
            return (
              <div
                key={index}
                id={`${id}-${index}`}
                class={`row${index === active ? " active" : ""}`}
                role={isTree ? "treeitem" : "option"}
                aria-selected={index === chosen}
                aria-level={isTree ? depth + 1 : undefined}
                aria-expanded={tree?.isOpen(row)}
                aria-setsize={tree?.size(row) ?? rows.length}
                aria-posinset={tree?.place(row) ?? index + 1}
                style={isTree ? { paddingInlineStart: `${0.5 + depth}rem` } : undefined}
                onClick={() => {
                  setActive(index);
                  onChoose(row, index);
                }}
              >
                {draw(row, index)}
              </div>
            );
          })}
        </div>
      </div>
    </div>
  );
  // An ARIA listbox has no column headers, so they are hidden from screen readers, which read each row as one text.
  return (
    <>
      <div class="row-heads" aria-hidden="true">{head}</div>
      {list}
    </>
  );
}
