/** Condition mutations: always true, always false, or with an operand removed. */
import ts from 'typescript';
import type { Place } from '../mutant.js';

const { SyntaxKind } = ts;

export function changeConditions(node: ts.Node, place: Place): void {
  const { change } = place;
  if (ts.isIfStatement(node)) {
    const isEarlyReturn = node.elseStatement === undefined && leaves(node.thenStatement);
    change(isEarlyReturn ? 'early return' : 'condition', node.expression, 'false');
    change('condition', node.expression, 'true');
  } else if (ts.isConditionalExpression(node)) decide(node.condition, place);
  else if (ts.isWhileStatement(node)) change('condition', node.expression, 'false');
  else if (ts.isReturnStatement(node)) decideAnswer(node.expression, place);
  else if (ts.isArrowFunction(node)) decideAnswer(node.body, place);
  else if (ts.isVariableDeclaration(node) || ts.isPropertyAssignment(node)) {
    decideAnswer(node.initializer, place);
  } else if (ts.isBinaryExpression(node)) dropOperands(node, place);
}

function decide(node: ts.Expression, { change }: Place): void {
  change('condition', node, 'true');
  change('condition', node, 'false');
}

/** Mutates the result of a predicate, or a value that is stored for a later condition. */
function decideAnswer(node: ts.Node | undefined, place: Place): void {
  if (node === undefined) return;
  const isAsked =
    ts.isBinaryExpression(node) || ts.isCallExpression(node) || ts.isPrefixUnaryExpression(node);
  if (isAsked && isBoolean(node, place)) decide(node, place);
}

function isBoolean(node: ts.Node, { checker }: Place): boolean {
  return (checker.getTypeAtLocation(node).flags & ts.TypeFlags.BooleanLike) !== 0;
}

/** Whether nothing behind it in the same block is executed. */
function leaves(node: ts.Statement): boolean {
  if (ts.isBlock(node)) return node.statements.some(leaves);
  return ts.isReturnStatement(node) || ts.isContinueStatement(node) || ts.isBreakStatement(node);
}

function dropOperands(node: ts.BinaryExpression, place: Place): void {
  const { kind } = node.operatorToken;
  if (kind !== SyntaxKind.AmpersandAmpersandToken && kind !== SyntaxKind.BarBarToken) return;
  // Once for `a && b && c`, where the whole of it stands.
  const { parent } = node;
  if (ts.isBinaryExpression(parent) && parent.operatorToken.kind === kind) return;
  if (!isBoolean(node, place)) return;
  const operands = operandsOf(node, kind);
  for (const dropped of operands) {
    const kept = operands.filter((it) => it !== dropped).map(place.textOf);
    place.change('operand', node, kept.join(` ${ts.tokenToString(kind)} `));
  }
}

function operandsOf(node: ts.Expression, kind: ts.SyntaxKind): readonly ts.Expression[] {
  if (!ts.isBinaryExpression(node) || node.operatorToken.kind !== kind) return [node];
  return [...operandsOf(node.left, kind), ...operandsOf(node.right, kind)];
}
