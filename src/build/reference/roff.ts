/** Text in the language of manual pages (man(7), as groff and mandoc read it). */

/** A letter that is not itself there; hyphens and quotes would come out as other ones, which cannot be pasted. */
const ESCAPES: Readonly<Record<string, string>> = {
  "\\": "\\e",
  "-": "\\-",
  "'": "\\(aq",
  "`": "\\(ga",
  "^": "\\(ha",
  "~": "\\(ti",
};

/** Text as it is. */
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

/** A term, and below it what it means. */
export function entry(term: string, text: string): string {
  return `.TP\n.B ${plain(term)}\n${plain(text)}\n`;
}

/** Lines that stay lines. */
export function verbatim(lines: readonly string[]): string {
  return `.PP\n.nf\n.RS 4\n${lines.map(plain).join("\n")}\n.RE\n.fi\n`;
}
