/** Plays a user's system in the model of the playground, without a browser. */
import type { defineSystem } from '../../../src/services/system/define.js';
import { overviewOf } from '../../../src/tools/charts/overview.js';
import type { SystemRequest } from '../../../src/tools/viz/live/system-requests.js';
import { machineScene } from '../../../src/tools/viz/model/chart-scene.js';
import { lastTaken } from '../../../src/tools/viz/model/last-taken.js';
import type { Playback } from '../../../src/tools/viz/model/playback.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import { loadSystem, SYSTEM } from '../../../src/tools/viz/model/scenarios.js';

export type System = ReturnType<typeof defineSystem>;
export const SECOND = 1_000_000;

export function play(system: System): Player {
  loadSystem('app.ts', system);
  return new Player({ scenario: SYSTEM.calm, seed: '1', isCalm: true });
}

export function ask(player: Player, request: SystemRequest): void {
  player.act({ type: 'ask', request });
  player.advance(SECOND / 10);
}

export const send = (player: Player, actor: string, event: string, fields = '', key = ''): void =>
  ask(player, { type: 'send', actor, key, event, fields });

export const sceneOf = (player: Playback, actor: string) =>
  machineScene(player, { type: 'actor', actor, isSelected: true });

export function takenBy(player: Playback, actor: string) {
  const { chart, changes } = sceneOf(player, actor);
  const { arrows, text } = lastTaken(overviewOf(JSON.parse(chart?.text ?? '')), changes);
  return { arrows: arrows.map(({ phrase }) => phrase), text };
}

export const stateOf = ({ recording, position }: Playback, actor: string) =>
  recording.stateOf(actor, position);
