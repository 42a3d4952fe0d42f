/**
 * A rule for `deno lint`: a `const` or `let` has one declarator. Deno's `single-var-declarator` has no fix, and also rejects
 * the head of a `for` loop, where several declarators keep the variables out of the enclosing scope.
 */

type Range = readonly [start: number, end: number];

/** The fields of an ESTree `VariableDeclaration` that the rule reads. */
interface Declaration {
  readonly range: Range;
  readonly declarations: readonly { readonly range: Range }[];
  readonly parent: { readonly type: string; readonly range: Range };
}

interface Fixer {
  replaceTextRange(range: Range, text: string): unknown;
}

interface Context {
  readonly sourceCode: { readonly text: string };
  report(problem: { node: Declaration; message: string; fix(fixer: Fixer): unknown }): void;
}

/** Ends the statement at each comma between two declarators, and repeats its keywords. Comments stay in place. */
function splitDeclaration(node: Declaration, text: string, fixer: Fixer): unknown[] {
  const [start] = node.parent.type === "ExportNamedDeclaration" ? node.parent.range : node.range;
  const keywords = text.slice(start, node.declarations[0]!.range[0]);
  return node.declarations.slice(1).map((declarator, index) => {
    const gap: Range = [node.declarations[index]!.range[1], declarator.range[0]];
    const ending = text.slice(...gap).replace(",", ";").trimEnd();
    return fixer.replaceTextRange(gap, `${ending}\n${keywords}`);
  });
}

function create(context: Context) {
  return {
    VariableDeclaration(node: Declaration): void {
      if (node.declarations.length === 1 || node.parent.type === "ForStatement") return;
      context.report({
        node,
        message: "Declare each variable in a statement of its own.",
        fix: (fixer) => splitDeclaration(node, context.sourceCode.text, fixer),
      });
    },
  };
}

export default { name: "keelson-style", rules: { "one-declarator": { create } } };
