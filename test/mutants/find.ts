/** Walks a source file and collects the mutations that each rule generates. */
import ts from 'typescript';
import { harmlessKind } from './harmless.js';
import type { Place } from './mutant.js';
import { type Found, type Mutant, nameChanges } from './mutant.js';
import { isPure } from './purity.js';
import { changeCharts } from './rules/charts.js';
import { changeConditions } from './rules/conditions.js';
import { changeNumbers } from './rules/numbers.js';
import { changeWrites } from './rules/writes.js';
import type { Sources } from './sources.js';

type FindChanges = (node: ts.Node, place: Place) => void;

const ALL: readonly FindChanges[] = [changeConditions, changeNumbers, changeWrites, changeCharts];

/** All mutants of all files, in the order of the files and lines. */
export function findMutants({ files, checker }: Sources): readonly Mutant[] {
  return [...files].flatMap(([name, file]) => mutantsOf(name, file, checker));
}

function mutantsOf(name: string, file: ts.SourceFile, checker: ts.TypeChecker): readonly Mutant[] {
  const changes = new Map<string, Found>();
  const textOf = (node: ts.Node): string => node.getText(file);
  const place: Place = {
    checker,
    textOf,
    change: (rule, node, text, form = 'expression') => {
      const [start, end] = [node.getStart(file), node.getEnd()];
      // Two rules may come to the same change: the first has it.
      const key = `${start} ${end} ${form} ${text}`;
      if (text === textOf(node) || changes.has(key)) return;
      const kind = { isStatic: isStatic(node), isPure: form !== 'statement' && isPure(node) };
      const harmless = harmlessKind(node, rule);
      changes.set(key, { rule, start, end, form, text, ...kind, ...(harmless && { harmless }) });
    },
  };
  const visit = (node: ts.Node): void => {
    if (tellsOnly(node, textOf) || declaresLimit(node)) return;
    if (ts.isIfStatement(node) && onlyThrows(node.thenStatement)) {
      // The checked condition never holds, so removing the check changes nothing.
      if (node.elseStatement !== undefined) visit(node.elseStatement);
      return;
    }
    if (isUnpacking(node)) {
      visit(node.right);
      return;
    }
    for (const find of ALL) find(node, place);
    ts.forEachChild(node, visit);
  };
  visit(file);
  return nameChanges(name, file.text, [...changes.values()]);
}

/** Types, descriptions and diagnostics. Changing them cannot cause a bug. */
function tellsOnly(node: ts.Node, textOf: (node: ts.Node) => string): boolean {
  if (ts.isTypeNode(node) || ts.isInterfaceDeclaration(node)) return true;
  if (ts.isTypeAliasDeclaration(node) || ts.isImportDeclaration(node)) return true;
  if (ts.isExportDeclaration(node) || ts.isThrowStatement(node)) return true;
  if (ts.isPropertyAssignment(node))
    return /^(description|meta|detail|types)$/.test(textOf(node.name));
  if (ts.isExpressionStatement(node)) return tellsOnly(node.expression, textOf);
  return ts.isCallExpression(node) && /(^|\.#?)logger\??\./.test(textOf(node.expression));
}

/** The protocols must be correct with any value of a size limit. */
function declaresLimit(node: ts.Node): boolean {
  return ts.isCallExpression(node) && node.expression.getText() === 'limit';
}

/** `[a, b] = pair`: what is on the left is no value. */
function isUnpacking(node: ts.Node): node is ts.BinaryExpression {
  if (!ts.isBinaryExpression(node)) return false;
  const { left, operatorToken } = node;
  const isPattern = ts.isArrayLiteralExpression(left) || ts.isObjectLiteralExpression(left);
  return isPattern && operatorToken.kind === ts.SyntaxKind.EqualsToken;
}

function onlyThrows(node: ts.Statement): boolean {
  if (ts.isThrowStatement(node)) return true;
  return ts.isBlock(node) && node.statements.length > 0 && node.statements.every(onlyThrows);
}

/** Whether it is evaluated once, when its module is loaded. */
function isStatic(node: ts.Node): boolean {
  for (let at = node.parent; at !== undefined; at = at.parent) {
    if (ts.isFunctionLike(at)) return false;
    if (ts.isPropertyDeclaration(at)) {
      return at.modifiers?.some(({ kind }) => kind === ts.SyntaxKind.StaticKeyword) === true;
    }
  }
  return true;
}
