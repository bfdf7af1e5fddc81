/**
 * Names and describes the actors of a run. A run shows either Conclave's own protocols or a user's
 * system, and each of these subjects has one describer. `page/presentation.ts` says how to draw it.
 */

import type { Address } from '../../../../actors/ports.js';
import type { StateValue, TraceEvent } from '../../../runtime/trace/record.js';
import { memberOf } from '../../../services/system/messaging/addresses.js';
import { type EventGroup, eventText, groupOf, stateText } from './describe.js';
import { systemFaultText } from './fault-text.js';
import { isJobActor, shortName } from './groups.js';
import { abbreviateAmong, statesText, transitionText } from './system-text.js';

export interface ActorDescriber {
  /** The word for an actor: with its article, and in the plural. */
  readonly noun: { readonly one: string; readonly many: string };
  /** The unit in which playback and the timelines advance; see `step-scale.ts`. */
  readonly timeline: 'time' | 'steps';
  /** True if a recording must add the simulator's faults and log lines as events. */
  readonly isNarrated: boolean;
  /** Returns the built-in protocol that gives the actor's name and states a meaning, if any. */
  protocolOf(actor: Address): 'raft' | 'mapreduce' | undefined;
  /** Returns the display name of an actor or a client. `names` has all names of the run. */
  nameOf(name: Address, names: readonly Address[]): string;
  /** Returns the actor that is drawn for an address: the family for a member's. */
  actorOf(address: Address): Address;
  stateText(value: StateValue): string;
  /** Describes an event that is not about a message. */
  eventText(event: TraceEvent): string;
  /** Returns the event's category in the list of events, or undefined if the list omits it. */
  groupOf(event: TraceEvent): EventGroup | undefined;
  /** Returns the title of the fault mark that the event deserves, if any. */
  faultTitle(event: TraceEvent, previous: TraceEvent | undefined): string | undefined;
}

export const BUILT_IN: ActorDescriber = {
  noun: { one: 'a node', many: 'nodes' },
  timeline: 'time',
  isNarrated: false,
  protocolOf: (actor) => (isJobActor(actor) ? 'mapreduce' : 'raft'),
  nameOf: shortName,
  actorOf: (address) => address,
  stateText,
  eventText,
  groupOf,
  faultTitle: (event) => (event.type === 'fault' ? `${event.fault} ${event.actor}` : undefined),
};

const NAME_CHARS_MAX = 13;

/** A module of `defineSystem`, whose names and states have no built-in meaning. */
export const USER_SYSTEM: ActorDescriber = {
  noun: { one: 'an actor', many: 'actors' },
  timeline: 'steps',
  isNarrated: true,
  protocolOf: () => undefined,
  nameOf: (name, names) => abbreviateAmong(name, NAME_CHARS_MAX, names),
  actorOf: (address) => memberOf(address)?.family ?? address,
  stateText: statesText,
  eventText: (event) => {
    if (event.type === 'fault') return systemFaultText(event.fault, event.detail);
    return event.type === 'transition' ? transitionText(event) : eventText(event);
  },
  groupOf: (event) => {
    // The row of a step already names the state that the next sample has.
    if (event.type === 'state') return undefined;
    return event.type === 'transition' ? 'steps' : groupOf(event);
  },
  faultTitle: (event, previous) => {
    if (event.type === 'fault')
      return `${event.actor} ${systemFaultText(event.fault, event.detail)}`;
    // The search's crashes and a user's exceptions have no `fault` event.
    const isCrash = event.type === 'exit' && previous?.type !== 'fault';
    return isCrash ? `${event.actor} ${eventText(event)}` : undefined;
  },
};
