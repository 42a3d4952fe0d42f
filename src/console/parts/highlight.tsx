import type { ComponentChildren } from "preact";
import type { Format } from "../../client/inspect/mod.ts";

/** Longer texts are not highlighted, because each coloured token costs a DOM element. */
const LENGTH_MAX = 60_000;

const JSON_WORDS = /(?<!\\)("(?:[^"\\]|\\.)*")(\s*:)?|\b(?:true|false|null)\b|-?\b\d[\d.eE+-]*/g;
const YAML_WORDS = /^([ \t]*(?:- )*)((?:"[^"\n]*"|[^\s:#"'-][^:\n]*)):(?=\s|$)|(?<=^|\s)#.*$/gm;

/** Highlights the syntax of JSON or YAML. The result is built from text nodes, so a value cannot inject HTML. */
export function highlighted(text: string, format: Format): ComponentChildren {
  if (text.length > LENGTH_MAX || format === "Text" || format === "Hex") return text;
  const pattern = format === "JSON" ? JSON_WORDS : YAML_WORDS;
  const parts: ComponentChildren[] = [];
  let end = 0;
  for (const match of text.matchAll(pattern)) {
    const [all, first, second] = match;
    let start = match.index;
    let word = all;
    let kind = "literal";
    if (format === "JSON") {
      if (first !== undefined && second === undefined) continue;
      if (first !== undefined) {
        word = first;
        kind = "name";
      }
    } else if (second === undefined) kind = "quiet";
    else {
      start = start + first.length;
      word = second;
      kind = "name";
    }
    parts.push(text.slice(end, start), <span class={kind}>{word}</span>);
    end = start + word.length;
  }
  parts.push(text.slice(end));
  return parts;
}
