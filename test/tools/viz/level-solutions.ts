/** A solution to each "find the bug" level, in the actions that the toolbar's buttons apply. */
import assert from 'node:assert/strict';
import type { SimAction } from '../../../src/tools/sim/index.js';
import { nextMessage } from '../../../src/tools/viz/model/message-choice.js';
import { familyOf } from '../../../src/tools/viz/model/message-text.js';
import type { Player } from '../../../src/tools/viz/model/player.js';
import { type Level, LevelPlayer } from '../../../src/tools/viz/stories/level.js';
import {
  alone,
  HEAL,
  kill,
  names1to,
  propose,
  read,
  restart,
} from '../../../src/tools/viz/stories/phrases.js';

/** The simulated time that passes in one second at the default speed. */
export const USER_SECOND = 100_000;

/** The clicks that a user makes while the run is paused, or a single click while it plays. */
type Move = SimAction | ((player: Player) => void);

function isolateLeader(player: Player): void {
  player.act({ type: 'cut', from: 'n1', to: '*' });
  player.act({ type: 'cut', from: '*', to: 'n1' });
}

function reorderWrites(player: Player): void {
  player.act(propose('n1', 'x=1'));
  let flight = nextMessage(player);
  while (flight && !(flight.to === 'n2' && familyOf(flight) === 'append')) {
    flight = nextMessage(player, flight);
  }
  assert(flight);
  player.act({ type: 'delayMessage', message: flight.message, micros: 1_000_000 });
  player.act(propose('n1', 'x=2'));
}

function readAfterBlackout(player: Player): void {
  for (const action of names1to(3).map(restart)) player.act(action);
  player.act(read(player.jumpForward('election')?.actor ?? ''));
}

const SOLUTIONS: Readonly<Record<string, readonly Move[]>> = {
  'power-cut': [kill('n2'), restart('n2')],
  'network-outage': [isolateLeader],
  'missed-write': [
    kill('n3'),
    propose('n1', 'x=2'),
    kill('n1'),
    restart('n3'),
    { type: 'jump', actor: 'n3', micros: 10_000_000 },
  ],
  'two-leaders': [
    alone(['n1'], 3),
    propose('n1', 'x=1'),
    (it) => it.advance(10 * USER_SECOND),
    HEAL,
  ],
  'late-message': [reorderWrites],
  blackout: [...names1to(3).map(kill), readAfterBlackout],
};

/** Plays the solution like a user who takes `seconds` for each move. */
export function solve(level: Level, seconds: number): LevelPlayer {
  const player = new LevelPlayer(level);
  for (const move of SOLUTIONS[level.id] ?? []) {
    player.advance(seconds * USER_SECOND);
    if (typeof move === 'function') move(player);
    else player.act(move);
  }
  player.advance(20 * USER_SECOND);
  return player;
}
