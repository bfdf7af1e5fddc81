/** Collects everything that the chart pane shows at one moment, apart from the drawing itself. */

import type { Address } from '../../../../actors/ports.js';
import { ANONYMOUS_ID } from '../../../runtime/chart-model/extract.js';
import { activePaths } from '../../../runtime/chart-model/paths.js';
import { formatCount } from '../../../runtime/support/counts.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import { type ChildList, type ChildState, childAddress } from '../live/child-states.js';
import type { ChartSource } from './chart-events.js';
import { builtInChart, chartColourOf, chartOfActor } from './chart-source.js';
import { stateText } from './describe.js';
import { groupPrefix, groupsOf, groupTitle, isReplicaOfStore, shortName } from './groups.js';
import { ignoredText } from './ignored-events.js';
import { copyName, isSameValue } from './moves.js';
import { isRaftValue, raftNodeOf, roleOf } from './raft-node.js';
import { coordinatorAt, type Moment } from './reach.js';
import type { Recording } from './recording.js';
import type { Move } from './step-moves.js';
import { abbreviateAmong } from './system-text.js';
import { shortTaskName, tasksOf } from './tasks.js';

/** The actor, task or shard whose chart is shown. */
export type Subject =
  | { readonly type: 'actor'; readonly actor: Address; readonly isSelected: boolean }
  /** `actor` is the selected worker or coordinator. The tasks of a worker are highlighted. */
  | { readonly type: 'task'; readonly task?: string; readonly actor?: Address }
  | { readonly type: 'shard'; readonly shard: number };

/** One running instance of the chart: an actor, a task, or a group's copy of a shard. */
export interface Instance {
  /** The name under which `Moves` has the instance's history. */
  readonly name: string;
  /** The text of the instance's badge. */
  readonly label: string;
  /** Null while the instance is down or starting. */
  readonly value: StateValue | null;
  /** For the count of a family's members in one state, that state's path. It replaces `value`. */
  readonly path?: string;
  /** For a child of a user's actor, its path. */
  readonly child?: string;
  /** The index of the badge's colour: a term, a group id, or a kind of task. 0 is grey. */
  readonly colour: number;
  readonly isSelected: boolean;
}

export interface Scene {
  readonly chart: ChartSource | undefined;
  readonly title: string;
  readonly instances: readonly Instance[];
  /** The latest state changes of the selected instances, or of all of them. Newest first. */
  readonly changes: readonly Change[];
  /** For a user's machine, its actors and families. The chart reserves space for their badges. */
  readonly actors?: readonly Address[];
}

export interface Change extends Move {
  readonly label: string;
  readonly position: number;
  /** The simulator step that made the change. Undefined for a sample. */
  readonly step: number | undefined;
  /** True if the chart must not show a guard that it has only inferred. */
  readonly isExact: boolean;
  /** Says why the event took no transition, if it took none. */
  readonly ignored?: string | undefined;
}

/** The number of changes per instance that are searched for one that the drawing shows. */
const CHANGES_MAX = 24;
/** A title lists at most this many actors. */
const NAMED_MAX = 3;
/** A longer path of a child does not fit into a state. */
const CHILD_LABEL_CHARS_MAX = 13;
/** Badge colours for map and reduce tasks, which match the Gantt chart. */
const TASK_COLOURS = { map: 1, reduce: 3 } as const;

export function sceneOf(moment: Moment, subject: Subject, workerTasks: readonly string[]): Scene {
  if (subject.type === 'shard') return shardScene(moment, subject.shard);
  if (subject.type === 'actor') return actorScene(moment, subject.actor, subject.isSelected);
  return taskScene(moment, subject.task === undefined ? workerTasks : [subject.task]);
}

/** Shows all actors that run the same chart. In a sharded store, shows only the actor's group. */
function actorScene(moment: Moment, actor: Address, isSelected: boolean): Scene {
  const { recording, position } = moment;
  const chart = chartOfActor(moment, actor);
  const isGrouped = isReplicaOfStore(actor);
  const prefix = groupPrefix(actor);
  const names = isGrouped ? (groupsOf(recording.actors).get(prefix) ?? []) : recording.actors;
  const peers = names.filter((name) => chartOfActor(moment, name) === chart);
  const instances = peers.map((name): Instance => {
    const { value, snapshot } = recording.stateOf(name, position);
    const label = isGrouped ? shortName(name).replace(/^g\d+(?=n)/, '') : shortName(name);
    const colour = raftNodeOf(snapshot)?.term ?? 0;
    return { name, label, value, colour, isSelected: isSelected && name === actor };
  });
  const { status, hasStopped, value, snapshot } = recording.stateOf(actor, position);
  const role = isRaftValue(value) ? roleOf(value) : raftNodeOf(snapshot)?.own?.role;
  const ended = hasStopped ? 'stopped' : 'down';
  const state = status === 'down' ? ended : (role ?? stateText(value ?? 'starting'));
  const own = `${shortName(actor)}: ${state}`;
  const all = isGrouped
    ? `Raft in ${groupTitle(prefix)}`
    : chart?.id === 'raft'
      ? 'Raft roles'
      : (chart?.id ?? actor);
  const changes = changesOf(recording, instances, position);
  return { chart, title: isSelected ? own : all, instances, changes };
}

