/** Durable clients of release 0.3.0 behave as docs/operating/upgrade.md describes. */
import { pathToFileURL } from 'node:url';
import { t as file, test } from 'tap';
import * as current from '../../src/entry/durable.js';
import { GO, note, outcomeOf, untyped } from '../services/durable/fixtures.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { until } from '../until.js';
import { previousRelease, type Release, skip } from './previous-release.js';

file.setTimeout(0);

const machine = untyped.createMachine({
  initial: 'open',
  states: { open: { on: { go: { actions: note } }, after: { 86400000: 'closed' } }, closed: {} },
});

function load(release: Release): Promise<typeof current> {
  return import(pathToFileURL(previousRelease('src/entry/durable.js', release)).href);
}

test('upgrade: a client of 0.3.0 works with one later release, but not two', {
  skip,
}, async (t) => {
  const third = await load('0.3.0');
  const fourth = await load('0.4.0');
  const [peerPort = 0] = await freePorts(1);
  const servers = [`127.0.0.1:${peerPort}`];
  const local = { join: servers, peerPort, dataDir: t.testdir() };
  await using _server = await current.startDurable({ ...local, machines: { other: machine } });
  const connect = (release: typeof current, ...names: string[]) => {
    const machines = Object.fromEntries(names.map((name) => [name, machine]));
    return release.connectDurable({ servers, machines, leaseMs: 2_500, onError: () => {} });
  };
  await using oldest = await connect(third, 'direct', 'mixed');
  const direct = await oldest.create('direct', '1');
  const mixed = await oldest.create('mixed', '1');
  await using middle = await connect(fourth, 'mixed');
  await middle.get('mixed', '1').send(GO);
  t.equal(await outcomeOf(mixed.send(GO)), 'ok', 'next to 0.4.0');
  await middle.close();

  await using newest = await connect(current, 'direct', 'mixed');
  for (const name of ['direct', 'mixed']) await newest.get(name, '1').send(GO);
  t.equal(await outcomeOf(direct.send(GO)), 'ok', 'next to this release');
  t.equal(await outcomeOf(mixed.send(GO)), 'INCOMPATIBLE', 'after both releases');
  const { context } = await newest.get('mixed', '1').getSnapshot();
  t.same(context.notes, ['go', 'go', 'go'], 'the rejected call has had no effect');

  await newest.close();
  await until(async () => (await outcomeOf(mixed.send(GO))) === 'ok');
});
