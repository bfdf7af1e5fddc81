/** Says which timers of a simulated system fire when the user skips a wait. */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import { durationText } from '../../../runtime/chart-model/labels.js';
import { listText } from '../../../runtime/support/list-of.js';
import { memberAddress } from '../../../services/system/messaging/addresses.js';
import { eventName } from '../../system-sim/words.js';
import { childAddress } from '../live/child-states.js';
import { WAIT_MS } from './pacing.js';
import type { Playback } from './playback.js';
import { Player } from './player.js';

/** More owners of timers than this are counted instead of named. */
const NAMES_MAX = 3;

/**
 * Describes the next timer of these actors, together with the timers that follow it without a long
 * wait, as in `“after 15min” of order#A and order#B`. The simulator's next timer is due in
 * `dueMicros`. Returns undefined if that timer belongs to no machine, like the expiry of a member.
 */
export function nextTimersText(
  player: Playback,
  actors: readonly string[],
  dueMicros: number,
): string | undefined {
  const timers = actors.flatMap((it) => timersOf(player, it));
  timers.sort((a, b) => a.remainingMs - b.remainingMs);
  const owners = new Map<string, string[]>();
  for (const [at, { owner, child, event, remainingMs }] of timers.entries()) {
    if (remainingMs - (timers[at - 1]?.remainingMs ?? dueMicros / 1000) > WAIT_MS) break;
    getOrAdd(owners, timerName(event), () => []).push(childAddress(owner, child));
  }
  const parts = [...owners].map(([event, names]) => {
    const others = names.length - NAMES_MAX + 1;
    const shown = others > 1 ? [...names.slice(0, NAMES_MAX - 1), `${others} others`] : names;
    return `${event} of ${listText(shown)}`;
  });
  return parts.length === 0 ? undefined : parts.join(', and ');
}

function timerName(event: string): string {
  if (event.startsWith('conclave.retry.')) return 'the retry';
  if (event.startsWith('conclave.timeout.')) return 'the invoke’s timeout';
  // The chart writes a delay with its unit.
  const [, millis] = /^xstate\.after\.(\d+)\.\D/.exec(event) ?? [];
  return millis ? `“after ${durationText(Number(millis))}”` : `“${eventName(event)}”`;
}

/** Says what the "time out" button would fire. Returns undefined if that is not known. */
export function timeOutText(player: Playback, actor: string): string | undefined {
  if (!(player instanceof Player) || !player.isAtEnd) return undefined;
  const dueMicros = player.session.sim.actor(actor).nextTimerMicros;
  const timers = dueMicros === undefined ? undefined : nextTimersText(player, [actor], dueMicros);
  return timers && `“time out” fires ${timers}.`;
}

function timersOf({ recording, position, time }: Playback, actor: string) {
  const state = recording.stateOf(actor, position);
  const keys = [...recording.members.of(actor, position, state)].map(([key]) => key);
  return [actor, ...keys.map((key) => memberAddress(actor, key))].flatMap((owner) =>
    recording.timers.at(owner, position, time, state).map((it) => ({ ...it, owner })),
  );
}