/** Shows one machine of a user's system. */
export function machineScene({ recording, position }: Moment, subject: Subject): Scene {
  const { actor = '', isSelected = false } = subject.type === 'actor' ? subject : {};
  const chart = recording.chartOf(actor);
  const colour = chartColourOf(recording, actor);
  const peers = recording.actors.filter((name) => recording.chartOf(name) === chart);
  const actors = peers.map((name): Instance => {
    const { value } = recording.stateOf(name, position);
    const label = recording.nameOf(name);
    return { name, label, value, colour, isSelected: isSelected && name === actor };
  });
  const instances = actors.flatMap((it) => {
    const { members } = recording.stateOf(it.name, position);
    if (members === undefined || it.value === null) return [it];
    const counts = Object.entries(members.states).filter(([, count]) => count > 0);
    return counts.map(([path, count]) => ({ ...it, path, label: countLabel(it.label, count) }));
  });
  const title = machineTitle(recording, peers);
  return {
    chart,
    title,
    instances,
    changes: changesOf(recording, actors, position),
    actors: peers,
  };
}

/** Shows the machine of a child, with a badge for each child of the same owner that runs it. */
export function childScene(
  { recording, position }: Moment,
  owner: { readonly actor: Address; readonly address: Address },
  { all, charts }: ChildList,
  shown: ChildState,
): Scene {
  const peers = all.filter(({ chart }) => chart === shown.chart);
  const paths = peers.map(({ path }) => path);
  const colour = chartColourOf(recording, owner.actor);
  const instances = peers.map(({ path, name, value, status }): Instance => {
    return {
      name: childAddress(owner.address, path),
      child: path,
      label: abbreviateAmong(peers.length === 1 ? name : path, CHILD_LABEL_CHARS_MAX, paths),
      value,
      colour: status === 'running' ? colour : 0,
      isSelected: path === shown.path,
    };
  });
  const changes = changesOf(recording, instances, position);
  // A trace omits steps of a busy actor, and the latest one may be that of an earlier child.
  const isCurrent = changes[0]?.isIgnored || isSameValue(changes[0]?.to ?? null, shown.value);
  return {
    chart: charts[shown.chart ?? -1],
    title: childAddress(owner.address, shown.path),
    instances,
    changes: isCurrent ? changes.map((it) => ({ ...it, label: shown.name })) : [],
    actors: [],
  };
}

/** The badge for the members of a family that are in one state. */
export function countLabel(family: string, count: number): string {
  return `${formatCount(count)} × ${family}`;
}

/** `actors` run one machine. A machine without an id is named after them. */
export function machineTitle(recording: Recording, actors: readonly Address[]): string {
  const { id = ANONYMOUS_ID } = recording.chartOf(actors[0] ?? '') ?? {};
  if (id !== ANONYMOUS_ID) return id;
  return actors.length > NAMED_MAX
    ? `${actors[0]} and ${actors.length - 1} more`
    : actors.join(', ');
}

/** Returns the paths of the states in which the instance has a badge. The root's path is empty. */
export function pathsOf({ value, path }: Instance): string[] {
  if (path !== undefined) return [path];
  return value === null ? [] : ['', ...activePaths(value)];
}

function taskScene({ recording, position }: Moment, selected: readonly string[]): Scene {
  const { snapshot } = coordinatorAt({ recording, position });
  const instances = tasksOf(snapshot).map(({ name, value }): Instance => {
    const colour = name.startsWith('map') ? TASK_COLOURS.map : TASK_COLOURS.reduce;
    return { name, label: shortTaskName(name), value, colour, isSelected: selected.includes(name) };
  });
  const own = instances.find(({ isSelected }) => isSelected);
  const title = own === undefined ? 'Map and reduce tasks' : `${own.name}: ${own.value}`;
  const changes = changesOf(recording, instances, position);
  return { chart: builtInChart('task'), title, instances, changes };
}

/** Each group has its own state for a shard. One chart shows all of them. */
function shardScene({ recording, position }: Moment, shard: number): Scene {
  const { groups = [], shards = [] } = recording.shardsAt(position) ?? {};
  const holders = shards[shard]?.holders ?? [];
  const instances = groups.map(({ gid }): Instance => {
    const value = holders.find((it) => it.gid === gid)?.value ?? 'absent';
    return { name: copyName(shard, gid), label: `g${gid}`, value, colour: gid, isSelected: false };
  });
  const changes = changesOf(recording, instances, position);
  return {
    chart: builtInChart('shard'),
    title: `Shard ${shard} in each group`,
    instances,
    changes,
  };
}

function changesOf(
  recording: Recording,
  instances: readonly Instance[],
  position: number,
): Change[] {
  const selected = instances.filter(({ isSelected }) => isSelected);
  const changes: Change[] = [];
  // The guards of a user's machine are unknown, so two states do not show which one was true.
  const isExact = recording.builtInActors.length === 0;
  for (const { name, label } of selected.length > 0 ? selected : instances) {
    let left = CHANGES_MAX;
    for (const [at, move] of recording.moves.before(name, position)) {
      // The start of an actor counts only if it took eventless transitions.
      if ((move.from === null && !move.taken) || move.to === null || left-- === 0) break;
      const step = recording.isSimulated ? recording.stepOf(at) : undefined;
      const event = recording.events[at - 1];
      const ignored = event && ignoredText(recording, event);
      changes.push({ ...move, label: move.member ?? label, position: at, step, isExact, ignored });
      if (move.from === null) break;
    }
  }
  return changes.sort((a, b) => b.position - a.position);
}
