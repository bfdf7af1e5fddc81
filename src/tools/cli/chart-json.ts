/** Reads a machine from its configuration in JSON. Its guards, actions and actors are names. */
import { type AnyStateMachine, and, createMachine, not, or, stateIn } from 'xstate';
import { messageOf } from '../../runtime/support/errors.js';

type Fields = Record<string, unknown>;

/** Throws an error with advice if the text is not a machine. `file` is used in that error. */
export function machineFromJson(text: string, file: string): AnyStateMachine {
  const config = parse(text, file);
  if (!isFields(config) || !['states', 'on', 'id'].some((key) => key in config)) {
    throw new Error("the JSON has no 'states'; give the object that createMachine() takes");
  }
  prepareState(config, 'the machine');
  return createMachine(config);
}

function parse(text: string, file: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    // Some of V8's messages have no position, so search for the longest valid beginning.
    let [valid, invalid] = [0, text.length + 1];
    while (invalid - valid > 1) {
      const middle = Math.floor((valid + invalid) / 2);
      if (canContinue(text.slice(0, middle))) valid = middle;
      else invalid = middle;
    }
    const line = text.slice(0, valid).split('\n').length;
    const why = messageOf(cause).replace(/(( in JSON)? at position|, (\.\.\.)?").*/s, '');
    throw new Error(`the file is not valid JSON: ${why}\n  at ${file}:${line}`, { cause });
  }
}

function canContinue(beginning: string): boolean {
  try {
    JSON.parse(beginning);
    return true;
  } catch (error) {
    return new RegExp(`^Unexpected end|position ${beginning.length}\\b`).test(messageOf(error));
  }
}

/** Rejects mistakes that XState would ignore, and restores the combined guards in place. */
function prepareState(state: unknown, name: string): void {
  if (!isFields(state)) throw new Error(`${name} is not an object; write {} for an empty state`);
  const [states, on, after] = ['states', 'on', 'after'].map((key) => {
    const value = state[key] ?? {};
    if (isFields(value)) return value;
    throw new Error(`'${key}' of ${name} must be an object with a field for each name`);
  }) as [Fields, Fields, Fields];
  const outcomes = [state, state['invoke']]
    .flat()
    .filter(isFields)
    .flatMap((it) => [it['always'], it['onDone'], it['onError'], it['onSnapshot']]);
  for (const transition of [Object.values(on), Object.values(after), outcomes].flat(2)) {
    if (!isFields(transition)) continue;
    if ('cond' in transition) throw new Error(`${name} uses XState 4's 'cond'; write 'guard'`);
    transition['guard'] = guardOf(transition['guard'] ?? undefined);
  }
  for (const [key, child] of Object.entries(states)) prepareState(child, `the state '${key}'`);
}

/** Reverses the encoding of `and`, `or`, `not` and `stateIn` that `--format json` writes. */
function guardOf(guard: unknown): unknown {
  if (!isFields(guard) || !isFields(guard['params'])) return guard;
  const { guards, states } = guard['params'];
  if (guard['type'] === 'stateIn' && Array.isArray(states)) {
    return states.length === 1 ? stateIn(states[0]) : and(states.map((id) => stateIn(id)) as []);
  }
  if (!Array.isArray(guards) || guards.length === 0) return guard;
  const operands = guards.map(guardOf);
  if (guard['type'] === 'not') return not(operands[0] as never);
  if (guard['type'] === 'and') return and(operands as []);
  return guard['type'] === 'or' ? or(operands as []) : guard;
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
