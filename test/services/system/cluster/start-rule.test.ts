/** When the start of a server with the version `new` resolves, waits or rejects. */
import { test } from 'tap';
import { StartRule } from '../../../../src/services/system/cluster/start-rule.js';
import type { ClusterView } from '../../../../src/services/system/cluster/takeover-rule.js';

const UNFIT = { version: null, unfit: { version: 'new', failure: { message: 'no such state' } } };

/** Each peer is a version, `unfit`, `silent` while connected, or `down`. */
function starting() {
  const now = { peers: [] as string[], recorded: 'old', ms: 0 };
  const server = {
    version: 'new',
    activeVersion: 'old' as string | undefined,
    view: () => {
      const all = [...now.peers, 'new'].map((peer, at) => [`${at}`, peer] as const);
      const statuses = all
        .filter(([, peer]) => peer !== 'silent' && peer !== 'down')
        .map(([name, version]) => [name, version === 'unfit' ? UNFIT : { version }] as const);
      const table = { version: now.recorded };
      const servers = all.map(([name]) => name);
      return { servers, statuses: new Map(statuses), table } as unknown as ClusterView;
    },
  };
  const loop = { elapsedMs: () => now.ms } as never;
  const rule = new StartRule(server, { loop, isConnected: (it) => now.peers[+it] !== 'down' });
  const outcome = (...peers: string[]): string => {
    now.peers = peers;
    const result = rule.outcome();
    return result instanceof Error ? result.message : result;
  };
  return { now, server, outcome };
}

test('a start in the minority resolves once it reaches an active server', async (t) => {
  const { server, outcome } = starting();
  t.equal(outcome('old', 'old', 'new', 'old'), 'ready');
  t.equal(outcome('old', 'old', 'old', 'silent'), 'ready');
  server.activeVersion = undefined;
  t.equal(outcome('old', 'old', 'old', 'old'), 'waiting');
});

test('a start that completes a majority resolves only when its version is active', async (t) => {
  const { server, outcome } = starting();
  t.equal(outcome('old', 'new'), 'waiting');
  server.activeVersion = 'new';
  t.equal(outcome('old', 'new'), 'ready');
});

test('a start waits for the version of a server that could complete the majority', async (t) => {
  const { now, outcome } = starting();
  t.equal(outcome('old', 'down'), 'waiting');
  now.ms = 60_000;
  t.equal(outcome('old', 'silent'), 'waiting');
  t.equal(outcome('old', 'down'), 'ready');
});

test("a start rejects with another server's reason, also after that one has stopped", async (t) => {
  const { server, outcome } = starting();
  server.activeVersion = undefined;
  t.match(outcome('old', 'unfit'), /^server 1 could not take over .*: no such state$/);
  t.match(outcome('old', 'down'), /no such state/);
});

test('an earlier failure does not reject a start of the recorded version', async (t) => {
  const { now, server, outcome } = starting();
  now.recorded = 'new';
  server.activeVersion = undefined;
  t.equal(outcome('down', 'unfit'), 'waiting');
});

test('a start rejects if its majority ends before the takeover', async (t) => {
  const { now, outcome } = starting();
  t.equal(outcome('old', 'new'), 'waiting');
  t.equal(outcome('old', 'down'), 'waiting');
  now.ms = 60_000;
  t.match(outcome('old', 'down'), /lost its majority/);
});
