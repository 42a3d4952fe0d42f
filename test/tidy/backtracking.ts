/**
 * A rule for `deno lint`: no regular expression in src may backtrack more than linearly.
 *
 * scslre, the checker behind eslint-plugin-regexp's rules, finds the inputs that repeat one character. `rescansOf` adds those
 * that repeat a word, with the automata of refa. Both analyses are static, so the result does not depend on the machine.
 */

import { JS, NFA } from "refa";
import { analyse, type ParsedLiteral } from "scslre";

type Alternative = ParsedLiteral["pattern"]["alternatives"][number];
type Element = Alternative["elements"][number];

/** The search for a match's start acts like this loop before the expression. */
const SEARCH = "[^]*";

/** Describes each way in which the expression can take more than linear time. */
export function backtrackingOf(source: string, flags: string): string[] {
  const { reports, parsed } = analyse({ source, flags });
  if (reports.length > 0) return reports.map(({ character }) => `a run of ${JSON.stringify(character.pick)}`);
  return [...new Set(pathsOf(parsed.pattern.alternatives).flatMap((path) => rescansOf(path, flags)))];
}

/** Each sequence of elements through the alternatives. Only groups that contain a loop are expanded. */
function pathsOf(alternatives: readonly Alternative[]): Element[][] {
  const expand = (element: Element): Element[][] => {
    if (!/[*+]|,\}/.test(element.raw)) return [[element]];
    if (element.type === "Group" || element.type === "CapturingGroup") return pathsOf(element.alternatives);
    return element.type === "Quantifier" && element.max === 1 ? [[], ...expand(element.element)] : [[element]];
  };
  return alternatives.flatMap(({ elements }) =>
    elements.map(expand).reduce((paths, ends) => paths.flatMap((path) => ends.map((end) => [...path, ...end])), [[]])
  );
}

/**
 * Finds two loops that both match a word which also leads from the first to the second. If the rest can fail, the second loop
 * then scans the text again for each repetition of that word. An assertion between the loops is trusted to prevent that.
 */
function rescansOf(path: readonly Element[], flags: string): string[] {
  const parts = [flags.includes("y") ? "^" : SEARCH, ...path.map(({ raw }) => raw)];
  const loops = [
    0,
    ...path.flatMap((part, index) => part.type === "Quantifier" && part.max === Infinity ? index + 1 : []),
  ];
  const automatonOf = (start: number, end?: number): NFA => {
    const parser = JS.Parser.fromLiteral({ source: `(?:${parts.slice(start, end).join("")})`, flags });
    const { expression, maxCharacter } = parser.parse({ assertions: "disable", backreferences: "disable" });
    return NFA.fromRegex(expression, { maxCharacter });
  };
  return loops.flatMap((first, index) =>
    loops.slice(index + 1).filter((second) => {
      if (parts.slice(first, second).includes("^")) return false;
      const shared = NFA.fromIntersection(automatonOf(first, first + 1), automatonOf(second, second + 1));
      const words = NFA.fromIntersection(shared, automatonOf(first, second + 1));
      words.withoutEmptyWord();
      return !words.isEmpty && !automatonOf(second + 1).test([]);
    }).map((second) => `a text that makes ${parts[second]} start many times`)
  );
}

/** The fields of an ESTree node that the rule reads. */
interface Node {
  readonly name?: string;
  readonly value?: unknown;
  readonly regex?: { pattern: string; flags: string };
  readonly quasis?: readonly { cooked: string }[];
  readonly expressions?: readonly Node[];
  readonly arguments?: readonly Node[];
  readonly callee?: Node;
  readonly object?: Node;
  readonly property?: Node;
  readonly parent?: Node;
  readonly id?: Node;
}

function create(context: { filename: string; report(problem: { node: Node; message: string }): void }) {
  if (!context.filename.startsWith(import.meta.dirname.replace(/test(.)tidy$/, "src$1"))) return {};
  /** The strings and the sources of the expressions that this file has named so far. */
  const constants = new Map<string | undefined, string>();
  const check = (node: Node, source: string, flags: string): void => {
    const [input] = backtrackingOf(source, flags);
    if (input) context.report({ node, message: `This expression takes more than linear time on ${input}.` });
  };
  /** A variable in a template counts as a plain word. */
  const textOf = (node: Node): string | undefined => {
    if (typeof node.value === "string") return node.value;
    if (!node.quasis) return constants.get(node.property?.name === "source" ? node.object!.name : node.name);
    const values = node.expressions!.map((part) => textOf(part) ?? "word");
    return node.quasis.map(({ cooked }, index) => cooked + (values[index] ?? "")).join("");
  };
  const checkCall = (node: Node): void => {
    if (node.callee!.name !== "RegExp") return;
    const texts = node.arguments!.map(textOf);
    if (texts.includes(undefined)) context.report({ node, message: "Use a template, so that it can be checked." });
    else check(node, texts[0]!, texts[1] ?? "");
  };
  return {
    Literal(node: Node): void {
      const name = node.parent?.id?.name;
      if (name) constants.set(name, node.regex?.pattern ?? String(node.value));
      if (node.regex) check(node, node.regex.pattern, node.regex.flags);
    },
    NewExpression: checkCall,
    CallExpression: checkCall,
  };
}

export default { name: "keelson", rules: { "linear-regexp": { create } } };
