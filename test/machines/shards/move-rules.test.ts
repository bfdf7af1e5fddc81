/** When a move waits, retries, rewinds and freezes. */
import { test } from 'tap';
import { type Chunk, type MoveEvent, moveMachine } from '../../../machines/shards/move.js';
import { createStepper } from '../../../machines/step.js';
import { withLimitValues } from '../../limit-values.js';

const stepper = createStepper(moveMachine);
const tick = (now: number, chunks = 0, fields = {}): MoveEvent => ({
  type: 'tick',
  now,
  log: { copy: 7, chunks },
  isBusy: false,
  isPaced: false,
  ...fields,
});
const chunk = (
  now: number,
  at: number,
  kind: Chunk['kind'] = 'content',
  bytes = 10,
): MoveEvent => ({
  type: 'chunkReceived',
  now,
  chunk: { copy: 7, at, kind, bytes: new Uint8Array(bytes) },
});

const OPENED: MoveEvent[] = [
  { type: 'started', now: 0 },
  { type: 'copyOpened', now: 0, copy: 7 },
];
const COPYING = [...OPENED, chunk(500, 0), tick(500)];
const COPIED = [...OPENED, chunk(0, 0, 'contentEnd')];
const LOST: MoveEvent[] = [...COPYING, { type: 'copyLost', now: 600 }];
const DELETED: MoveEvent[] = [
  { type: 'shardCommitted', now: 0 },
  { type: 'sourceDeleted', now: 5 },
];

/** Each rule gives the effects of its last event. */
const RULES: Record<string, readonly [effects: string, ...MoveEvent[]]> = {
  'the window is filled': ['pull 1,pull 2', ...COPYING],
  'an applied chunk moves the window': ['pull 3', ...COPYING, tick(501, 1)],
  'the rate limit delays requests': ['', ...COPYING, tick(501, 1, { isPaced: true })],
  'chunks of another copy do not count': [
    '',
    ...COPYING,
    tick(501, 0, { log: { copy: 6, chunks: 2 } }),
  ],
  'a received chunk is progress': ['', ...COPYING, tick(1499)],
  'a pending request is progress': ['', ...COPYING, tick(1500, 0, { isBusy: true }), tick(2499)],
  'a stall rewinds': ['pull 0,pull 1,pull 2', ...COPYING, tick(1500)],
  'a rewind restarts the timeout': ['', ...COPYING, tick(1500), tick(1501)],
  'an early chunk is kept': ['proposeChunk,proposeChunk', ...COPYING, chunk(501, 2), chunk(502, 1)],
  'a lost copy causes a backoff': ['', ...LOST, tick(649)],
  'a lost copy is opened again': ['pull 0', ...LOST, tick(650)],
  'a round waits for its commit': ['', ...COPIED, tick(1)],
  'an empty round ends the catch-up': [
    'freeze 2',
    ...COPIED,
    chunk(1, 1, 'entries', 0),
    tick(2, 2),
  ],
  'the snapshot size allows more rounds': ['pull 2', ...COPIED, chunk(1, 1, 'entries'), tick(2, 2)],
  'long rounds are limited': [
    'freeze 3',
    ...COPIED,
    chunk(1, 1, 'entries'),
    chunk(2, 2, 'entries'),
    tick(3, 3),
  ],
  'the last entry gets time to commit': ['', ...DELETED, tick(1004)],
  'a lost last entry repeats the delete': ['delete', ...DELETED, tick(1005)],
};

test('move: requests follow the window, the backoff and the limit on rounds', async (t) => {
  const limits = { 'move.rounds': 1, 'move.contentBytesPerRound': 10, 'move.shortRoundBytes': 9 };
  for (const [rule, [expected, ...events]] of Object.entries(RULES)) {
    let [state, effects] = stepper.initial({ retryMicros: 1000, windowChunks: 3 });
    withLimitValues(limits, () => {
      for (const event of events) [state, effects] = stepper.step(state, event);
    });
    t.equal(
      effects.map((it) => ('at' in it ? `${it.type} ${it.at}` : it.type)).join(),
      expected,
      rule,
    );
  }
});
