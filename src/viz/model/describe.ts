/** One line for an event, as a reader of the run wants it. */
import { invariantName } from '../../sim/invariants.js';
import type { StateValue, TraceEvent } from '../../trace/record.js';
import { faultText } from './fault-text.js';
import { answerText } from './words.js';

/** What a reader may hide. */
export type EventGroup =
  | 'messages'
  | 'steps'
  | 'every step'
  | 'timers'
  | 'disk'
  | 'faults'
  | 'remarks';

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

export const EVENT_GROUPS: readonly EventGroup[] = [
  'steps',
  'messages',
  'every step',
  'timers',
  'disk',
  'faults',
  'remarks',
];

export function groupOf(event: TraceEvent): EventGroup {
  const isSmall =
    event.type === 'transition' &&
    event.from !== null &&
    stateText(event.from) === stateText(event.to);
  return isSmall ? 'every step' : GROUPS[event.type];
}

export function eventText(event: TraceEvent): string {
  switch (event.type) {
    case 'send':
      return `sends ${event.kind} to ${event.to}`;
    case 'deliver':
      return `gets ${event.kind} from ${event.from}`;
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
      return 'is started';
    case 'restart':
      return 'starts again';
    case 'exit':
      return event.error === undefined ? `is ${event.reason}` : `${event.reason}: ${event.error}`;
    case 'server':
      return event.isReached ? `has ${event.actors.join(', ') || 'no replica'}` : 'is out of reach';
    case 'pause':
      return 'is frozen';
    case 'resume':
      return 'goes on';
    case 'fault':
      return faultText(event.fault, event.detail);
    case 'log':
      return answerText(event.message);
    case 'gap':
      return `${event.events} events are missing here`;
    case 'mark':
      // A run begins with its plan.
      return event.text.startsWith('{') ? 'the run begins' : event.text;
    case 'violation':
      return `broken: ${violationText(event)}`;
  }
}

/** What is broken, and how: `prompt commits: it committed 2, …`. */
export function violationText({
  invariant,
  detail,
}: Extract<TraceEvent, { type: 'violation' }>): string {
  return `${invariantName(invariant)}: ${detail}`;
}

function stepText(event: string, from: StateValue | null, to: StateValue): string {
  const before = from === null ? '' : stateText(from);
  const after = stateText(to);
  return before === after ? event : `${event}: ${before === '' ? '' : `${before} → `}${after}`;
}

/** States in which a region beside the first one has nothing to tell. */
const AT_REST: ReadonlySet<string> = new Set(['settled', 'none']);

/** The state that is on; of other regions beside it, those in which something goes on. */
export function stateText(value: StateValue): string {
  if (typeof value === 'string') return value;
  const [first, ...others] = Object.entries(value);
  if (first === undefined) return '';
  const main = leavesOf(first[1]).join(' · ');
  const more = others.flatMap(([region, child]) => {
    const leaves = leavesOf(child).filter((leaf) => !AT_REST.has(leaf));
    return leaves.length === 0 ? [] : [`${region}: ${leaves.join(' · ')}`];
  });
  return [main, ...more].join(' · ');
}

function leavesOf(value: StateValue): string[] {
  if (typeof value === 'string') return [value];
  return Object.values(value).flatMap(leavesOf);
}

/** The path of every state that is on, those around others before them. */
export function statePaths(value: StateValue | null): string[] {
  const paths: string[] = [];
  const walk = (inner: StateValue, prefix: string): void => {
    if (typeof inner === 'string') {
      paths.push(prefix + inner);
      return;
    }
    for (const [region, child] of Object.entries(inner)) {
      paths.push(prefix + region);
      walk(child, `${prefix}${region}.`);
    }
  };
  if (value !== null) walk(value, '');
  return paths;
}
