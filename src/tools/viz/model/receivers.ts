/** Finds the arrows of a chart whose events an actor or a member can take. */
import type { StateModel } from '../../../runtime/chart-model/model.js';
import { activePaths } from '../../../runtime/chart-model/paths.js';
import type { OverviewArrow, OverviewTransition } from '../../charts/overview.js';
import {
  type ChartSource,
  hasFinished,
  isSendable,
  matchesEvent,
  statesOfChart,
} from './chart-events.js';
import type { Moment } from './reach.js';
import { NO_MEMBER, type SystemReader } from './system-reader.js';

export interface Receiver {
  readonly actor: string;
  /** Set if the receiver is a child of that actor, or of its member with the `key`. */
  readonly child?: { readonly key: string; readonly path: string; readonly chart: ChartSource };
  /** The states whose transitions an event can take, including the root. */
  readonly listening: readonly string[];
  /** The event types that `requests` has for the actor. Undefined if the module has none at all. */
  readonly listed?: readonly string[] | undefined;
}

/** `key` is the selected member of a family. Without it, the receiver stands for all members. */
export function receiverOf(
  moment: Moment,
  reader: SystemReader,
  actor: string,
  key: string | undefined,
): Receiver {
  const examples = reader.examples();
  const listed = examples.filter((it) => it.actor === actor).map(({ event }) => event);
  const listening = listeningStates(moment, reader, actor, key);
  return { actor, listening, ...(examples.length > 0 && { listed }) };
}

function listeningStates(
  { recording, position }: Moment,
  reader: SystemReader,
  actor: string,
  key: string | undefined,
): string[] {
  const { value, members } = recording.stateOf(actor, position);
  const chart = recording.chartOf(actor);
  const [root] = statesOfChart(chart);
  const inState = (state: unknown) =>
    hasFinished(chart, state) ? [] : ['', ...activePaths(state)];
  if (root === undefined || value === null) return [];
  if (members === undefined) return inState(value);
  const member = key === undefined ? undefined : reader.read(actor, key);
  // The first event creates a member, which then handles that event in its initial states.
  if (member === NO_MEMBER || members.total === 0) return initialPaths(root);
  if (member === undefined) return Object.keys(members.states).filter((it) => members.states[it]);
  const isDown = typeof member === 'string' || member.exception !== undefined;
  return isDown ? [] : inState(member.value);
}

/** Returns the event types that a label of the chart offers. An event in a state has no arrows. */
export function sendableTypes(
  { listening, listed }: Receiver,
  label: {
    readonly arrows: readonly OverviewArrow[];
    readonly transitions: readonly OverviewTransition[];
  },
): string[] {
  // A parent's transition may have an arrow from each child, or one from the parent's border.
  const starts = label.arrows.map(({ from, inheritedFrom }) => inheritedFrom ?? from);
  if (starts.length > 0 && !starts.some((it) => listening.includes(it))) return [];
  const own = label.transitions.filter((it) => listening.includes(it.source));
  const types = [...new Set(own.map(({ event }) => event).filter(isSendable))];
  return types.filter((type) => listed?.some((it) => matchesEvent(type, it)) ?? true);
}

/**
 * Returns the key of a member whose state handles the event type, and prefers the `listed` keys.
 * Returns null if there is none, and undefined while a running system has not answered.
 */
export function keyThatHandles(
  moment: Moment,
  reader: SystemReader,
  { actor, type, listed }: { actor: string; type: string; listed: readonly string[] },
): string | null | undefined {
  const { recording, position } = moment;
  const { total = 0, states = {} } = recording.stateOf(actor, position).members ?? {};
  const sources = statesOfChart(recording.chartOf(actor))
    .filter(({ transitions }) => transitions.some(({ event }) => event === type))
    .map(({ path }) => path);
  for (const key of listed) {
    if (total > 0 && reader.read(actor, key) === '') return undefined;
    const { listening } = receiverOf(moment, reader, actor, key);
    if (sources.some((it) => listening.includes(it))) return key;
  }
  const state = sources.find((it) => states[it]);
  if (state === undefined) return null;
  const page = reader.list({ actor, state });
  if (page === '') return undefined;
  return typeof page === 'string' ? null : (page.keys[0] ?? null);
}

export function initialPaths({ path, type, initial, states }: StateModel): string[] {
  const children = states.filter(({ key }) => type === 'parallel' || key === initial);
  return [path, ...children.flatMap(initialPaths)];
}
