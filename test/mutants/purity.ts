/**
 * Decides whether an expression can be evaluated twice without side effects. If so, a run can
 * detect where a mutant would differ, and seeds in which it never differs can be skipped.
 */
import ts from 'typescript';

const { SyntaxKind } = ts;

/** Methods that only look. */
const LOOKS =
  /^(at|has|get|includes|some|every|find\w*|filter|map|flatMap|slice|subarray|values|keys|entries|join|startsWith|endsWith|reduce|min|max|ceil|floor|round|abs|trunc|peek|(is|has|can|may)[A-Z]\w*)$/;

export function isPure(node: ts.Node): boolean {
  if (ts.isTypeNode(node)) return true;
  if (ts.isBinaryExpression(node)) {
    const { kind } = node.operatorToken;
    if (kind >= SyntaxKind.FirstAssignment && kind <= SyntaxKind.LastAssignment) return false;
  }
  const { kind } = node;
  if (kind === SyntaxKind.AwaitExpression || kind === SyntaxKind.YieldExpression) return false;
  if (kind === SyntaxKind.DeleteExpression || kind === SyntaxKind.PostfixUnaryExpression)
    return false;
  if (ts.isPrefixUnaryExpression(node)) {
    const { operator } = node;
    if (operator === SyntaxKind.PlusPlusToken || operator === SyntaxKind.MinusMinusToken)
      return false;
  }
  if (ts.isCallExpression(node) && !isLook(node.expression)) return false;
  return ts.forEachChild(node, (child) => !isPure(child)) !== true;
}

/** Functions of a module only compute; methods may change their object. */
function isLook(callee: ts.Expression): boolean {
  if (ts.isIdentifier(callee)) return true;
  return ts.isPropertyAccessExpression(callee) && LOOKS.test(callee.name.text.replace('#', ''));
}
