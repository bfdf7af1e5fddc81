/** Omission mutations: skip a field update, drop an effect, or reply too early. */
import ts from 'typescript';
import type { Place } from '../mutant.js';

const { SyntaxKind } = ts;

/** Copies its first argument with the fields of the second: `changeContext(context, { … })`. */
const COPIES = /^(change|with)[A-Z]/;

export function changeWrites(node: ts.Node, place: Place): void {
  if (ts.isExpressionStatement(node)) leaveOut(node, place);
  else if (ts.isObjectLiteralExpression(node)) keepOld(node, place);
  else if (ts.isArrayLiteralExpression(node)) dropElements(node, place);
  else if (ts.isCallExpression(node) && place.textOf(node.expression) === 'chain') {
    for (const step of node.arguments.slice(1)) {
      place.change('statement', step, '(it) => [it, []]');
    }
  } else if (ts.isStringLiteral(node) && node.text === 'durable' && !isCompared(node)) {
    place.change('early answer', node, `'now'`);
  }
}

function leaveOut(node: ts.ExpressionStatement, { change }: Place): void {
  const { expression } = node;
  if (ts.isCallExpression(expression)) {
    if (expression.expression.kind !== SyntaxKind.SuperKeyword) {
      change('statement', node, '', 'statement');
    }
  } else change('write', node, '', 'statement');
}

/** The value of what is copied stays, where there is one. */
function keepOld(node: ts.ObjectLiteralExpression, place: Place): void {
  const copied = copiedBy(node);
  if (copied === undefined) return;
  const { checker, textOf } = place;
  const known = checker.getNonNullableType(checker.getTypeAtLocation(copied));
  for (const property of node.properties) {
    const isShorthand = ts.isShorthandPropertyAssignment(property);
    if (!isShorthand && !ts.isPropertyAssignment(property)) continue;
    const name = textOf(property.name);
    if (known.getProperty(name) === undefined) continue;
    const value = isShorthand ? property : property.initializer;
    const old = `${textOf(copied)}.${name}`;
    place.change('write', value, old, isShorthand ? 'shorthand' : 'expression');
  }
}

/** The context in `{ ...context, term }` and `changeContext(context, { term })`. */
function copiedBy(node: ts.ObjectLiteralExpression): ts.Expression | undefined {
  const { parent } = node;
  const [first] = node.properties;
  const isCopy =
    ts.isCallExpression(parent) &&
    COPIES.test(parent.expression.getText()) &&
    parent.arguments[0] !== node;
  const copied = isCopy
    ? parent.arguments[0]
    : first !== undefined && ts.isSpreadAssignment(first) && first.expression;
  return copied && isName(copied) ? copied : undefined;
}

function isName(node: ts.Expression): boolean {
  return ts.isIdentifier(node) || (ts.isPropertyAccessExpression(node) && isName(node.expression));
}

/** Drops elements of lists of effects, messages and events, and of lists that grow. */
function dropElements(node: ts.ArrayLiteralExpression, place: Place): void {
  const { elements } = node;
  const grows = elements.some(ts.isSpreadElement);
  for (const element of elements) {
    if (ts.isSpreadElement(element)) continue;
    if (!grows && !hasType(element, place)) continue;
    const kept = elements.filter((it) => it !== element).map(place.textOf);
    place.change('effect', node, `[${kept.join(', ')}]`);
  }
}

function hasType(node: ts.Expression, { checker }: Place): boolean {
  return checker.getTypeAtLocation(node).getProperty('type') !== undefined;
}

function isCompared({ parent }: ts.Node): boolean {
  return ts.isBinaryExpression(parent);
}
