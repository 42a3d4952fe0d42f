import { useEffect, useRef, useState } from "preact/hooks";
import { utf8 } from "../../../base/bytes.ts";
import { type KeyValue, KV } from "../../../client/messages/mod.ts";
import { saveValue, takeBack } from "../../parts/changes.ts";
import { type Format, formatsOf, SHOWN_SIZE_MAX, shownAs } from "../../parts/decode_value.ts";
import { isMinifiedJson, textToEdit, textToSave } from "../../parts/editable_text.ts";
import type { Editor, EditorOptions } from "../../parts/editor.ts";
import { takeFocus } from "../../parts/focus.ts";
import { count } from "../../parts/format.ts";
import { keyBytes, keyText } from "../../../base/key_text.ts";
import { notify } from "../../parts/notice.tsx";
import { Choice, Problem } from "../../parts/screen.tsx";
import { go, href } from "../../route.ts";
import { etcd, explain } from "../../session.ts";

/** Undefined: the value is not text. */
function draftOf(value: Uint8Array): EditorOptions | undefined {
  const [format] = formatsOf(value);
  if (format === "Hex" || format === "Kubernetes") return undefined;
  return { text: textToEdit(shownAs(value, "Text")), format };
}

interface EditorBoxProps extends EditorOptions {
  readonly onOpen: (editor: Editor) => void;
  readonly onSave: () => void;
}

function EditorBox({ text, format, theirs, takesFocus, onOpen, onSave }: EditorBoxProps) {
  const host = useRef<HTMLDivElement>(null);
  const [problem, setProblem] = useState("");
  useEffect(() => {
    let editor: Editor | undefined, isClosed = false;
    import("../../parts/editor.ts").then(({ openEditor }) => {
      if (isClosed) return;
      editor = openEditor(host.current!, { text, format, theirs, takesFocus });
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
      <div class="editor" ref={host} onKeyDown={onKeyDown} />
    </>
  );
}

export interface KeyEditorProps {
  /** As it was when the editing began; editable. */
  readonly kv: KeyValue;
  readonly onClose: () => void;
}

/** Whether a value is text that an editor can take. */
export function isEditable(value: Uint8Array): boolean {
  return value.length <= SHOWN_SIZE_MAX && draftOf(value) !== undefined;
}

/** Saves only over the value that was seen; where another was faster, both are put side by side. */
export function KeyEditor({ kv, onClose }: KeyEditorProps) {
  /** The revision that is to be replaced; 0n: the key is gone. */
  const [base, setBase] = useState(kv.mod_revision);
  const [draft, setDraft] = useState(() => draftOf(kv.value)!);
  const [stored] = useState(() => shownAs(kv.value, "Text"));
  const [problem, setProblem] = useState("");
  const editor = useRef<Editor | undefined>(undefined);
  const save = async () => {
    if (editor.current === undefined) return;
    const text = editor.current.text();
    setProblem("");
    try {
      const value = utf8(textToSave(stored, text));
      const revision = await saveValue(kv.key, value, base);
      if (revision !== undefined) {
        notify(
          `Saved as revision ${count(revision)}: ${keyText(kv.key)}`,
          () => takeBack(kv.key, revision),
          keyText(kv.key),
        );
        return onClose();
      }
      const [now] = (await etcd.call(KV.range, { key: kv.key })).kvs;
      setBase(now?.mod_revision ?? 0n);
      setDraft({ ...draft, text, theirs: now === undefined ? "" : draftOf(now.value)?.text ?? "" });
      setProblem(
        now === undefined
          ? "Another client deleted this key while you were editing. Saving again recreates it."
          : "Another client saved this key while you were editing. Its value is on the left: merge what you want, then save again.",
      );
    } catch (error) {
      setProblem(explain(error));
    }
  };
  return (
    <>
      <Problem text={problem} />
      <EditorBox {...draft} onOpen={(opened) => editor.current = opened} onSave={save} />
      <div class="tools">
        <button type="button" class="primary" onClick={save}>Save</button>
        <button type="button" onClick={onClose}>Cancel</button>
        {isMinifiedJson(stored) && <span class="quiet small">The value is minified JSON and is saved minified.</span>}
        <span class="quiet small push">
          <kbd>Ctrl</kbd> <kbd>S</kbd> saves
        </span>
      </div>
    </>
  );
}

const NEW_FORMATS = ["Text", "JSON", "YAML"] as const satisfies readonly Format[];

export function NewKey({ folder }: { readonly folder: string }) {
  const [name, setName] = useState(folder);
  const [format, setFormat] = useState<(typeof NEW_FORMATS)[number]>("Text");
  const [text, setText] = useState("");
  const [problem, setProblem] = useState("");
  const editor = useRef<Editor | undefined>(undefined);
  const save = async () => {
    try {
      if (name === "") return setProblem("Enter a name for the key.");
      const key = keyBytes(name);
      const revision = await saveValue(key, utf8(editor.current?.text() ?? ""), 0n);
      if (revision === undefined) return setProblem("This key already exists. Nothing was changed.");
      notify(`Created ${name}.`, () => takeBack(key, revision), name);
      go("keys", { key: name });
    } catch (error) {
      setProblem(explain(error));
    }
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
      <label class="field">
        <span>Name</span>
        <input
          class="mono"
          value={name}
          onInput={(event) => setName(event.currentTarget.value)}
          placeholder="app/config/theme"
          autocomplete="off"
          spellcheck={false}
          ref={takeFocus}
        />
      </label>
      <Choice
        label="Value format"
        names={NEW_FORMATS}
        chosen={format}
        onChoose={(chosen) => {
          setText(editor.current?.text() ?? "");
          setFormat(chosen);
        }}
      />
      <EditorBox
        key={format}
        text={text}
        format={format}
        takesFocus={false}
        onOpen={(opened) => editor.current = opened}
        onSave={save}
      />
      <Problem text={problem} />
      <div class="tools">
        <button type="submit" class="primary">Save</button>
        <a class="button" href={href("keys", { folder })}>Cancel</a>
      </div>
    </form>
  );
}
