/** The cases take their commands and values from the manual, so that its recipes are run as written. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";

/** The code blocks of one language between a heading and the next. Throws if there are none. */
export function blocksOf(heading: string, language: "bash" | "sh" | "yaml"): string[] {
  const sections = ["docs/kubernetes.md", "docs/tls.md", "deploy/helm/other-charts.md"]
    .flatMap((page) => readFileSync(join(PROJECT_DIRECTORY, page), "utf8").split(/^##+ /m));
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? "";
  const blocks = Array.from(section.matchAll(new RegExp(`\`\`\`${language}\n(.*?) *\`\`\``, "gs")), ([, text]) => text);
  if (blocks.length === 0) throw new Error(`the manual has no ${language} under "${heading}"`);
  return blocks;
}
