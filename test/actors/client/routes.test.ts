/** How a client follows redirects, when it asks the controller, and how it counts its load. */
import { test } from 'tap';
import { Client } from '../../../actors/client/client.js';
import type { Group } from '../../../actors/client/group.js';
import type { Call, ClientHost } from '../../../actors/client/host.js';
import { Routes } from '../../../actors/client/routes.js';
import { WriteRounds } from '../../../actors/client/write-rounds.js';
import type { Done } from '../../../actors/rsm/requests.js';
import { COMMAND_BYTES_MAX, encodeResults } from '../../../actors/rsm/wire.js';
import { encodeFound } from '../../../actors/shards/controller-commands.js';

const SETTINGS = {
  nodes: ['c'],
  sessionTtlMicros: 1e9,
  pauseMicrosMin: 10,
  pauseMicrosMax: 30,
  callTimeoutMicros: 100,
};

class Host implements ClientHost {
  micros = 0;
  readonly calls: Call[] = [];
  readonly #timers = new Map<() => void, number>();
  readonly now = () => this.micros;
  readonly send = (call: Call) => void this.calls.push(call);
  readonly setTimer = (delay: number, fire: () => void) => void this.#timers.set(fire, delay);
  readonly wantFlush = () => {};

  /** Returns the delays of the timers. */
  fireTimers(): number[] {
    const timers = [...this.#timers];
    this.#timers.clear();
    for (const [fire] of timers) fire();
    return timers.map(([, delay]) => delay);
  }
}

/** The client knows groups 1 and 2, and routes shard 0 to group 1. */
function connected() {
  const host = new Host();
  const queries: Done[] = [];
  const nothing = () => {};
  const owner = {
    settings: SETTINGS,
    host,
    rounds: new WriteRounds(host, nothing),
    schedule: nothing,
    settle: nothing,
    unreachable: nothing,
  };
  const routes = new Routes(owner, (_, done) => queries.push(done));
  /** The first group owns the shard. */
  const reply = (number: number, ...gids: number[]) => {
    const groups = gids
      .toSorted()
      .map((gid) => ({ gid, servers: [`g${gid}v${number}`], weight: 1 }));
    const result = encodeFound({
      configuration: { number, owners: gids.slice(0, 1), groups },
      newest: number,
      complete: 0,
    });
    (queries.shift() as Done)({ ok: true, isRepeated: false, result });
    host.fireTimers();
  };
  const queue = routes.queueOf(0);
  routes.groupFor(queue);
  reply(1, 1, 2);
  return { host, queries, routes, queue, reply };
}

test('routes: a client waits at the new owner for a limited time', async (t) => {
  const { host, routes, queue, queries } = connected();
  for (const [micros, hint, gid] of [
    [5, 'to 2', 2],
    [200_004, 'from 1', 2],
    [200_005, 'from 1', 1],
    [200_006, 'from 2', 2],
    [200_007, 'to 1', 1],
    [200_008, 'to 2', 2],
  ] as const) {
    host.micros = micros;
    routes.redirect(queue, hint);
    t.strictSame([queue.gid, queries.length], [gid, 0]);
  }
  routes.redirect(queue, null);
  t.equal(queries.length, 1, 'without a hint, it asks the controller');
});

test('routes: the backoff grows to its limit, and simultaneous redirects count once', async (t) => {
  const { host, routes, queue } = connected();
  const delays = Array.from({ length: 9 }, () => {
    routes.redirect(queue, 'to 2');
    routes.redirect(queue, 'to 2');
    return host.fireTimers();
  });
  t.strictSame(delays.flat(), [10, 10, 10, 10, 20, 20, 20, 20, 30]);
});

test('routes: one query is in flight, and a request in the meantime causes one more', async (t) => {
  const { routes, queue, queries, reply } = connected();
  routes.unreachable(routes.fixed);
  t.equal(queries.length, 0);
  for (let count = 0; count < 3; count++) routes.unreachable(routes.groupFor(queue) as Group);
  reply(3, 2, 1);
  t.strictSame([queries.length, queue.gid, routes.groups.get(1)?.has('g1v3')], [1, 2, true]);
  routes.redirect(queue, 'from 1');
  reply(2, 2);
  t.strictSame([queries.length, queue.gid, routes.configuration?.number], [0, 1, 3]);
});

test('routes: a group that has left is kept for one more configuration', async (t) => {
  const { routes, queue, reply } = connected();
  for (const [number, gid] of [
    [2, 1],
    [2, 1],
    [3, 2],
  ] as const) {
    routes.groupFor(routes.queueOf(9));
    reply(number, 2);
    t.strictSame([queue.gid, routes.groups.has(1)], [gid, gid === 1]);
  }
});

test('client: a timeout doubles the actual wait up to a limit, and replies lower it', async (t) => {
  const host = new Host();
  const client = new Client({ ...SETTINGS, nodes: [...'abcdef'] }, host);
  const timeouts = [undefined, 100, 1, undefined, 9e6, undefined].map((waitMicros) => {
    if (client.pending.requests === 0) client.ask('plain', Uint8Array.of(1), () => {});
    host.fireTimers();
    client.flush();
    const call = host.calls.findLast(({ kind }) => kind === 'rsmSubmit') as Call;
    host.micros += waitMicros ?? 500;
    if (waitMicros === undefined) call.answered(call.to, encodeResults([Uint8Array.of(1)]));
    else call.noReply();
    return call.timeoutMicros;
  });
  t.strictSame(timeouts, [100, 100, 200, 200, 180, 1e7]);
});

test('client: pending and unflushed load return to zero, however requests end', async (t) => {
  const ended: string[] = [];
  const client = new Client(SETTINGS, { ...new Host(), requestEnded: (kind) => ended.push(kind) });
  client.pending.onRequestEnded = () => ended.push(`${client.pending.bytes} bytes`);
  const ask = (bytes: number) =>
    client.ask('read', new Uint8Array(bytes), (it) => ended.push(it.ok ? 'ok' : it.error));
  const first = ask(3);
  ask(4);
  ask(COMMAND_BYTES_MAX + 1);
  t.strictSame(client.unflushed, { requests: 2, bytes: 7 });
  client.flush();
  client.giveUp(first);
  client.giveUp(first);
  client.close();
  t.equal(ended.join(), '7 bytes,read,tooLarge,4 bytes,read,timeout,0 bytes,read,closed');
  for (const load of [client.pending, client.unflushed])
    t.hasStrict(load, { requests: 0, bytes: 0 });
});

test('client: an election redirects requests only if the node belongs to the group', async (t) => {
  const host = new Host();
  const client = new Client({ ...SETTINGS, nodes: ['a', 'b'] }, host);
  client.ask('plain', Uint8Array.of(1), () => {});
  client.flush();
  for (const node of ['other', 'a', 'b', 'b']) {
    client.leaderElected(node);
    client.flush();
  }
  t.strictSame(
    host.calls.map(({ to }) => to),
    ['a', 'b'],
  );
});
