/** What `conclave sim` says about a system's `requests`: their list, warnings, and a draft. */
import type { SystemDefinition } from '../../services/system/define.js';
import { requestsOf } from '../../services/system/requests.js';
import { specsOf } from '../system-sim/families.js';
import { eventsOf, isUsersEvent, nearestName, takes } from '../system-sim/vocabulary.js';

export const DRAFT_ADVICE =
  'To make the search send them, add this draft to defineSystem. Remove the events that only ' +
  'your actors send, and add the fields that each event needs:';

/** An actor or a family, as plain data. */
export interface Receiver {
  readonly name: string;
  readonly isFamily: boolean;
  /** The types and wildcards for which its machine has a transition. */
  readonly handled: readonly string[];
  /** The types of its listed requests. */
  readonly requested: readonly string[];
  /** Whether its requests include the call `create`. */
  readonly hasCreate: boolean;
}

export function receiversOf(system: SystemDefinition): Receiver[] {
  const all = requestsOf(system);
  const requests = all.filter(({ as }) => as !== 'create');
  return Array.from(specsOf(system), ([name, { machine }]) => ({
    name,
    isFamily: !Object.hasOwn(system.actors, name),
    handled: [...new Set(eventsOf(machine))],
    requested: [...new Set(requests.flatMap((it) => (it.name === name ? [it.event.type] : [])))],
    hasCreate: all.some((it) => it.name === name && it.as === 'create'),
  }));
}

/** Lists the requests of each receiver that has any, as in `order (add, pay)`. */
export function requestTexts(receivers: readonly Receiver[]): string[] {
  return receivers.flatMap(({ name, requested, hasCreate }) => {
    const calls = hasCreate ? ['create()', ...requested] : requested;
    return calls.length === 0 ? [] : [`${name} (${calls.join(', ')})`];
  });
}

export function unhandledRequestWarnings(receivers: readonly Receiver[]): string[] {
  return receivers.flatMap(({ name, handled, requested }) => {
    const unhandled = requested.filter((type) => !handled.some((key) => takes(key, type)));
    return unhandled.map((type) => {
      const nearest = nearestName(type, handled.filter(isUsersEvent));
      const advice = nearest === undefined ? '; remove it' : `; did you mean '${nearest}'?`;
      return `requests.${name} has the event '${type}', which its machine never handles${advice}`;
    });
  });
}

/** Returns the source of a `requests` field that sends each of the `unsent` events, if any. */
export function draftOf(
  receivers: readonly Receiver[],
  unsent: readonly string[],
): string | undefined {
  const lines = receivers.flatMap(({ name, isFamily, handled }) => {
    const types = handled.filter((type) => unsent.includes(type));
    if (types.length === 0) return [];
    const events = `[${types.map(literal).join(', ')}]`;
    const field = /^[a-z_$][\w$]*$/i.test(name) ? name : literal(name);
    return [`  ${field}: ${isFamily ? `{ keys: ['A', 'B'], events: ${events} }` : events},`];
  });
  return lines.length === 0 ? undefined : ['requests: {', ...lines, '},'].join('\n');
}

function literal(text: string): string {
  const json = JSON.stringify(text);
  return /['\\]/.test(json) ? json : `'${text}'`;
}
