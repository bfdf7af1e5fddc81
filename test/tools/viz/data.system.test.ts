import { test } from 'tap';
import { SimulationSession } from '../../../src/tools/sim-api/index.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import { latestLeader } from '../../../src/tools/viz/model/reach.js';
import { Recording } from '../../../src/tools/viz/model/recording.js';
import {
  asks,
  EXAMPLE_JOB,
  exampleStore,
  STORE_START_MICROS,
} from '../../../src/tools/viz/stories/courses.js';
import { alone, HEAL, kill, restart } from '../../../src/tools/viz/stories/phrases.js';

const SECOND = 1_000_000;
const APPEND = { type: 'ask', request: { type: 'propose' } } as const;

function started(scenario: string, settings = {}): Player {
  const player = new Player({ scenario, seed: '7', isCalm: true, settings });
  player.advance(3 * SECOND);
  return player;
}

const rowsOf = (player: Player) => player.recording.dataAt(player.position) ?? [];
const cellsOf = (player: Player, name: string) =>
  rowsOf(player).find((row) => row.name === name)?.cells ?? [];

test('data: each replica shows its own values, also in the past and after a fork', async (t) => {
  const player = started('kv-lab', { operationsPerMinute: 0 });
  const values = () => ['n1', 'n2'].map((name) => cellsOf(player, name)[0]?.value);
  player.act(APPEND);
  player.advance(3 * SECOND);
  const [first = ''] = values();
  t.match(first, /^\w+\.1;$/);
  const both = first + first.replace('.1', '.2');
  const early = player.time;
  player.act(alone(['n1'], 5));
  player.act(APPEND);
  player.advance(6 * SECOND);
  t.same(values(), [first, both], 'the isolated replica is behind');
  player.act(HEAL);
  player.advance(2 * SECOND);
  t.same(values(), [both, both]);
  player.seek(early - 1);
  t.same(values(), [first, first]);
  player.act(kill('n1'));
  const { position: killed, recording } = player;
  player.act(restart('n1'));
  for (let at = killed; at < player.position; at++) {
    t.same(recording.dataAt(at)?.[0]?.cells, [], 'no event of the restart shows the old values');
  }
  t.same(values(), [undefined, first], 'a restarted replica has applied nothing yet');
  player.advance(9 * SECOND);
  t.same(values(), [first, first]);
});

test('data: log entries show their values in a simulation, but not on threads', async (t) => {
  const player = started('kv-lab', { operationsPerMinute: 0 });
  player.act(APPEND);
  player.advance(3 * SECOND);
  const { lastIndex = 0, term = 0 } = latestLeader(player) ?? {};
  t.match(player.recording.entries.textOf('n1', lastIndex, term), /^append k0\+=\w+\.1;$/);
  const live = new Recording();
  for (const flight of player.recording.flights.all) {
    const payload = Buffer.from(flight.payload ?? []).toString('base64');
    live.record(flight.sentAt, flight.from, { ...flight, type: 'send', payload });
  }
  t.equal(live.entries.textOf('n1', lastIndex, term), 'append k0');
  t.equal(live.dataAt(live.length), undefined);
});

test('data: the keys of a shard move with it', async (t) => {
  const player = started('shards-lab');
  player.advance(3 * SECOND);
  const shard = cellsOf(player, 'g1n1')[0]?.shard;
  const holders = () =>
    rowsOf(player)
      .filter(({ cells }) => cells.some((it) => it.shard === shard))
      .map(({ name }) => name);
  t.same(holders(), ['g1n1', 'g1n2', 'g1n3']);
  player.act({ type: 'ask', request: { type: 'move', shards: [shard], gid: 2 } });
  player.advance(2 * SECOND);
  t.same(holders(), ['g2n1', 'g2n2', 'g2n3']);
});

test('data: the maps and the reduces each count all words of the input', async (t) => {
  const player = started('mapreduce-lab');
  const tasks = (kind: string) => rowsOf(player).filter(({ name }) => name.startsWith(kind));
  t.same(tasks('reduce'), []);
  player.advance(60 * SECOND);
  const words = tasks('map')
    .flatMap(({ source }) => source.trim().split(/\s/))
    .sort();
  t.ok(words.length > 100);
  for (const kind of ['map', 'reduce']) {
    const cells = tasks(kind).flatMap(({ cells }) => cells);
    t.same(cells.flatMap(({ key, value }) => new Array(Number(value)).fill(key)).sort(), words);
  }
});

test('data: reading it does not change a run with faults and snapshots', async (t) => {
  const setup = { scenario: 'kv', seed: '3', isCalm: false };
  const player = new Player(setup);
  player.advance(2 * SECOND);
  const recorder = new Recording();
  new SimulationSession({ ...setup, recorder }).runUntil(player.time);
  t.ok(rowsOf(player).some(({ cells }) => cells.length > 0));
  t.ok(JSON.stringify(recorder.events) === JSON.stringify(player.recording.events));
});

test('data: a fork keeps the picture of what happened before it', async (t) => {
  for (const setup of [EXAMPLE_JOB, exampleStore(2)]) {
    const player = new Player(setup);
    player.advance(setup === EXAMPLE_JOB ? 20 * SECOND : STORE_START_MICROS);
    if (setup !== EXAMPLE_JOB) player.act(asks('append', { shard: 0 }));
    player.advance(SECOND);
    player.seek(player.time - SECOND / 2);
    const before = player.recording.pictureAt(player.position);
    player.act(HEAL);
    t.strictSame(player.recording.pictureAt(player.position), before);
  }
});

test('data: an example refuses a request for a task or a shard that it lacks', async (t) => {
  t.throws(() => new Player(EXAMPLE_JOB).act(asks('deleteOutput', { map: 3 })), /no map task 3/);
  t.throws(() => new Player(exampleStore(2)).act(asks('append', { shard: 4 })), /no shard 4/);
});
