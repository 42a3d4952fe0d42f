/**
 * The CodeMirror editor, which is loaded on the first edit. It is mounted in a shadow root, because only there does it
 * add its styles in a way that the Content Security Policy allows.
 */

import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { json, jsonParseLinter } from "@codemirror/lang-json";
import { yaml } from "@codemirror/lang-yaml";
import { HighlightStyle, indentOnInput, indentUnit, syntaxHighlighting } from "@codemirror/language";
import { linter } from "@codemirror/lint";
import { MergeView } from "@codemirror/merge";
import { EditorState, type Extension } from "@codemirror/state";
import { drawSelection, EditorView, highlightActiveLine, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import type { Format } from "../../client/inspect/mod.ts";
import { type Syntax, syntaxOf, syntaxProblem } from "./syntax.ts";

const COLOURS = HighlightStyle.define([
  { tag: [tags.propertyName, tags.definition(tags.propertyName)], color: "var(--accent)" },
  { tag: [tags.number, tags.bool, tags.null], color: "var(--good)" },
  { tag: tags.comment, color: "var(--quiet)" },
]);

const THEME = EditorView.theme({
  "&": { height: "100%", color: "var(--text)", backgroundColor: "var(--ground)", fontSize: "var(--code)" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "1.25rem" },
  ".cm-content": { caretColor: "var(--text)" },
  ".cm-cursor": { borderLeftColor: "var(--text)" },
  ".cm-gutters": { color: "var(--quiet)", backgroundColor: "var(--raised)", borderRight: "1px solid var(--line)" },
  ".cm-activeLine, .cm-activeLineGutter": { backgroundColor: "color-mix(in oklab, var(--accent) 7%, transparent)" },
  "&.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground, .cm-selectionBackground": {
    backgroundColor: "color-mix(in oklab, var(--accent) 25%, transparent)",
  },
  ".cm-tooltip": { color: "var(--text)", backgroundColor: "var(--raised)", border: "1px solid var(--line)" },
  "&.cm-merge-a .cm-changedLine": { backgroundColor: "var(--bad-soft)" },
  "&.cm-merge-b .cm-changedLine": { backgroundColor: "var(--good-soft)" },
  "&.cm-merge-a .cm-changedText": { background: "color-mix(in oklab, var(--bad) 25%, transparent)" },
  "&.cm-merge-b .cm-changedText": { background: "color-mix(in oklab, var(--good) 25%, transparent)" },
  // Changed text is not syntax-highlighted, since those colors have too little contrast on the diff's backgrounds.
  ".cm-changedText, .cm-changedText span": { color: "var(--text)" },
});

/**
 * Makes CodeMirror itself insert text that is typed over a selection. The browser would copy the old text's look into
 * an inline style, which the Content Security Policy forbids.
 */
const TYPING = EditorView.domEventHandlers({
  beforeinput(event, view) {
    const { inputType, data } = event as InputEvent;
    if (inputType !== "insertText" || data === null || view.composing || view.state.selection.main.empty) return false;
    event.preventDefault();
    view.dispatch(view.state.replaceSelection(data), { userEvent: "input.type", scrollIntoView: true });
    return true;
  },
});

function extensions(label: string, format: Format): Extension[] {
  return [
    lineNumbers(),
    drawSelection(),
    highlightActiveLine(),
    indentOnInput(),
    indentUnit.of("  "),
    history(),
    // Tab is not bound, so that it moves the focus. Ctrl+] and Ctrl+[ indent.
    keymap.of([...defaultKeymap, ...historyKeymap]),
    format === "JSON" ? [json(), linter(jsonParseLinter())] : format === "YAML" ? yaml() : [],
    syntaxHighlighting(COLOURS),
    EditorView.lineWrapping,
    EditorView.contentAttributes.of({ "aria-label": label }),
    TYPING,
    THEME,
  ];
}

export interface Editor {
  readonly text: () => string;
  /** Returns the text's syntax error, if any. `expected` is a syntax, or the old value from which to infer one. */
  readonly problem: (expected: Syntax | { readonly replaces: string }) => string | undefined;
  readonly close: () => void;
}

export interface EditorOptions {
  readonly text: string;
  readonly format: Format;
  /** A conflicting value from another client. It is shown beside `text`, and its differences can be merged in. */
  readonly theirs?: string;
  /** Whether the editor takes the focus when it opens. Default: true. */
  readonly takesFocus?: boolean;
  readonly onChange: (text: string) => void;
}

function rootOf(host: HTMLElement): ShadowRoot {
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(
    ":host > *, .cm-mergeView, .cm-mergeViewEditors { height: 100%; } .cm-mergeView { overflow: auto; }",
  );
  root.adoptedStyleSheets = [sheet];
  return root;
}

export function openEditor(host: HTMLElement, options: EditorOptions): Editor {
  const { text, format, theirs, takesFocus = true, onChange } = options;
  const root = rootOf(host);
  const listener = EditorView.updateListener.of(({ docChanged, state }) =>
    docChanged && onChange(state.doc.toString())
  );
  if (theirs === undefined) {
    const state = EditorState.create({ doc: text, extensions: [...extensions("Value", format), listener] });
    const view = new EditorView({ state, parent: root, root });
    if (takesFocus) view.focus();
    return editorOf(view, () => view.destroy());
  }
  const merge: MergeView = new MergeView({
    a: { doc: theirs, extensions: [...extensions("Current value", format), EditorState.readOnly.of(true)] },
    b: { doc: text, extensions: [...extensions("Your value", format), listener] },
    parent: root,
    root,
    revertControls: "a-to-b",
    renderRevertControl: () => mergeButton(() => merge.b.focus()),
  });
  merge.b.focus();
  return editorOf(merge.b, () => merge.destroy());
}

/** A button that copies one difference into the user's value. `onKeyPress` runs after a key has activated it. */
function mergeButton(onKeyPress: () => void): HTMLElement {
  const button = document.createElement("button");
  button.type = "button";
  button.textContent = "⇝";
  button.title = button.ariaLabel = "Take their change";
  button.addEventListener("click", ({ detail }) => {
    if (detail > 0) return;
    // CodeMirror listens only for the mouse.
    button.dispatchEvent(new MouseEvent("mousedown", { bubbles: true, cancelable: true }));
    onKeyPress();
  });
  return button;
}

function editorOf(view: EditorView, close: () => void): Editor {
  const text = () => view.state.doc.toString();
  const problem: Editor["problem"] = (expected) => {
    const syntax = typeof expected === "string" ? expected : syntaxOf(expected.replaces);
    const reason = syntax && syntaxProblem(text(), syntax);
    return reason && `The text is not valid ${syntax}. ${reason}.`;
  };
  return { text, problem, close };
}
