/** Groups with a replica on each server grow and shrink with their cluster. */
import { test } from 'tap';
import { whyNoMajority } from '../../../machines/topology/commands.js';
import { drainWaitsFor } from '../../../machines/topology/drain-progress.js';
import { warningsOfChange } from '../../../machines/topology/fault-tolerance.js';
import {
  allGroups,
  committedVoters,
  nodesOn,
  serverOf,
  stayingServers,
  wantedVoters,
} from '../../../machines/topology/layout.js';
import { stream } from '../../../src/runtime/random/prng.js';
import { Store } from './store.js';

function admit(store: Store, server: string): void {
  store.admit(server);
  store.apply({ type: 'reportSizing', server, sizing: 'perServer' });
}

/** A cluster that began with three servers. Each letter is the name of a server. */
function systemOn(names: string): Store {
  const store = new Store('a', 'b', 'c');
  for (const name of names) admit(store, name);
  store.settle();
  return store;
}

/** The distinct placements of the groups, including the controller, such as `abc`. */
function homesOf({ layout }: Store): string[] {
  const homes = allGroups(layout).map(({ nodes }) => nodes.map((it) => serverOf(layout, it)));
  return [...new Set(homes.map((it) => it.toSorted().join('')))];
}

const sizesOf = (store: Store) => [...new Set(homesOf(store).map(({ length }) => length))];

test('all groups and the controller get a replica on each server, up to seven', async (t) => {
  for (const names of ['abc', 'abcd', 'abcde', 'abcdefg'])
    t.same(homesOf(systemOn(names)), [names]);
  const large = systemOn('abcdefghi');
  t.same(sizesOf(large), [7]);
  t.ok(large.isSpread);
  large.ask({ type: 'drain', server: 'a' });
  large.settle();
  t.same(sizesOf(large), [7], 'a drain moves the replicas while a server is free');
});

test('groups keep their size in other stores, and while a server sets replicas', async (t) => {
  const store = new Store('a', 'b', 'c');
  store.admit('d');
  store.settle();
  t.same(sizesOf(store), [3]);
  store.apply({ type: 'reportSizing', server: 'a', sizing: 'fixed' });
  store.apply({ type: 'reportSizing', server: 'd', sizing: 'perServer' });
  store.settle();
  t.same(sizesOf(store), [3]);
  store.apply({ type: 'reportSizing', server: 'a', sizing: 'perServer' });
  store.settle();
  t.same(homesOf(store), ['abcd']);
});

test('a group grows only while all its voters are up', async (t) => {
  const store = systemOn('abcd');
  store.unreachable = ['b'];
  store.admit('e');
  store.settle();
  t.same(sizesOf(store), [4]);
  store.unreachable = [];
  store.settle();
  t.same(homesOf(store), ['abcde']);
});

test('a new replica whose server dies is dropped, and not moved next to another', async (t) => {
  const store = systemOn('abc');
  store.admit('d');
  store.place();
  store.unreachable = ['d'];
  store.place();
  store.settle();
  t.same(homesOf(store), ['abc']);
});

test('a late command to grow or shrink a group is ignored', async (t) => {
  const store = systemOn('abcd');
  const before = store.layout;
  const late = { number: (before.number ?? 0) - 1, gid: 0 };
  store.apply({ ...late, type: 'growGroup', server: 'a' });
  store.apply({ ...late, type: 'shrinkGroup', node: before.controllers[0] ?? '' });
  t.equal(store.layout, before);
});

test('a drain shrinks the groups, but never below three replicas', async (t) => {
  const store = systemOn('abcde');
  const before = store.layout;
  store.ask({ type: 'drain', server: 'a' });
  t.match(drainWaitsFor(store.layout, 'a', []), /the next move is about to start/);
  t.throws(() => store.apply({ type: 'reportSizing', server: 'b', sizing: 'fixed' }));
  store.settle();
  t.match(warningsOfChange(before, store.layout)[0], /instead of 2.*an odd number of servers/);
  store.ask({ type: 'remove', server: 'a' });
  store.ask({ type: 'drain', server: 'b' });
  t.throws(() => store.ask({ type: 'drain', server: 'c' }), { message: /start another server/ });
  store.settle();
  t.same(homesOf(store), ['cde']);
  store.ask({ type: 'undrain', server: 'b' });
  store.settle();
  t.same(homesOf(store), ['bcde']);
});

