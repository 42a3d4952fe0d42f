/** Whether an edit breaks a structured value. Loaded with the editor, since the YAML parser is large. */

import { isCollection, parseAllDocuments } from "yaml";

export type Syntax = "JSON" | "YAML";

/** The syntax in which a stored value is a valid object or list; undefined for other text. */
export function syntaxOf(text: string): Syntax | undefined {
  if (/^\s*[[{]/.test(text) && syntaxProblem(text, "JSON") === undefined) return "JSON";
  return syntaxProblem(text, "YAML") === undefined ? "YAML" : undefined;
}

/** Returns the syntax error, or undefined if the text is valid. */
export function syntaxProblem(text: string, syntax: Syntax): string | undefined {
  try {
    if (syntax === "JSON") return void JSON.parse(text);
    const documents = parseAllDocuments(text, { logLevel: "error" });
    const [error] = documents.flatMap(({ errors }) => errors);
    if (error !== undefined) return error.message.split(":\n")[0];
    // An alias without an anchor is detected only when the document is converted.
    for (const document of documents) document.toJS();
    // Require a mapping or a list, because nearly any text is a valid YAML string.
    return documents.some(({ contents }) => isCollection(contents)) ? undefined : "It is not a mapping or a list";
  } catch (error) {
    return (error as Error).message;
  }
}
