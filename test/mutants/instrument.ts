/**
 * Rewrites a source file to contain all of its mutants, selected at run time. Loops get counters,
 * so that an infinite loop terminates. In watch mode no mutant is active, and each site reports
 * which mutants would have produced a different value.
 */
import ts from 'typescript';
import type { Mutant } from './mutant.js';
import { SWITCH } from './switch.js';

export type Mode = 'choose' | 'watch';

/** A part of the text with all that changes it as a whole. */
interface Span {
  readonly start: number;
  readonly end: number;
  readonly mutants: Mutant[];
  readonly inner: Span[];
}

/** `numberOf`: what is chosen for a mutant; never 0. */
export function instrument(
  source: string,
  mutants: readonly Mutant[],
  numberOf: (mutant: Mutant) => number,
  mode: Mode,
): string {
  const ask = mode === 'choose' ? chosen : watched;
  const loops = loopsIn(source);
  /** The text as it is, with what counts the loops whose bodies begin in it. */
  const usual = (from: number, to: number): string => {
    let text = '';
    let at = from;
    while (loops[0] !== undefined && loops[0] <= to) {
      const body = loops.shift() as number;
      text += `${source.slice(at, body)}if ($loop()) {} else `;
      at = body;
    }
    return text + source.slice(at, to);
  };
  const render = (from: number, to: number, spans: readonly Span[]): string => {
    let text = '';
    let at = from;
    for (const { start, end, mutants, inner } of spans) {
      text += usual(at, start);
      const isShorthand = mutants.some(({ form }) => form === 'shorthand');
      if (isShorthand) text += `${source.slice(start, end)}: `;
      text += mutants.reduce((it, of) => ask(it, of, numberOf(of)), render(start, end, inner));
      at = end;
    }
    return text + usual(at, to);
  };
  const text = render(0, source.length, spansOf(mutants));
  return `import { $changed, $chosen, $loop, $reach, $watch } from '${SWITCH}'; ${text}`;
}

function chosen(usual: string, { form, text }: Mutant, number: number): string {
  const isChosen = `$chosen[${number}] === 1 && $changed(${number})`;
  if (form === 'statement') return `{ if (${isChosen}) {} else ${usual} }`;
  return `(${isChosen} ? (${text}) : (${usual}))`;
}

function watched(usual: string, { form, text, isPure }: Mutant, number: number): string {
  if (form === 'statement') return `{ $reach(${number}); ${usual} }`;
  if (!isPure) return `($reach(${number}), (${usual}))`;
  return `$watch(${number}, () => (${text}), (${usual}))`;
}

/** Parts of a syntax tree lie in each other or apart. */
function spansOf(mutants: readonly Mutant[]): readonly Span[] {
  const top: Span[] = [];
  const open: Span[] = [];
  for (const mutant of [...mutants].sort(isOutside)) {
    const { start, end } = mutant;
    while (open.length > 0 && (open.at(-1) as Span).end <= start) open.pop();
    const outer = open.at(-1);
    if (
      outer !== undefined &&
      outer.start === start &&
      outer.end === end &&
      isAlike(outer, mutant)
    ) {
      outer.mutants.push(mutant);
      continue;
    }
    const span = { start, end, mutants: [mutant], inner: [] };
    (outer?.inner ?? top).push(span);
    open.push(span);
  }
  return top;
}

/** A statement without a semicolon has the place of its expression. */
function isOutside(a: Mutant, b: Mutant): number {
  if (a.start !== b.start) return a.start - b.start;
  return b.end - a.end || Number(b.form === 'statement') - Number(a.form === 'statement');
}

function isAlike({ mutants }: Span, { form }: Mutant): boolean {
  return (mutants[0]?.form === 'statement') === (form === 'statement');
}

/** Where the bodies of the loops begin, ascending. */
function loopsIn(source: string): number[] {
  const file = ts.createSourceFile('loops.ts', source, ts.ScriptTarget.ES2025, false);
  const bodies: number[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isIterationStatement(node, false)) bodies.push(node.statement.getStart(file));
    ts.forEachChild(node, visit);
  };
  visit(file);
  return bodies.sort((a, b) => a - b);
}
