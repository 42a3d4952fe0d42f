import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Kept } from "../kept.ts";
import { indexOf, ListPosition, type NamedRows, type Place, placeOf } from "./list_position.ts";
import { isUsingKeyboard } from "./shortcuts.ts";

/** The number of extra rows rendered above and below the visible ones, so that scrolling shows no gap. */
const OVERSCAN = 12;
/** The row height in rem. It must match the CSS variable --row. */
const ROW_REM = 1.75;
/** The number of lists whose position is kept. */
const POSITIONS_MAX = 100;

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
  /** Tells lists with the same label apart, such as the histories of two keys. Each keeps its own position. */
  readonly scope?: string;
  /** The column headers. They must use the same CSS classes as the cells from `draw`. */
  readonly head: ComponentChildren;
  readonly rows: readonly Row[];
  readonly draw: (row: Row, index: number) => ComponentChildren;
  /** The index of the selected row, or -1 for none. */
  readonly chosen: number;
  readonly onChoose: (row: Row, index: number) => void;
  /** Called when the last rows come into sight. */
  readonly onEnd?: () => void;
  /** Called with the rendered rows whenever they change. */
  readonly onVisible?: (rows: readonly Row[]) => void;
  /** If set, the list is a tree. */
  readonly tree?: TreeProps<Row>;
  /** Returns a unique, stable ID for a row, for lists in which rows come and go. By default the index is used. */
  readonly nameOf?: (row: Row) => string;
  /** Handles key presses that the list ignores. Returns whether it handled the key, or a row index to move to. */
  readonly onKey?: (key: string, row: Row, index: number) => boolean | number;
}

let lists = 0;

const positions = new Kept<ListPosition>(POSITIONS_MAX);

/** A virtualized list, which renders only the visible rows. Its ARIA role is listbox or tree. */
export function Rows<Row>(props: RowsProps<Row>) {
  const name = JSON.stringify([props.label, props.scope]);
  return <List key={name} {...props} position={positions.get(name, () => new ListPosition())} />;
}

function List<Row>(props: RowsProps<Row> & { readonly position: ListPosition }) {
  const { label, head, rows, draw, chosen, onChoose, onEnd, tree, nameOf, position } = props;
  const element = useRef<HTMLDivElement>(null);
  const [id] = useState(() => `rows${++lists}`);
  const [height, setHeight] = useState(600);
  const [, redraw] = useState({});
  const rowHeight = ROW_REM * parseFloat(getComputedStyle(document.documentElement).fontSize);
  const named: NamedRows = { length: rows.length, nameAt: (index) => nameOf?.(rows[index]) ?? String(index) };

  // This is what the document shows. Any other scroll offset comes from the user, whose event may not have arrived yet.
  // A list that a narrow window hides has no offset.
  const drawn = useRef({ named, scrollTop: 0, isHidden: true });
  const isHidden = !element.current?.clientHeight;
  if (!isHidden && !drawn.current.isHidden && element.current!.scrollTop !== drawn.current.scrollTop) {
    position.scrollTo(element.current!.scrollTop / rowHeight, drawn.current.named);
  }
  const top = position.topIn(named);
  const cursorIndex = () => {
    const found = indexOf(named, position.cursor);
    return found < 0 ? Math.min(position.cursor.index, rows.length - 1) : found;
  };
  const active = cursorIndex();

  const move = (index: number) => {
    const next = Math.max(0, Math.min(rows.length - 1, index));
    const shownCount = (element.current!.clientHeight || height) / rowHeight;
    position.cursor = placeOf(named, next);
    position.scrollTo(Math.min(next, Math.max(position.topIn(named), next + 1 - shownCount)), named);
    redraw({});
  };
  useLayoutEffect(() => {
    const list = element.current!;
    if (position.choose(chosen, named)) move(chosen);
    const wanted = position.topIn(named) * rowHeight;
    // An assignment would interrupt smooth scrolling, even if it changed nothing.
    if (Math.abs(list.scrollTop - wanted) >= 1) list.scrollTop = wanted;
    drawn.current = { named, scrollTop: list.scrollTop, isHidden: list.clientHeight === 0 };
  });
  useEffect(() => {
    const list = element.current!;
    const observer = new ResizeObserver(() => setHeight(list.clientHeight));
    observer.observe(list);
    const { activeElement } = document;
    if (isUsingKeyboard() && (activeElement === document.body || activeElement?.id === "main")) list.focus();
    return () => observer.disconnect();
  }, []);

  const shownTop = Math.max(0, Math.min(top, rows.length - height / rowHeight));
  const first = Math.max(0, Math.floor(shownTop) - OVERSCAN);
  const last = Math.min(rows.length, Math.ceil(shownTop + height / rowHeight) + OVERSCAN);
  useEffect(() => {
    if (last >= rows.length) onEnd?.();
  }, [last, rows.length]);
  useEffect(() => props.onVisible?.(rows.slice(first, last)), [rows, first, last]);

  // A click means the row that was under the pointer when the button went down, even if new rows have moved it since.
  const pressed = useRef<Place | undefined>(undefined);
  const onClick = () => {
    const index = pressed.current === undefined ? -1 : indexOf(named, pressed.current);
    pressed.current = undefined;
    if (index < 0) return;
    position.cursor = placeOf(named, index);
    redraw({});
    onChoose(rows[index], index);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.ctrlKey || event.metaKey || event.altKey || rows.length === 0) return;
    // The cursor is read again, because the previous key press may not have been rendered yet.
    const index = Math.max(0, cursorIndex());
    const page = Math.max(1, Math.floor(height / rowHeight) - 1);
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
      onScroll={() => redraw({})}
      onPointerDownCapture={() => pressed.current = undefined}
      onClick={onClick}
    >
      <div role="presentation" style={{ height: `${rows.length * rowHeight}px` }}>
        <div role="presentation" style={{ transform: `translateY(${first * rowHeight}px)` }}>
          {rows.slice(first, last).map((row, offset) => {
            const index = first + offset;
            const depth = tree?.depth(row) ?? 0;
            return (
              <div
                key={named.nameAt(index)}
                id={`${id}-${index}`}
                class={`row${index === active ? " active" : ""}`}
                role={isTree ? "treeitem" : "option"}
                aria-selected={index === chosen}
                aria-level={isTree ? depth + 1 : undefined}
                aria-expanded={tree?.isOpen(row)}
                aria-setsize={tree?.size(row) ?? rows.length}
                aria-posinset={tree?.place(row) ?? index + 1}
                style={isTree ? { paddingInlineStart: `${0.5 + depth}rem` } : undefined}
                onPointerDown={() => pressed.current = placeOf(named, index)}
                // Assistive technology clicks without a pointer.
                onClick={({ detail }) => detail === 0 && (pressed.current = placeOf(named, index))}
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
