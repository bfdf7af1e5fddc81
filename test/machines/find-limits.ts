/** Finds the size limits in the source of all production modules that the simulator imports. */
import { existsSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import ts from 'typescript';
import { ROOT } from '../docs/documents.js';

const ENTRY_POINTS = ['src/tools/sim-api/index.ts', 'src/tools/durable-sim/scenario.ts'];

const CONSTANT_NAME = /^[A-Z][A-Z\d_]*$/;
/** These patterns match names in snake case. */
const LIMIT_NAME = /(^|[_#])(max|min|limit|window|high|full|capacity)(_|$)/;
const TIME_OR_RATIO = /(^|_)(micros|ms|millis?|seconds?|share|ppm|leases|timeouts)(_|$)/;
/** A number of this size counts as a limit whatever its name. */
const LARGE = 1000;

export interface FoundLimits {
  /** The names of the limits that are declared with `limit()`. */
  readonly declared: string[];
  /** The plain numbers that look like limits, each as its file and name. */
  readonly plain: string[];
}

export function findLimits(): FoundLimits {
  const found: FoundLimits = { declared: [], plain: [] };
  const files = new Set(ENTRY_POINTS);
  for (const file of files) {
    const source = parse(file, readFileSync(join(ROOT, file), 'utf8'));
    for (const imported of importsOf(source)) files.add(imported);
    if (!file.startsWith('src/tools/')) collect(source, source, found);
  }
  return { ...found, plain: [...new Set(found.plain)] };
}

export function limitsIn(file: string, text: string): FoundLimits {
  const found: FoundLimits = { declared: [], plain: [] };
  const source = parse(file, text);
  collect(source, source, found);
  return found;
}

function parse(file: string, text: string): ts.SourceFile {
  return ts.createSourceFile(file, text, ts.ScriptTarget.ES2025);
}

function importsOf(source: ts.SourceFile): string[] {
  const paths = source.text.matchAll(/^(?:import|export) (?!type )[^;]*? from '(\..*)\.js';/gm);
  return [...paths]
    .map(([, path]) => posix.join(posix.dirname(source.fileName), `${path}.ts`))
    .filter((file) => existsSync(join(ROOT, file)));
}

function collect(node: ts.Node, source: ts.SourceFile, found: FoundLimits): void {
  if (ts.isCallExpression(node) && node.expression.getText(source) === 'limit') {
    const [name] = node.arguments;
    if (name !== undefined && ts.isStringLiteral(name)) found.declared.push(name.text);
    return;
  }
  if (ts.hasOnlyExpressionInitializer(node) && node.initializer !== undefined) {
    const name = node.name.getText(source);
    const words = name.replace(/(?<=[a-z])(?=[A-Z])/g, '_').toLowerCase();
    if (TIME_OR_RATIO.test(words) && CONSTANT_NAME.test(name)) return;
    const value = constantValue(node.initializer, source);
    // A constant such as `BATCH_MAX = 2 * RECORD_MAX` has no value here, so its name decides.
    const isDerived = value === undefined && !ts.isCallExpression(node.initializer);
    if (isDerived && CONSTANT_NAME.test(name) && /_M(AX|IN)$/.test(name)) {
      found.plain.push(`${source.fileName} ${name}`);
    }
    if (value !== undefined) {
      if (looksLikeLimit(words, value)) found.plain.push(`${source.fileName} ${name}`);
      return;
    }
  }
  // A size without a name, such as `bytes > 64 * 1024`.
  if (ts.isBinaryExpression(node) && /^\d+( \* 1024)+$/.test(node.getText(source))) {
    found.plain.push(`${source.fileName} ${node.getText(source).replaceAll(' ', '')}`);
    return;
  }
  ts.forEachChild(node, (child) => collect(child, source, found));
}

function looksLikeLimit(words: string, value: number): boolean {
  return !TIME_OR_RATIO.test(words) && value >= (LIMIT_NAME.test(words) ? 5 : LARGE);
}

/** Evaluates a product of decimal numbers. Hexadecimal numbers are masks and tags. */
function constantValue(node: ts.Node, source: ts.SourceFile): number | undefined {
  if (ts.isNumericLiteral(node)) return /^0[xbo]/.test(node.getText(source)) ? 0 : +node.text;
  if (ts.isIdentifier(node)) return /^(MIB|MEBIBYTE)$/.test(node.text) ? 2 ** 20 : undefined;
  if (!ts.isBinaryExpression(node)) return undefined;
  const left = constantValue(node.left, source);
  const right = constantValue(node.right, source);
  if (left === undefined || right === undefined) return undefined;
  const results = {
    '*': left * right,
    '**': left ** right,
    '<<': left << right,
    '-': left - right,
  };
  return results[node.operatorToken.getText(source) as keyof typeof results];
}
