/** A mutant: one source change, with its original text, its replacement and its rule. */
import { createHash } from 'node:crypto';
import type ts from 'typescript';

const RULES = {
  condition: 'a condition that always holds, or never',
  'early return': 'an early return that is left out',
  operand: 'an operand of && or || that is left out',
  boundary: '< for <=, > for >=, and the other way round',
  'one off': 'a + 1 or - 1 that is left out',
  'min and max': 'the smaller of two for the larger, or the other way round',
  field: 'one field for another of the same object and kind',
  variable: 'one variable for another of the same kind',
  write: 'a field that keeps its old value, an assignment that is left out',
  effect: 'an effect, a message or an element that is left out',
  'early answer': 'an answer that does not wait for the disk',
  statement: 'a statement, or a step of a chain, that is left out',
  chart: 'a guard or an action that a transition of a chart lacks',
} as const;

export type Rule = keyof typeof RULES;

/** A change as a rule finds it. */
interface Change {
  readonly rule: Rule;
  /** The replaced range, as character offsets in the file. The end is exclusive. */
  readonly start: number;
  readonly end: number;
  /** `shorthand`: a property such as `term`, which stands for `term: term`. */
  readonly form: 'expression' | 'statement' | 'shorthand';
  /** The replacement text. Empty for a removed statement. */
  readonly text: string;
}

export interface Mutant extends Change {
  /** Eight hexadecimal digits: of the file, the rule, and the lines before and after. */
  readonly id: string;
  /** From the root of the sources. */
  readonly file: string;
  /** The first line is 1. */
  readonly line: number;
  readonly before: string;
  readonly after: string;
  /** It is evaluated when the module is loaded. */
  readonly isStatic: boolean;
  /** Both can be evaluated, one after the other, and only one of them counts. */
  readonly isPure: boolean;
  /** Its kind, if its form says that it is no wrong change (`harmless.ts`). */
  readonly harmless?: string;
}

/** A change before it has a name. */
export type Found = Change & Pick<Mutant, 'isStatic' | 'isPure' | 'harmless'>;

const SHOWN_MAX = 300;

/** The lines that a change touches, in one: as they are, and with the change. */
function linesOf(source: string, change: Change): readonly [before: string, after: string] {
  const { start, end, form, text } = change;
  const from = source.lastIndexOf('\n', start - 1) + 1;
  const to = source.indexOf('\n', end);
  const name = source.slice(start, end);
  const instead = form === 'shorthand' ? `${name}: ${text}` : text;
  const changed = source.slice(from, start) + instead + source.slice(end, to);
  return [inOneLine(source.slice(from, to)), inOneLine(changed)];
}

function inOneLine(text: string): string {
  const line = text.replace(/\s+/g, ' ').trim();
  return line.length <= SHOWN_MAX ? line : `${line.slice(0, SHOWN_MAX)}…`;
}

/** Gives each change of a file a name that stays when lines above it come and go. */
export function nameChanges(
  file: string,
  source: string,
  changes: readonly Found[],
): readonly Mutant[] {
  const known = new Map<string, number>();
  let line = 1;
  let counted = 0;
  const mutants: Mutant[] = [];
  for (const change of [...changes].sort((a, b) => a.start - b.start || a.end - b.end)) {
    for (; counted < change.start; counted++) if (source[counted] === '\n') line++;
    const [before, after] = linesOf(source, change);
    const key = JSON.stringify([file, change.rule, before, after]);
    const count = known.get(key) ?? 0;
    known.set(key, count + 1);
    const id = createHash('sha256').update(`${key}${count}`).digest('hex').slice(0, 8);
    mutants.push({ ...change, id, file, line, before, after });
  }
  return mutants;
}

/** The context that a rule receives in addition to its node. */
export interface Place {
  readonly checker: ts.TypeChecker;
  readonly textOf: (node: ts.Node) => string;
  readonly change: (
    rule: Change['rule'],
    node: ts.Node,
    text: string,
    form?: Change['form'],
  ) => void;
}
