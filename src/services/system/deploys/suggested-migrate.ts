/** Writes the `migrate` that an error suggests for a stored state which does not fit the code. */
import type { StateValue } from 'xstate';
import type { MachineName, Misfit } from './migration.js';

const IDENTIFIER = /^[A-Za-z_$][\w$]*$/;

/** The source text of a `migrate`. By default, it passes on the value and the context. */
interface Source {
  /** The fields of its result, such as `value: 'open'`. */
  readonly value?: string;
  readonly context?: string;
  readonly inputs?: string;
  readonly ended?: string;
  /** The pattern with which it reads the stored context. */
  readonly storedContext?: string;
}

/** A misfit that a `migrate` can resolve. */
export interface Suggestion extends Misfit {
  readonly source?: Source;
}

export function needsMigrate(problem: string, source: Source = {}): Suggestion {
  const { value = 'value', context = 'context', storedContext = 'context', inputs, ended } = source;
  const given = ['value', storedContext, inputs && 'inputs'].filter(Boolean).join(', ');
  const result = [value, context, inputs, ended].filter(Boolean).join(', ');
  const example = `migrate: ({ ${given} }) => ({ ${result} })`;
  const remedy = `Run the code that stored it, or add this next to 'machine':\n  ${example}`;
  return { problem, remedy, source };
}

/** Suggests one `migrate` for two problems. Without two suggestions, it returns `first`. */
export function combined(first: Suggestion, second: Suggestion | undefined): Misfit {
  if (first === second || !first.source || !second?.source) return first;
  const problem = `${first.problem}. Also, ${second.problem}`;
  return needsMigrate(problem, { ...first.source, ...second.source });
}

/** Says which child machine does not fit. The misfit of a root stays as it is. */
export function inChild({ path, src }: MachineName, misfit: Suggestion): Misfit {
  if (path.length === 0) return misfit;
  const name = `path: [${path.map((id) => `'${id}'`).join(', ')}] and src: '${src}'`;
  const hint = `\nmigrate gets this child with ${name}. It must leave other machines as they are`;
  const problem = `in its child '${path.join('/')}', ${misfit.problem}`;
  return { ...misfit, problem, remedy: misfit.remedy + (misfit.source ? hint : '') };
}

export function renamingState(value: StateValue): Source {
  const test =
    typeof value === 'string'
      ? `value === '${value}'`
      : `JSON.stringify(value) === '${JSON.stringify(value)}'`;
  return { value: `value: ${test} ? 'NEW_STATE' : value` };
}

export function renamingField(from: string, to: string): Source {
  const [old, renamed] = [from, to].map((it) => (IDENTIFIER.test(it) ? it : JSON.stringify(it)));
  // A later deploy may call this `migrate` again, with a context that it has already converted.
  return {
    storedContext: `context: { ${renamed}: kept, ${old}: stored = kept, ...rest }`,
    context: `context: { ...rest, ${renamed}: stored }`,
  };
}
