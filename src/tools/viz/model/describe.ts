/** One-line descriptions of trace events and states. */

import type { StateValue, TraceEvent } from '../../../runtime/trace/record.js';
import { invariantName } from '../../sim/invariants.js';
import { faultText } from './fault-text.js';

/** The categories by which the user can filter events. */
export const EVENT_GROUPS = [
  'steps',
  'messages',
  'every step',
  'timers',
  'disk',
  'faults',
  'remarks',
] as const;
export type EventGroup = (typeof EVENT_GROUPS)[number];

const GROUPS: Readonly<Record<TraceEvent['type'], EventGroup>> = {
  send: 'messages',
  deliver: 'messages',
  drop: 'messages',
  transition: 'steps',
  state: 'steps',
  timerSet: 'timers',
  timerCancelled: 'timers',
  timerFired: 'timers',
  write: 'disk',
  persisted: 'disk',
  spawn: 'faults',
  restart: 'faults',
  exit: 'faults',
  server: 'faults',
  pause: 'faults',
  resume: 'faults',
  fault: 'faults',
  violation: 'faults',
  log: 'remarks',
  gap: 'remarks',
  mark: 'remarks',
};

export function groupOf(event: TraceEvent): EventGroup {
  const isSmall =
    event.type === 'transition' &&
    event.from !== null &&
    changesOf(event.from, event.to).length === 0;
  return isSmall ? 'every step' : GROUPS[event.type];
}

export function eventText(event: TraceEvent): string {
  switch (event.type) {
    case 'send':
      return `sends ${event.kind} to ${event.to}`;
    case 'deliver':
      return `receives ${event.kind} from ${event.from}`;
    case 'drop':
      return `${event.kind} from ${event.from} to ${event.to} is dropped: ${event.reason}`;
    case 'transition':
      return stepText(event.event, event.from, event.to);
    case 'state':
      return `is ${stateText(event.value)}`;
    case 'timerSet':
      return `timer ${event.timer} is set`;
    case 'timerCancelled':
      return `timer ${event.timer} is cancelled`;
    case 'timerFired':
      return `timer ${event.timer} fires`;
    case 'write':
      return `writes ${event.sizeBytes} bytes`;
    case 'persisted':
      return `write ${event.upTo} is on disk`;
    case 'spawn':
      return 'starts';
    case 'restart':
      return 'restarts';
    case 'exit':
      return event.error === undefined ? `is ${event.reason}` : `${event.reason}: ${event.error}`;
    case 'server':
      return event.isReached ? `has ${event.actors.join(', ') || 'no replica'}` : 'is unreachable';
    case 'pause':
      return 'pauses';
    case 'resume':
      return 'resumes';
    case 'fault':
      return faultText(event.fault, event.detail);
    case 'log':
      return event.message;
    case 'gap':
      return `${event.events} events are missing here`;
    case 'mark':
      // The first mark of a run holds its plan as JSON.
      return event.text.startsWith('{') ? 'the run begins' : event.text;
    case 'violation':
      return `violation: ${violationText(event)}`;
  }
}

/** The invariant's name followed by the details: `leader completeness: n1 committed 2, …`. */
export function violationText(event: Extract<TraceEvent, { type: 'violation' }>): string {
  return `${invariantName(event.invariant)}: ${event.detail}`;
}

function stepText(event: string, from: StateValue | null, to: StateValue): string {
  const changes = from === null ? stateText(to) : changesOf(from, to).join(', ');
  return changes === '' ? event : `${event}: ${changes}`;
}

/**
 * Lists the outermost state that changed in each region, after the name of its parent, as in
 * `role candidate → leader`. Regions that did not change are omitted.
 */
function changesOf(from: StateValue, to: StateValue, parent = ''): string[] {
  if (from === to) return [];
  const [before, after] = [from, to].map((it) =>
    typeof it === 'string' ? it : Object.keys(it).join(' · '),
  );
  if (before !== after) return [`${parent} ${before} → ${after}`.trimStart()];
  if (typeof from === 'string' || typeof to === 'string') return [];
  return Object.entries(from).flatMap(([key, child]) => changesOf(child, to[key] ?? child, key));
}

/** Idle states, which are omitted for every parallel region but the first. */
const IDLE_STATES: ReadonlySet<string> = new Set(['settled', 'none', 'awake', 'trusting']);

/** Describes the active state of the first region, and of the other regions that are not idle. */
export function stateText(value: StateValue): string {
  if (typeof value === 'string') return value;
  const [first, ...others] = Object.entries(value);
  if (first === undefined) return '';
  const main = leavesOf(first[1]).join(' · ');
  const more = others.flatMap(([region, child]) => {
    const leaves = leavesOf(child).filter((leaf) => !IDLE_STATES.has(leaf));
    return leaves.length === 0 ? [] : [`${region}: ${leaves.join(' · ')}`];
  });
  return [main, ...more].join(' · ');
}

/** Returns the path of each active leaf state, such as `leader.serving`. */
function leavesOf(value: StateValue): string[] {
  if (typeof value === 'string') return [value];
  return Object.entries(value).flatMap(([key, child]) =>
    leavesOf(child).map((leaf) => `${key}.${leaf}`),
  );
}
