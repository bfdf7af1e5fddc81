/** Notices when a check asks for a state, a tag or an event that no machine of the system has. */

import type { AnyEventObject, AnyMachineSnapshot, AnyStateMachine, StateValue } from 'xstate';
import { nodesOf } from '../../runtime/xstate/internals.js';
import { leavesOf } from '../../runtime/xstate/snapshots.js';
import type { SystemDefinition } from '../../services/system/define.js';
import { RESTORED } from '../../services/system/messaging/messages.js';
import type { Effect } from '../../services/system/stepping/stepper.js';
import { placedMachines } from './child-machines.js';
import type { Coverage } from './coverage.js';

/** The names that the machines declare. A state is its path, and an event may be a wildcard. */
export interface Vocabulary {
  readonly states: readonly string[];
  readonly tags: readonly string[];
  readonly events: readonly string[];
}

export function vocabularyOf(system: SystemDefinition): Vocabulary {
  const machines = new Set(placedMachines(system).map(({ machine }) => machine));
  const nodes = [...machines].flatMap((machine) => [...nodesOf(machine).values()]);
  return {
    states: nodes.filter(({ parent }) => parent !== undefined).map(({ path }) => path.join('.')),
    tags: nodes.flatMap(({ tags }) => tags),
    events: [...machines].flatMap(eventsOf),
  };
}

/** The keys of all transitions of a machine. */
export function eventsOf(machine: AnyStateMachine): string[] {
  return [...nodesOf(machine).values()].flatMap(({ transitions }) => [...transitions.keys()]);
}

/** Whether the key of a transition names events that the user's code sends. */
export function isUsersEvent(key: string): boolean {
  return !key.startsWith('xstate.') && key !== RESTORED && key !== '*';
}

type Methods = Pick<AnyMachineSnapshot, 'matches' | 'hasTag' | 'can'>;

/** Wraps the methods of XState's snapshots, so that they report each unknown name. */
export function watchedMethods(
  { matches, hasTag, can }: Methods,
  { states, tags, events }: Vocabulary,
  coverage: Coverage,
): Methods {
  return {
    matches(value: StateValue): boolean {
      if (matches.call(this, value)) return true;
      for (const path of leavesOf(value ?? {})) {
        // A backslash escapes a dot in the name of a state.
        const isKnown = states.includes(path) || states.includes(path.replaceAll('\\', ''));
        if (!isKnown) coverage.note('unknownState', path);
      }
      return false;
    },
    hasTag(tag: string): boolean {
      if (!tags.includes(tag)) coverage.note('unknownTag', tag);
      return hasTag.call(this, tag);
    },
    can(event: AnyEventObject): boolean {
      const { type } = event;
      if (!events.some((it) => takes(it, type))) coverage.note('unknownEvent', type);
      return can.call(this, event);
    },
  };
}

/** Whether the key of a transition, which may end in a wildcard, takes events of this type. */
export function takes(key: string, type: string): boolean {
  return key === type || (key.endsWith('*') && `${type}.`.startsWith(key.slice(0, -1)));
}

/** Returns the types of the user's events that a machine handles, but that are not among `sent`. */
export function unsentEvents({ events }: Vocabulary, sent: readonly string[]): string[] {
  const keys = [...new Set(events)].filter(isUsersEvent);
  return keys.filter((key) => !sent.some((it) => takes(key, it)));
}

/** Returns the known name with the smallest edit distance. A state's parents may be left out. */
export function nearestName(name: string, known: readonly string[]): string | undefined {
  const distanceTo = (other: string): number =>
    Math.min(editDistance(name, other), 0.5 + editDistance(name, other.split('.').at(-1) ?? ''));
  return known.toSorted((a, b) => distanceTo(a) - distanceTo(b))[0];
}

function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 0; i < a.length; i++) {
    const next = [i + 1];
    for (let j = 0; j < b.length; j++) {
      const replaced = (row[j] as number) + Number(a[i] !== b[j]);
      next.push(Math.min(replaced, (row[j + 1] as number) + 1, (next[j] as number) + 1));
    }
    row = next;
  }
  return row[b.length] as number;
}

/**
 * Names the transitions of a step by their states, their events and their positions. The text has
 * no values. It has the kinds of effects, and says whether the step has assigned, because
 * `enqueueActions` can branch inside one transition.
 */
export function transitionsOf(effects: readonly Effect[], before: unknown, after: unknown): string {
  let text = Object(before).context === Object(after).context ? '' : 'assign;';
  for (const effect of effects) {
    text += effect.type === 'send' ? `send ${effect.event.type};` : `${effect.type};`;
    for (const transition of 'transitions' in effect ? effect.transitions : []) {
      const { source, eventType } = transition;
      const others = source.transitions.get(eventType) ?? source.always ?? [];
      text += `${source.id} ${eventType} ${others.indexOf(transition as never)};`;
    }
  }
  return text;
}
