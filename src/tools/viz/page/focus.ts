/** Chooses the part of the system that the views show: a tab's subject, or the selected group. */
import { chartOfActor } from '../model/chart-source.js';
import { groupPrefix, groupsOf, isJobActor, isReplicaOfStore } from '../model/groups.js';
import { LivePlayer } from '../model/live-player.js';
import { hasLeft } from '../model/picture-text.js';
import { latestLeader, nodeAt } from '../model/reach.js';
import { isCoordinator } from '../model/tasks.js';
import type { App, LiveTab } from './app.js';

/** The name under which all the clients of a system on threads are drawn. No actor can have it. */
export const ALL_CLIENTS = 'all clients';

/** Returns the tabs of a system on threads. A simulation or a user's own actors have none. */
export function liveTabsOf({ player }: App): LiveTab[] {
  const { recording } = player;
  if (!(player instanceof LivePlayer) || player.header.host === 'sim') return [];
  const actors = recording.builtInActors;
  const end = { recording, position: recording.length };
  const runs = (id: string) => actors.some((it) => chartOfActor(end, it)?.id === id);
  const tabs: LiveTab[] = [];
  if (actors.some(isReplicaOfStore) || runs('raft')) tabs.push('raft');
  if (player.line?.hasJob || runs('job')) tabs.push('job');
  if (recording.shardsAt(end.position) !== undefined) tabs.push('store');
  return tabs;
}

export function liveTabOf(app: App): LiveTab | undefined {
  const tabs = liveTabsOf(app);
  return tabs.find((it) => it === app.liveChoice.tab) ?? tabs[0];
}

/** Returns the actors of the open live tab, or else all actors. */
export function actorsShown(app: App): readonly string[] {
  const { actors } = app.player.recording;
  const tab = liveTabOf(app);
  if (tab === undefined) return actors;
  if (tab === 'raft') return focusedGroup(app).names;
  return actors.filter(tab === 'job' ? isJobActor : isReplicaOfStore);
}

/** Returns the group's prefix and names. With a single group, returns all actors. */
export function focusedGroup(app: App): {
  readonly prefix: string;
  readonly names: readonly string[];
} {
  const { actors, builtInActors } = app.player.recording;
  const groups = groupsOf(builtInActors);
  if (groups.size < 2) return { prefix: '', names: actors };
  const isRemembered = liveTabOf(app) !== undefined && app.selection.type !== 'shard';
  const chosen = isRemembered ? app.liveChoice.group : chosenPrefix(app);
  const isShown = (it: string) => groups.has(it) && !hasLeft(app.player, groups.get(it) ?? []);
  const stores = [...groups.keys()].filter((prefix) => /^g\d+n$/.test(prefix));
  const prefix = isShown(chosen) ? chosen : (stores.find(isShown) ?? stores[0] ?? '');
  return { prefix, names: groups.get(prefix) ?? actors };
}

/** True in the job's tab, if a part of a job is selected, or if a job runs and no replica is. */
export function isAboutJob(app: App): boolean {
  const tab = liveTabOf(app);
  if (tab !== undefined) return tab === 'job';
  const { player, selection } = app;
  const { recording, position } = player;
  const coordinator = recording.builtInActors.find(isCoordinator);
  if (coordinator === undefined || selection.type === 'shard') return false;
  // A user's own actor may have the same name as a job's coordinator.
  if (chartOfActor(player, coordinator)?.id !== 'job') return false;
  if (selection.type === 'task') return true;
  if (selection.type === 'actor') return isJobActor(selection.actor);
  const hasLogs = recording.actors.some(isReplicaOfStore);
  return !hasLogs || recording.stateOf(coordinator, position).status === 'up';
}

/** Returns the live leader with the highest term. */
export function leaderOf({ player }: App, names = player.recording.actors): string | undefined {
  const leader = latestLeader(player, names);
  return leader && names.find((name) => nodeAt(player, name)?.context === leader.context);
}

function chosenPrefix({ selection, player }: App): string {
  if (selection.type === 'actor') return groupPrefix(selection.actor);
  if (selection.type === 'link') return groupPrefix(selection.from);
  if (selection.type === 'message') return groupPrefix(selection.flight.to);
  if (selection.type !== 'shard') return '';
  const owner = player.recording.shardsAt(player.position)?.shards[selection.shard]?.owner;
  return `g${owner}n`;
}

/** True for the scenario in which the user puts and gets keys. */
export function isKeyValueLab({ simulated }: App): boolean {
  return simulated?.setup.scenario === 'kv-lab';
}
