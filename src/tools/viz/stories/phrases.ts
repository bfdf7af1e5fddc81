/** Shorthand for the actions and setups that many stories use. */
import type { SimAction } from '../../sim/index.js';
import type { Setup } from '../model/player.js';

type Settings = NonNullable<Setup['settings']>;

/** Longer than any timeout in a story. */
const JUMP_MICROS = 60_000_000;

export const MILLI = 1000;
/** Enough time for one round trip and its disk writes. */
export const A_ROUND = 120 * MILLI;

export function lab(nodes: number, settings: Settings = {}): Setup {
  const quiet = { operationsPerMinute: 0, ...settings };
  return { scenario: 'raft-lab', seed: '1', nodes, isCalm: true, settings: quiet };
}

/** Settings under which a node campaigns only when the story says so, and without a pre-vote. */
export const PLAIN: Settings = { preVote: false, checkQuorum: false, electionMillis: 20_000 };

/** Makes the node's election timer expire now, by advancing its clock. */
export function timeOut(actor: string): SimAction {
  return { type: 'jump', actor, micros: JUMP_MICROS };
}

export function kill(actor: string): SimAction {
  return { type: 'kill', actor };
}

export function restart(actor: string): SimAction {
  return { type: 'restart', actor };
}

/** Kills and restarts a node, which comes back as a follower with the same log. */
export function reboot(actor: string): readonly SimAction[] {
  return [kill(actor), restart(actor)];
}

export function apart(...groups: readonly (readonly string[])[]): SimAction {
  return { type: 'partition', groups };
}

/** Isolates each of the named nodes. The other nodes stay connected to each other. */
export function alone(names: readonly string[], nodes: number): SimAction {
  const rest = names1to(nodes).filter((name) => !names.includes(name));
  return apart(...names.map((name) => [name]), rest);
}

export const HEAL: SimAction = { type: 'heal' };

export function propose(to: string, command: string): SimAction {
  return { type: 'ask', request: { type: 'propose', to, command } };
}

export function read(to: string): SimAction {
  return { type: 'ask', request: { type: 'read', to } };
}

export function change(to: string, voters: readonly string[]): SimAction {
  return { type: 'ask', request: { type: 'change', to, voters, learners: [] } };
}

export function transfer(to: string, target: string): SimAction {
  return { type: 'ask', request: { type: 'transfer', to, target } };
}

export function names1to(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `n${at + 1}`);
}
