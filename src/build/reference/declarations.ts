/**
 * Reads the declaration files that the compiler writes. Their layout is fixed: one member per line, indented by four.
 */

export interface Declared {
  /** The source without `export`, `declare` and the final semicolon. A class or interface has only its first line. */
  readonly text: string;
  readonly comment: string;
}

export interface Declaration extends Declared {
  readonly name: string;
  /** The properties and methods of a class or an interface. Undefined for other declarations. */
  readonly members: readonly Declared[] | undefined;
}

const DECLARATION = /^(?:class|interface|type|function|const) (\w+)/;

export function declarationsOf(file: string): Declaration[] {
  return partsOf(file).flatMap(({ text, comment }) => {
    const name = DECLARATION.exec(text)?.[1];
    if (name === undefined) return [];
    if (!/^(?:class|interface) /.test(text)) return { name, text, comment, members: undefined };
    const [first, ...body] = text.split("\n");
    const members = partsOf(body.slice(0, -1).map((line) => line.slice(4)).join("\n"));
    return { name, text: first.replace(/ \{$/, ""), comment, members };
  });
}

/**
 * Splits a text into declarations, each with the doc comment above it. A declaration begins at a line that is not
 * indented and does not start with "}".
 */
function partsOf(text: string): Declared[] {
  let comment = "";
  return text.split(/\n(?=[^\s}])/).flatMap((part) => {
    if (part.startsWith("/**")) {
      comment = part.replace(/^\/\*\*|\*\/\s*$/g, "").replace(/^ \* ?/gm, "").trim();
      return [];
    }
    const declared = { text: part.trim().replace(/^(?:export )?(?:declare )?|;$/g, ""), comment };
    comment = "";
    return declared;
  });
}
