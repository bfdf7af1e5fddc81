/**
 * Repeats a user's actions on edited code. An edit changes the number of events, so each action is
 * placed by its time. Its step only orders it among simultaneous events, which makes the repetition
 * exact if the behavior is unchanged.
 */
import type { DrivenRun } from '../../sim/index.js';
import type { Player } from './player.js';

/** Stops early at a violation. Returns the number of actions that the new run has refused. */
export function rerun(player: Player, { actions, end }: DrivenRun): number {
  let refused = 0;
  for (const placed of actions) {
    runTo(player, placed);
    if (player.isOver) return refused;
    try {
      player.act(placed.action);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      refused++;
    }
  }
  runTo(player, end);
  return refused;
}

function runTo(player: Player, { step, at }: DrivenRun['end']): void {
  const { session } = player;
  const isThere = (): boolean => {
    const next = session.nextAt() ?? Number.POSITIVE_INFINITY;
    return next > at || (next === at && session.steps >= step);
  };
  player.advance(at + 1 - player.time, undefined, isThere);
  if (!player.isOver) session.goTo(session.steps, at);
  player.toEnd();
}
