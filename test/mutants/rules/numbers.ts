/** Numeric mutations: boundaries, off-by-one errors, and one value swapped for a similar one. */
import ts from 'typescript';
import type { Place } from '../mutant.js';

const { SyntaxKind } = ts;

const BOUNDARIES: ReadonlyMap<ts.SyntaxKind, string> = new Map([
  [SyntaxKind.LessThanToken, '<='],
  [SyntaxKind.LessThanEqualsToken, '<'],
  [SyntaxKind.GreaterThanToken, '>='],
  [SyntaxKind.GreaterThanEqualsToken, '>'],
]);

/** Related names that have no word in common. */
const PAIRS: readonly (readonly [string, string])[] = [
  ['first', 'last'],
  ['from', 'to'],
  ['prevIndex', 'lastIndex'],
];

/** Settings: another number is another system, and no wrong one. */
const SETTINGS = /(^|\.#?)options$/;
/** The maximum number of replacements for one name. More would find the same gaps. */
const OTHERS_MAX = 2;

export function changeNumbers(node: ts.Node, place: Place): void {
  const { change, textOf } = place;
  if (ts.isBinaryExpression(node)) {
    const { left, operatorToken, right } = node;
    const other = BOUNDARIES.get(operatorToken.kind);
    if (other !== undefined) change('boundary', node, `${textOf(left)} ${other} ${textOf(right)}`);
    const isSum =
      operatorToken.kind === SyntaxKind.PlusToken || operatorToken.kind === SyntaxKind.MinusToken;
    if (isSum && textOf(right) === '1') change('one off', node, textOf(left));
  } else if (ts.isPropertyAccessExpression(node)) {
    if (/^Math\.(min|max)$/.test(textOf(node))) {
      change('min and max', node, textOf(node) === 'Math.min' ? 'Math.max' : 'Math.min');
    } else if (isRead(node)) changeField(node, place);
  } else if (ts.isIdentifier(node) && isRead(node)) changeVariable(node, place);
}

function changeField(node: ts.PropertyAccessExpression, place: Place): void {
  const { checker, textOf, change } = place;
  if (SETTINGS.test(textOf(node.expression)) || !isNumber(node, place)) return;
  const owner = checker.getNonNullableType(checker.getTypeAtLocation(node.expression));
  const isOwn = node.expression.kind === SyntaxKind.ThisKeyword;
  const others = owner.getProperties().filter((it) => {
    const isVisible = isOwn || !it.name.includes('#');
    const isOther = isVisible && isAkin(it.name, node.name.text);
    return isOther && isNumberType(checker.getTypeOfSymbol(it), place);
  });
  for (const { name } of nearest(others, node.name.text)) {
    const whole = wholeChain(node);
    const from = node.name.getStart() - whole.getStart();
    const text = textOf(whole);
    const rest = text.slice(from + node.name.text.length);
    change('field', whole, `${text.slice(0, from)}${name}${rest}`);
  }
}

/** An optional chain ends as one: a part of it in parentheses would end alone. */
function wholeChain(node: ts.Expression): ts.Expression {
  if ((node.flags & ts.NodeFlags.OptionalChain) === 0) return node;
  const { parent } = node;
  const goesOn =
    (ts.isPropertyAccessExpression(parent) ||
      ts.isElementAccessExpression(parent) ||
      ts.isCallExpression(parent)) &&
    parent.expression === node;
  return goesOn ? wholeChain(parent) : node;
}

/** A variable of the same function that is there already. */
function changeVariable(node: ts.Identifier, place: Place): void {
  const akin = visibleFrom(node).filter((it) => isAkin(it.name, node.text));
  if (akin.length === 0 || !isNumber(node, place)) return;
  const others = akin.filter((it) => isNumber(it.node, place));
  const form = ts.isShorthandPropertyAssignment(node.parent) ? 'shorthand' : 'expression';
  for (const { name } of nearest(others, node.text)) place.change('variable', node, name, form);
}

interface Named {
  readonly name: string;
  readonly node: ts.Identifier;
}

function visibleFrom(node: ts.Node): readonly Named[] {
  const found: Named[] = [];
  const add = (name: ts.BindingName): void => {
    if (ts.isIdentifier(name)) {
      if (name.getEnd() < node.getStart()) found.push({ name: name.text, node: name });
      return;
    }
    for (const element of name.elements) if (ts.isBindingElement(element)) add(element.name);
  };
  for (let at: ts.Node = node; !ts.isSourceFile(at); at = at.parent) {
    if (ts.isFunctionLike(at)) for (const { name } of at.parameters) add(name);
    const lists = ts.isBlock(at)
      ? at.statements.filter(ts.isVariableStatement).map((it) => it.declarationList)
      : [];
    if ((ts.isForOfStatement(at) || ts.isForStatement(at)) && node.pos >= at.statement.pos) {
      const { initializer } = at;
      if (initializer && ts.isVariableDeclarationList(initializer)) lists.push(initializer);
    }
    for (const { declarations } of lists) {
      for (const it of declarations) if (it.getEnd() < node.getStart()) add(it.name);
    }
  }
  return found;
}

/** Neither written to, nor a name of something else. */
function isRead(node: ts.PropertyAccessExpression | ts.Identifier): boolean {
  const { parent } = node;
  if (ts.isShorthandPropertyAssignment(parent)) return true;
  if (ts.isPropertyAccessExpression(parent)) return parent.expression === node;
  if (ts.isBinaryExpression(parent) && parent.left === node) {
    const { kind } = parent.operatorToken;
    return kind < SyntaxKind.FirstAssignment || kind > SyntaxKind.LastAssignment;
  }
  if (ts.isPrefixUnaryExpression(parent) || ts.isPostfixUnaryExpression(parent)) {
    return (
      parent.operator === SyntaxKind.ExclamationToken || parent.operator === SyntaxKind.MinusToken
    );
  }
  if (ts.isExpressionStatement(parent) || ts.isDeleteExpression(parent)) return false;
  return !('name' in parent && parent.name === node) && !ts.isBindingElement(parent);
}

function isNumber(node: ts.Node, place: Place): boolean {
  return isNumberType(place.checker.getTypeAtLocation(node), place);
}

function isNumberType(type: ts.Type, { checker }: Place): boolean {
  return (checker.getNonNullableType(type).flags & ts.TypeFlags.NumberLike) !== 0;
}

/** `lastIndex` and `commitIndex`, `term` and `currentTerm`. */
function isAkin(one: string, other: string): boolean {
  // A field and what reads it are one, and so are both lengths of an array of bytes.
  if (one.replace('#', '') === other.replace('#', '')) return false;
  if (/^(byteL|l)ength$/.test(one) && /^(byteL|l)ength$/.test(other)) return false;
  if (PAIRS.some((pair) => pair.includes(one) && pair.includes(other))) return true;
  return lastWord(one) === lastWord(other);
}

function lastWord(name: string): string {
  return /[A-Z]?[a-z]*\d*$/.exec(name)?.[0].toLowerCase() ?? name;
}

/** Those that the sources name next to it, by the alphabet: the same ones each time. */
function nearest<T extends { readonly name: string }>(
  all: readonly T[],
  name: string,
): readonly T[] {
  const unique = [...new Map(all.map((it) => [it.name, it])).values()];
  unique.sort((a, b) => (a.name < b.name ? -1 : 1));
  const behind = unique.findIndex((it) => it.name > name);
  const from = behind === -1 ? 0 : behind;
  return [...unique.slice(from), ...unique.slice(0, from)].slice(0, OTHERS_MAX);
}
