/**
 * Recognizes mutations that are harmless by their syntax alone. Sampling skips them, and the proof
 * report counts them. `--harmless` runs them, to test these rules.
 */
import ts from 'typescript';
import type { Rule } from './mutant.js';

type Test = (node: ts.Node, rule: Rule) => boolean;

/** Names of readings of a clock, and of spans of time. */
const TIME = /(\bnow|\buntil|[dD]eadline|[mM]icros|MICROS\w*|[a-z](At|Until))\b(?!\()/;
/** Names of tunable byte limits. Counts are excluded, because an off-by-one there can be a bug. */
const BOUND = /(_BYTES|_BYTES_MAX|[bB]ytesMax)\b/;

const KINDS: readonly (readonly [what: string, isOne: Test])[] = [
  ['`<` for `<=` between times: a microsecond more or less', isLimitOf(TIME)],
  ['`<` for `<=` at a chosen size: a byte more or less', isLimitOf(BOUND)],
  ['the condition of a line of the log', decidesLogging],
  ['a choice between two wordings: texts with a blank in one of them', choosesWords],
];

/** The kind of harmless change, or undefined if the change may be a bug. */
export function harmlessKind(...change: Parameters<Test>): string | undefined {
  return KINDS.find(([, isOne]) => isOne(...change))?.[0];
}

/** A comparison with 0 or `NO_…` asks whether there is any at all. */
function isLimitOf(names: RegExp): Test {
  return (node, rule) => {
    if (rule !== 'boundary' || !ts.isBinaryExpression(node)) return false;
    return !/^(0$|NO_)/.test(node.right.getText()) && names.test(node.getText());
  };
}

function decidesLogging(node: ts.Node): boolean {
  const statement = ts.findAncestor(node, ts.isStatement);
  if (statement === undefined || !ts.isIfStatement(statement)) return false;
  const { thenStatement: then, elseStatement } = statement;
  const logs = (it: ts.Node) => /^(\S*\.#?)?logger\??\./.test(it.getText());
  return elseStatement === undefined && (ts.isBlock(then) ? then.statements : [then]).every(logs);
}

/** The `a ? b : c` of which that is the condition. */
function choiceBy(node: ts.Node): ts.ConditionalExpression | undefined {
  const { parent } = node;
  return ts.isConditionalExpression(parent) && parent.condition === node ? parent : undefined;
}

function choosesWords(node: ts.Node): boolean {
  const choice = choiceBy(node);
  if (choice === undefined) return false;
  const texts = [choice.whenTrue, choice.whenFalse].map(wordsOf);
  if (texts.includes(undefined)) return false;
  return texts.some((it) => it?.includes(' '));
}

/** The constant parts of a string expression, or undefined for other expressions. */
function wordsOf(node: ts.Expression): string | undefined {
  if (ts.isStringLiteralLike(node)) return node.text;
  if (!ts.isTemplateExpression(node)) return undefined;
  return node.head.text + node.templateSpans.map(({ literal }) => literal.text).join('');
}
