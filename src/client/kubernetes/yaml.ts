/** A minimal YAML writer for display. A library would take longer to load than a whole `keelson get` takes. */

export type Value = string | number | boolean | null | Value[] | { [name: string]: Value };

/** Matches strings that need no quotes in YAML. All others are quoted as in JSON, which is valid YAML. */
const PLAIN = /^(?!(?:true|false|null|yes|no|on|off|y|n)$)[a-z_/](?:[\w./@$+-]|:(?=\S)| (?=\w))*$/i;

export function yamlText(value: Value): string {
  return lines(value).join("\n");
}

function lines(value: Value): string[] {
  if (Array.isArray(value) && value.length > 0) {
    return value.flatMap((item) => lines(item).map((line, index) => `${index === 0 ? "- " : "  "}${line}`));
  }
  if (typeof value === "object" && value !== null && Object.keys(value).length > 0) {
    return Object.entries(value).flatMap(([name, inner]) => {
      const key = scalar(name);
      if (typeof inner === "string" && /[^\n]\n/.test(inner) && !/^\s|[^\S\n]\n|\r/.test(inner)) {
        return block(key, inner);
      }
      const shown = lines(inner);
      const isNested = typeof inner === "object" && inner !== null && Object.keys(inner).length > 0;
      if (!isNested) return [`${key}: ${shown[0]}`];
      const indent = Array.isArray(inner) ? "" : "  ";
      return [`${key}:`, ...shown.map((line) => indent + line)];
    });
  }
  return [scalar(value)];
}

/** Formats a multi-line string as a literal block scalar. */
function block(key: string, text: string): string[] {
  const isEnded = text.endsWith("\n");
  const body = (isEnded ? text.slice(0, -1) : text).split("\n");
  return [`${key}: |${isEnded ? "" : "-"}`, ...body.map((line) => line === "" ? "" : `  ${line}`)];
}

function scalar(value: Value): string {
  return typeof value === "string" && PLAIN.test(value) ? value : JSON.stringify(value);
}
