/** Suggests a payload or an input, from the fields that the machine's source text reads. */
import type { AnyStateMachine, AnyTransitionDefinition } from 'xstate';
import { isStandIn } from './stand-in.js';

type Fields = Record<string, unknown>;

/** How deeply named and combined guards and actions are followed. */
const DEPTH_MAX = 6;

export function sampleInput(machine: AnyStateMachine): Fields {
  return fieldsRead('input', sourceOf(machine, Object(machine.root.config).context), {});
}

/** A field that the context also has starts with the context's value. */
export function samplePayload(
  transitions: readonly AnyTransitionDefinition[],
  context: Fields,
): Fields {
  const sources = transitions.map(({ source, guard, actions, target = [] }) => {
    const entered = target.flatMap((it) => [...it.entry, ...it.invoke.map(({ input }) => input)]);
    return sourceOf(source.machine, [guard, ...actions, ...entered]);
  });
  const { type: _, ...fields } = fieldsRead('event', sources.join('\n'), context);
  return fields;
}

function sourceOf(machine: AnyStateMachine, code: unknown, depth = 0): string {
  if (depth > DEPTH_MAX || isStandIn(code)) return '';
  // A run wraps the user's guards, actions and inputs.
  if ('original' in Object(code)) return sourceOf(machine, Object(code).original, depth);
  const { guards, actions } = machine.implementations;
  // XState's built-in actions and guards are functions that have their arguments as fields.
  const { resolve, check, execute: _, src: __, ...fields } = Object(code);
  if (typeof code === 'function' && !resolve && !check) return Function.toString.call(code);
  const parts = typeof code === 'string' ? [guards[code], actions[code]] : Object.values(fields);
  return parts.map((it) => sourceOf(machine, it, depth + 1)).join('\n');
}

/** Finds `name.a.b`, `name: { a, b }` and `{ a, b } = name`. */
function fieldsRead(name: string, source: string, known: Fields): Fields {
  const chains = source.matchAll(new RegExp(`\\b${name}((?:\\??\\.\\w+)+)(\\()?`, 'g'));
  const patterns = source.matchAll(
    new RegExp(`\\b${name}: *{([\\w\\s,]+)}|{([\\w\\s,]+)} *= *${name}\\b(?![.?])`, 'g'),
  );
  const fields: Fields = Object.create(null);
  const add = (keys: string[], guess: unknown): void => {
    const last = keys.pop();
    if (last === undefined) return;
    let owner = fields;
    for (const key of keys) {
      owner[key] = Object.assign(Object.create(null), owner[key]);
      owner = owner[key] as Fields;
    }
    owner[last] ??= /string|number|boolean/.test(typeof known[last]) ? known[last] : guess;
  };
  for (const [, chain = '', call] of chains) {
    const keys = chain.split(/\??\./).slice(1);
    const member = (call || keys.at(-1) === 'length' ? keys.pop() : '') ?? '';
    add(keys, ['', [], 0].find((empty) => member in Object(empty)) ?? null);
  }
  for (const [, nested, assigned = ''] of patterns) {
    for (const key of (nested ?? assigned).match(/\w+/g) ?? []) add([key], null);
  }
  return fields;
}
