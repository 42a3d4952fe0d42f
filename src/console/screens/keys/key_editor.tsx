import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { utf8 } from "../../../base/bytes.ts";
import { parseTtl } from "../../../base/text/duration.ts";
import { Inspect, type KeyValue, KV } from "../../../client/messages/mod.ts";
import { ask } from "../../parts/ask.tsx";
import { afterOwnSaves, savedAs, SavedEarlierError, saveValue } from "../../parts/changes.ts";
import { type Format, formatsOf, SHOWN_SIZE_MAX, shownAs } from "../../../client/inspect/mod.ts";
import { type Draft, dropDraft, findDraft, isTooLargeToStore, keepDraft, REPLACED_REVISION } from "../../drafts.ts";
import { isMinifiedJson, textToEdit, textToSave } from "../../parts/editable_text.ts";
import type { Editor, EditorOptions } from "../../parts/editor.ts";
import { takeFocus } from "../../parts/focus.ts";
import { keyBytes } from "../../../base/text/key_text.ts";
import { shownKey } from "../../parts/names.ts";
import { Choice, Problem } from "../../parts/screen.tsx";
import { useLatest } from "../../parts/use_loaded.ts";
import { useProblem, useUnconfirmed, write, type WriteOptions, type Written } from "../../parts/write.tsx";
import { call } from "../../parts/writer.ts";
import { go } from "../../route.ts";
import { explain } from "../../session.ts";
import { NameField } from "./name_field.tsx";

/** The draft with which editing a key begins. Undefined if its value is not text, or too large. */
export function newDraft({ key, value, mod_revision, lease }: KeyValue): Draft | undefined {
  const [format] = value.length > SHOWN_SIZE_MAX ? ["Hex" as const] : formatsOf(value);
  if (format === "Hex" || format === "Kubernetes") return undefined;
  const text = shownAs(value, "Text");
  const base = { text, revision: String(mod_revision), hasLease: lease !== 0n };
  return { name: shownKey(key), text: textToEdit(text), format, base };
}

/** Calls `save`, after a confirmation if `problem` reports a syntax error. */
function confirmSave(
  problem: string | undefined,
  save: () => Promise<Written | void>,
  options: WriteOptions,
): void {
  if (problem === undefined) return void write(save, options);
  const text = `${problem} Programs that read this key may fail.`;
  ask({ title: "Save invalid text?", text, action: "Save anyway", run: save, unconfirmed: options.unconfirmed });
}

/**
 * Explains why a key disappeared while it was being edited. The text depends on whether the key had a lease, which is
 * read from its history. `hadLease` is the fallback if that history has been compacted.
 */
async function explainGone(key: Uint8Array, hadLease: boolean | undefined): Promise<string> {
  const { changes } = await call(Inspect.history, { key, limit: 2n });
  const last = changes.find(({ is_delete }) => !is_delete);
  return (last === undefined ? hadLease : last.kv!.lease !== 0n)
    ? "This key had a lease, and expired or was deleted while you were editing. Saving again recreates it without a lease, so it never expires."
    : "This key was deleted while you were editing. Saving again recreates it.";
}

function confirmDiscard(draft: Draft | undefined, close: () => void): void {
  if (draft === undefined) return close();
  const run = async () => {
    dropDraft(draft);
    close();
  };
  ask({ title: "Discard your draft?", text: "Your changes have not been saved.", action: "Discard", run });
}

interface EditorBoxProps extends EditorOptions {
  readonly onOpen: (editor: Editor) => void;
  readonly onSave: () => void;
}

function EditorBox({ text, format, theirs, takesFocus, onChange, onOpen, onSave }: EditorBoxProps) {
  const latest = useLatest(onChange);
  const host = useRef<HTMLDivElement>(null);
  const [problem, setProblem] = useState("");
  useEffect(() => {
    let editor: Editor | undefined;
    let isClosed = false;
    import("../../parts/editor.ts").then(({ openEditor }) => {
      if (isClosed) return;
      editor = openEditor(host.current!, {
        text,
        format,
        theirs,
        takesFocus,
        onChange: (text) => latest.current(text),
      });
      onOpen(editor);
    }, (error) => setProblem(explain(error)));
    return () => {
      isClosed = true;
      editor?.close();
    };
  }, [text, theirs]);
  const onKeyDown = (event: KeyboardEvent) => {
    if (!(event.ctrlKey || event.metaKey) || event.key !== "s") return;
    event.preventDefault();
    onSave();
  };
  return (
    <>
      <Problem text={problem} />
      {theirs !== undefined && (
        <div class="sides">
          <span>The value as stored now</span>
          <span>Your value, which Save writes</span>
        </div>
      )}
      <div class="editor" ref={host} onKeyDown={onKeyDown} />
    </>
  );
}

