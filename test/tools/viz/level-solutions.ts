/** A solution to each "find the bug" level, in the actions that the toolbar's buttons apply. */
import assert from 'node:assert/strict';
import type { SimAction } from '../../../src/tools/sim/index.js';
import type { AttemptPicture } from '../../../src/tools/sim/pictures.js';
import { nextMessage } from '../../../src/tools/viz/model/message-choice.js';
import { familyOf } from '../../../src/tools/viz/model/message-text.js';
import type { Player } from '../../../src/tools/viz/model/player.js';
import { inGroup } from '../../../src/tools/viz/stories/claims.js';
import { asks } from '../../../src/tools/viz/stories/courses.js';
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

/** Plays until the check holds for the first attempt of map 1, which finishes first. */
function untilMap(check: (attempt: AttemptPicture) => boolean): Move {
  return (player) => {
    player.advance(JOB_MICROS, undefined, () => {
      const picture = player.recording.pictureAt(player.position);
      const attempt = picture?.type === 'job' ? picture.maps[1]?.attempts[0] : undefined;
      return attempt !== undefined && check(attempt);
    });
  };
}

function writeWhenFrozen(player: Player): void {
  player.act(MOVE);
  player.advance(20 * USER_SECOND, undefined, () => inGroup(0, 1, 'frozen').holds(player, 0));
  player.act(WRITE);
}

const JOB_MICROS = 30_000_000;
const finishJob: Move = (player) => player.advance(JOB_MICROS);
const MOVE = asks('move', { shards: [0], gid: 2 });
const WRITE = asks('append', { shard: 0 });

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
  'missing-words': [
    untilMap(({ status }) => status === 'won'),
    asks('deleteOutput', { map: 1 }),
    finishJob,
  ],
  'extra-words': [untilMap(({ files }) => files.length > 0), kill('mr-worker-2'), finishJob],
  'vanished-item': [writeWhenFrozen],
  'double-order': [
    { type: 'cut', from: '*', to: 'you' },
    WRITE,
    MOVE,
    (it) => it.advance(10 * USER_SECOND),
    HEAL,
  ],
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
