/** Writes roff, the markup of man pages (man(7), as groff and mandoc read it). */

/** Characters that roff would interpret. Hyphens and quotes would become typographic ones, which cannot be pasted. */
const ESCAPES: Readonly<Record<string, string>> = {
  "\\": "\\e",
  "-": "\\-",
  "'": "\\(aq",
  "`": "\\(ga",
  "^": "\\(ha",
  "~": "\\(ti",
};

/** Escapes text so that roff shows it literally. */
export function plain(text: string): string {
  return text.replace(/[\\\-'`^~]/g, (letter) => ESCAPES[letter]).replace(/^\./gm, "\\&.");
}

export function section(title: string): string {
  return `.SH ${title.toUpperCase()}\n`;
}

export function subsection(title: string): string {
  return `.SS "${plain(title)}"\n`;
}

export function paragraph(text: string): string {
  return `.PP\n${plain(text)}\n`;
}

/** Formats a term with its indented definition. */
export function entry(term: string, text: string): string {
  return `.TP\n.B ${plain(term)}\n${plain(text)}\n`;
}

/** Formats an indented block that keeps its line breaks. */
export function verbatim(lines: readonly string[]): string {
  return `.PP\n.nf\n.RS 4\n${lines.map(plain).join("\n")}\n.RE\n.fi\n`;
}