/** `name` is the key whose draft is meant, or undefined for a new key. */
function SizeWarning({ name }: { readonly name?: string }) {
  return isTooLargeToStore(name)
    ? <p role="status">The browser cannot store this draft, so a reload would lose it.</p>
    : null;
}

export interface KeyEditorProps {
  /** The draft of an existing key. */
  readonly draft: Draft;
  readonly onClose: () => void;
}

/** Edits a key and saves it by compare-and-swap. On a conflict, it shows both values side by side. */
export function KeyEditor({ draft, onClose }: KeyEditorProps) {
  const { name, format } = draft;
  const key = keyBytes(name);
  const base = useRef(draft.base!);
  /**
   * The mod revision that a save expects, or 0n if the key is gone. A conflict updates it but not the draft's revision,
   * so a reopened draft shows the conflict again.
   */
  const expected = useRef(BigInt(base.current.revision));
  const [shown, setShown] = useState<{ text: string; theirs?: string }>({ text: draft.text });
  const [problem, setProblem] = useProblem();
  const editor = useRef<Editor | undefined>(undefined);
  const options = { onProblem: setProblem, unconfirmed: useUnconfirmed() };
  const [original] = useState(() => ({ text: textToEdit(base.current.text) }));
  const [isMinified] = useState(() => isMinifiedJson(base.current.text));
  const onChange = (text: string) =>
    text === original.text ? dropDraft(findDraft(name)) : keepDraft({ name, text, format, base: base.current });
  const store = async () => {
    const text = editor.current!.text();
    setProblem("");
    const saved = textToSave(base.current.text, text);
    const result = await saveValue(key, utf8(saved), afterOwnSaves(key, expected.current)).catch((error) => {
      if (error instanceof SavedEarlierError) return error;
      throw error;
    });
    if (result !== undefined && "revision" in result) {
      const { revision } = result;
      base.current = { ...base.current, text: saved, revision: String(revision) };
      expected.current = revision;
      original.text = text;
      // The user may have typed more while the request was under way.
      const latest = findDraft(name)?.text ?? editor.current!.text();
      onChange(latest);
      if (latest === text) onClose();
      return savedAs(result);
    }
    const [now] = (await call(KV.range, { key })).kvs;
    const theirs = now && newDraft(now)?.text;
    const conflict = expected.current === REPLACED_REVISION
      ? "The cluster's data was replaced while you were editing. Compare the values, then save again."
      : now === undefined
      ? await explainGone(key, base.current.hasLease)
      : result !== undefined
      ? `${result.message} Compare it with the stored value, then save again.`
      : theirs === undefined
      ? "Another client saved a value that cannot be shown here while you were editing. Saving again replaces it."
      : "Another client saved this key while you were editing. Merge what you want to keep, then save again.";
    expected.current = now?.mod_revision ?? 0n;
    setShown({ text: editor.current!.text(), theirs: theirs ?? "" });
    return setProblem(conflict);
  };
  const save = () =>
    editor.current && confirmSave(editor.current.problem({ replaces: base.current.text }), store, options);
  return (
    <>
      <Problem text={problem} />
      <EditorBox
        {...shown}
        format={format}
        onChange={onChange}
        onOpen={(opened) => editor.current = opened}
        onSave={save}
      />
      <SizeWarning name={name} />
      <div class="tools">
        <button type="button" class="primary" onClick={save}>Save</button>
        <button type="button" onClick={() => confirmDiscard(findDraft(name), onClose)}>Cancel</button>
        {isMinified && <span class="quiet small">The value is minified JSON and is saved minified.</span>}
        <span class="quiet small push">
          <kbd>Ctrl</kbd> <kbd>S</kbd> saves
        </span>
      </div>
    </>
  );
}