test('a drain never drops a replica that the majority needs', async (t) => {
  const store = systemOn('abcde');
  store.unreachable = ['d', 'e'];
  const message = /^after the drain, the controller has no majority without/;
  t.throws(() => store.ask({ type: 'drain', server: 'a' }), { message });
  store.unreachable = [];
  store.ask({ type: 'drain', server: 'a' });
  store.unreachable = ['d', 'e'];
  store.settle();
  t.same(homesOf(store), ['abcde'], 'an accepted drain waits');
  t.match(drainWaitsFor(store.layout, 'a', store.unreachable), /has no majority without/);
  store.ask({ type: 'drain', server: 'e' });
  store.settle();
  t.same(homesOf(store), ['bcd'], 'the dead replica goes first');
});

test('replace keeps the size, whether the old server runs, is dead or lost its disk', async (t) => {
  for (const [names, after] of Object.entries({ abc: 'acz', abcde: 'acdez' })) {
    for (const unreachable of [[], ['b']]) {
      const store = systemOn(names);
      store.unreachable = unreachable;
      store.admit('z');
      store.settle();
      store.ask({ type: 'replace', server: 'b', by: 'z' });
      store.settle();
      t.same([homesOf(store), Object.keys(store.counts)], [[after], [...after]]);
    }
    const store = systemOn(names);
    store.unreachable = ['b'];
    store.ask({ type: 'replace', server: 'b', by: 'b' });
    store.unreachable = [];
    store.admit('b', 'empty');
    store.settle();
    t.same([homesOf(store), store.layout.lost], [[names], undefined]);
  }
});

test('the lost replica of a drained server is dropped, also during another change', async (t) => {
  const store = systemOn('abcd');
  store.admit('e');
  store.place();
  store.unreachable = ['b'];
  store.ask({ type: 'replace', server: 'b', by: 'b' });
  store.ask({ type: 'drain', server: 'b' });
  store.place();
  store.settle();
  t.same(homesOf(store), ['acde']);
});

test('under random commands and outages, each group stays safe and then converges', async (t) => {
  const names = [...'abcdefghi'];
  for (let seed = 1; seed <= 60; seed++) {
    const random = stream(seed, 'group-size');
    const store = systemOn('abc');
    const problems: string[] = [];
    for (let step = 0; step < 80; step++) {
      const server = random.pick(names);
      const type = random.pick(['admit', 'admit', 'drain', 'undrain', 'remove', 'outage'] as const);
      try {
        if (type === 'admit') admit(store, server);
        else if (type === 'outage') store.unreachable = random.shuffle(names).slice(0, step % 3);
        else store.ask({ type, server });
      } catch (error) {
        if ((error as { code?: string }).code !== 'USAGE') throw error;
      }
      problems.push(...problemsOfPlacement(store));
      if (random.bernoulli(1, 2)) store.commitMembers();
    }
    store.unreachable = [];
    store.settle();
    const staying = stayingServers(store.layout);
    const left = names.filter(
      (it) => !staying.includes(it) && nodesOn(store.layout, it).length > 0,
    );
    const found = { problems, left, sizes: sizesOf(store), isSpread: store.isSpread };
    const sizes = [Math.min(staying.length, 7)];
    t.same(found, { problems: [], left: [], sizes, isSpread: true }, `SEED=${seed}`);
  }
});

/** Takes one placement step, and lists the groups that it has made unsafe. */
function problemsOfPlacement(store: Store): string[] {
  const { layout: before, unreachable } = store;
  store.place();
  return allGroups(store.layout).flatMap((group, at) => {
    const { gid } = group;
    const voters = wantedVoters(store.layout, group);
    const earlier = wantedVoters(before, allGroups(before)[at] ?? group);
    if (voters.length < 3 || voters.length > 7) return [`group ${gid} has ${voters}`];
    const isCancelled = `${voters}` === `${committedVoters(group)}`;
    if (voters.length === earlier.length || isCancelled) return [];
    return whyNoMajority(store.layout, { gid, voters }, unreachable) ?? [];
  });
}