const NEW_FORMATS = ["Text", "JSON", "YAML"] as const satisfies readonly Format[];

/** Parses a TTL into seconds. Returns 0 for an empty text, and undefined for an invalid one. */
function ttlOf(text: string): number | undefined {
  if (text === "") return 0;
  const seconds = parseTtl(text);
  return seconds > 0 ? seconds : undefined;
}

export function NewKey({ folder }: { readonly folder: string }) {
  const [draft] = useState(() => findDraft());
  const [name, setName] = useState(draft?.name ?? folder);
  const [format, setFormat] = useState(NEW_FORMATS.find((format) => format === draft?.format) ?? "Text");
  const [text, setText] = useState(draft?.text ?? "");
  const [ttl, setTtl] = useState(draft?.ttl ?? "");
  const [problem, setProblem] = useProblem();
  const editor = useRef<Editor | undefined>(undefined);
  const options = { onProblem: setProblem, unconfirmed: useUnconfirmed() };
  const keep = (text: string) => {
    const isUntouched = text === "" && ttl === "" && (name === "" || name === folder);
    if (isUntouched) dropDraft(findDraft());
    else keepDraft({ name, text, format, ttl });
  };
  // A layout effect saves the draft at once. `useEffect` waits for the next frame, and never runs if the user leaves
  // before that.
  useLayoutEffect(() => keep(editor.current?.text() ?? text), [name, format, ttl]);
  useLayoutEffect(() => setProblem(""), [name, ttl]);
  const save = () => confirmSave(format === "Text" ? undefined : editor.current?.problem(format), store, options);
  const store = async () => {
    const saved = editor.current?.text() ?? text;
    // An untouched form is refused, since a second Enter on "New key" would submit it. So is a folder alone.
    const isUnnamed = name === "" || (name === folder && (saved === "" || folder.endsWith("/")));
    if (isUnnamed) return setProblem("Enter a name for the key.");
    const key = keyBytes(name);
    const seconds = ttlOf(ttl.trim());
    if (seconds === undefined) {
      return setProblem("The TTL must be a number of seconds or a duration such as 10m, or empty.");
    }
    const made = await saveValue(key, utf8(saved), 0n, { ttl: seconds });
    if (made === undefined) return setProblem("This key already exists. Nothing was changed.");
    const latest = findDraft();
    dropDraft(latest);
    // The user may have typed more while the request was under way.
    if (latest && latest.text !== saved) {
      keepDraft({
        ...latest,
        name: shownKey(key),
        base: { text: saved, revision: String(made.revision), hasLease: seconds > 0 },
      });
    }
    go("keys", { key: shownKey(key) });
    return savedAs(made, `Created ${shownKey(key)}.`);
  };
  return (
    <form
      class="stack grow"
      onSubmit={(event) => {
        event.preventDefault();
        save();
      }}
    >
      <h2>New key</h2>
      <NameField
        label="Name"
        value={name}
        onInput={(event) => setName(event.currentTarget.value)}
        placeholder="app/config/theme"
        ref={takeFocus}
      />
      <label class="field">
        <span>
          TTL <span class="quiet">(the key is deleted after this time, such as 30s or 24h)</span>
        </span>
        <input
          value={ttl}
          onInput={(event) => setTtl(event.currentTarget.value)}
          placeholder="Never expires"
          autocomplete="off"
        />
      </label>
      <Choice
        label="Value format"
        names={NEW_FORMATS}
        chosen={format}
        onChoose={(chosen) => {
          setText(editor.current?.text() ?? text);
          setFormat(chosen);
        }}
      />
      <EditorBox
        key={format}
        text={text}
        format={format}
        takesFocus={false}
        onChange={keep}
        onOpen={(opened) => editor.current = opened}
        onSave={save}
      />
      <Problem text={problem} />
      <SizeWarning />
      <div class="tools">
        <button type="submit" class="primary">Save</button>
        <button type="button" onClick={() => confirmDiscard(findDraft(), () => go("keys", { folder }))}>Cancel</button>
      </div>
    </form>
  );
}
