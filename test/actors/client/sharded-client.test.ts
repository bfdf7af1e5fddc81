import { test } from 'tap';
import { Client } from '../../../actors/client/client.js';
import type { Call } from '../../../actors/client/host.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import type { Outcome, RequestKind } from '../../../actors/rsm/requests.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import {
  decodeQueries,
  encodeCommands,
  encodeRefused,
  encodeResults,
} from '../../../actors/rsm/wire.js';
import { encodeFound } from '../../../actors/shards/controller-commands.js';
import {
  decodeGroupQuery,
  encodeConfigure,
  textOfElsewhere,
} from '../../../actors/shards/group-commands.js';
import { GroupMachine } from '../../../actors/shards/group-machine.js';
import { STALL_MICROS } from '../../../machines/rsm/client.js';
import { collect } from '../../garbage.js';

const SHARDS = 4;
const TTL_MICROS = 1_000_000_000;
const CONFIGURATION = {
  number: 1,
  owners: Array.from({ length: SHARDS }, () => 1),
  groups: [{ gid: 1, servers: ['a', 'b', 'c'], weight: 1 }],
};

/** Counts the commands that it has executed. */
function counter(): StateMachine {
  let count = 0;
  return {
    apply: () => Uint8Array.of(++count),
    read: () => Uint8Array.of(count),
    snapshot: () => Uint8Array.of(count),
    restore: ([restored = 0]) => {
      count = restored;
    },
  };
}

interface Asked {
  readonly call: Call;
  readonly to: string;
  readonly kind: Call['kind'];
  readonly payload: Uint8Array;
}

function askedOf(call: Call): Asked {
  return { call, to: call.to, kind: call.kind, payload: call.encode() };
}

/** The first flush may queue a query to the controller. */
function flush(client: Client): void {
  client.flush();
  client.flush();
}

/** A client of one group, and all that it sends. */
class World {
  readonly asked: Asked[] = [];
  readonly outcomes: Outcome[] = [];
  readonly client: Client;
  readonly #group: Replicated;
  #index = 0;

  constructor() {
    const options = { gid: 1, shards: SHARDS, sessionTtlMicros: TTL_MICROS, create: counter };
    this.#group = new Replicated(new GroupMachine(options), new Sessions(TTL_MICROS));
    const configure = encodeConfigure(CONFIGURATION);
    this.#apply(encodeCommands({ session: 0, first: 0, commands: [[0, configure]] }));
    const pauses = { pauseMicrosMin: 1, pauseMicrosMax: 1 };
    this.client = new Client(
      { nodes: ['controller'], sessionTtlMicros: TTL_MICROS, ...pauses },
      {
        now: () => 0,
        setTimer: () => {},
        wantFlush: () => {},
        send: (call) => this.asked.push(askedOf(call)),
      },
    );
  }

  ask(kind: RequestKind): void {
    for (let shard = 0; shard < SHARDS; shard++) {
      this.client.ask(kind, new Uint8Array(1), (outcome) => this.outcomes.push(outcome), shard);
    }
    flush(this.client);
  }

  /** Answers all that was sent, as the group and the controller would. */
  answerAll(): void {
    for (const asked of this.asked.splice(0)) this.answer(asked);
  }

  answer(asked: Asked): void {
    asked.call.answered(asked.to, this.#answerTo(asked));
    flush(this.client);
  }

  #answerTo({ to, kind, payload }: Asked): Uint8Array {
    const found = { configuration: CONFIGURATION, newest: 1, complete: 1 };
    if (to === 'controller') return encodeResults([encodeFound(found)]);
    if (kind === 'rsmSubmit') return this.#apply(payload);
    const times = { index: this.#index, timeMicros: 0, nowMicros: 0 };
    const { machine } = this.#group;
    return encodeResults(decodeQueries(payload).map((query) => machine.read(query, times)));
  }

  #apply(entry: Uint8Array): Uint8Array {
    return this.#group.apply(++this.#index, entry, true) as Uint8Array;
  }
}

function resultsOf(outcomes: readonly Outcome[]): readonly (number | undefined)[] {
  return outcomes.map((outcome) => (outcome.ok ? outcome.result[0] : undefined));
}

test('shards: requests for several shards of one group are sent as one request', (t) => {
  const world = new World();
  world.ask('read');
  world.answerAll();
  t.equal(world.asked.length, 1, 'a query for each shard, in one envelope');
  world.answerAll();
  t.same(resultsOf(world.outcomes.splice(0)), [0, 0, 0, 0]);
  world.ask('once');
  t.equal(world.asked.length, 1, 'four sessions are opened by one entry');
  world.answerAll();
  t.equal(world.asked.length, 1, 'four commands are one entry');
  world.answerAll();
  t.same(resultsOf(world.outcomes.splice(0)), [1, 1, 1, 1]);
  t.end();
});

test('shards: a request for several shards that was refused or lost is made again', (t) => {
  const world = new World();
  world.ask('once');
  world.answerAll();
  world.answerAll();
  const [refused] = world.asked.splice(0) as [Asked];
  refused.call.answered('a', encodeRefused('notLeader', 'b'));
  flush(world.client);
  t.same(world.asked.map(receiverOf), ['b'], 'all of it goes to the leader that was named');
  const [lost] = world.asked.splice(0) as [Asked];
  lost.call.noReply();
  flush(world.client);
  t.same(world.asked.map(receiverOf), ['c'], 'and to the next one when that is silent');
  world.answerAll();
  t.same(resultsOf(world.outcomes), [1, 1, 1, 1]);
  t.end();
});

test('shards: requests are batched while a group is busy, and a single request is sent at once', (t) => {
  const world = new World();
  world.ask('read');
  world.answerAll();
  world.answerAll();
  const ask = (count: number): void => {
    for (let left = count; left > 0; left--) {
      world.client.ask('read', new Uint8Array(1), () => {}, 0);
    }
    flush(world.client);
  };
  const sizes = () => world.asked.map(({ payload }) => queriesIn(payload));
  ask(1);
  ask(1);
  t.same(sizes(), [1, 1], 'nor do two');
  ask(1);
  ask(2);
  t.same(sizes(), [1, 1]);
  world.answer(world.asked.shift() as Asked);
  t.same(sizes(), [1, 3], 'the batched requests are one message');
  ask(2);
  world.answer(world.asked.shift() as Asked);
  t.same(sizes(), [3], 'a small one does not follow a large one');
  ask(1);
  t.same(sizes(), [3, 3]);
  t.end();
});

test("shards: a shard's last write retains no data of other shards", async (t) => {
  const world = new World();
  const write = (shard: number): WeakRef<Uint8Array> => {
    const bytes = new Uint8Array(1);
    world.client.ask('once', bytes, () => {}, shard);
    return new WeakRef(bytes);
  };
  const settle = (): void => {
    flush(world.client);
    while (world.asked.length > 0) world.answerAll();
  };
  const concurrent = write(0);
  write(1);
  settle();
  write(0);
  settle();
  await collect();
  t.equal(concurrent.deref(), undefined);
});

test('shards: requests that are abandoned before a session opens are released', async (t) => {
  const world = new World();
  world.ask('read');
  world.answerAll();
  const given = Array.from({ length: 100 }, () => {
    const bytes = new Uint8Array(1);
    const request = world.client.ask('once', bytes, () => {}, 0);
    flush(world.client);
    world.client.giveUp(request);
    return new WeakRef(bytes);
  });
  await collect();
  t.equal(given.filter((it) => it.deref() !== undefined).length, 0);
});

test('shards: abandoning all requests of a message takes linear time', (t) => {
  const world = new World();
  world.ask('read');
  world.answerAll();
  world.answerAll();
  const requests = Array.from({ length: 2000 }, (_, at) => {
    return world.client.ask('read', new Uint8Array(1), () => {}, at % SHARDS);
  });
  flush(world.client);
  let looks = 0;
  for (const request of requests) {
    let isOver = false;
    const get = () => ++looks > 0 && isOver;
    const set = (value: boolean): void => {
      isOver = value;
    };
    Object.defineProperty(request, 'isOver', { get, set });
  }
  for (const request of requests) world.client.giveUp(request);
  t.ok(looks <= 5 * requests.length, `${looks} looks`);
  t.end();
});

/** A client of shard 0 in a store of two groups of one replica each. */
class Wanderer {
  readonly asked: Asked[] = [];
  readonly client: Client;
  now = 0;
  readonly #timers = new Set<() => void>();
  readonly #configuration;

  constructor(owner: number) {
    const groups = [1, 2].map((gid) => ({ gid, servers: [`g${gid}`], weight: 1 }));
    this.#configuration = { number: 1, owners: [owner], groups };
    const pauses = { pauseMicrosMin: 1, pauseMicrosMax: 1 };
    this.client = new Client(
      { nodes: ['controller'], sessionTtlMicros: TTL_MICROS, ...pauses },
      {
        now: () => this.now,
        setTimer: (delayMicros, fire) => delayMicros !== STALL_MICROS && this.#timers.add(fire),
        wantFlush: () => {},
        send: (call) => call.encode().length > 0 && this.asked.push(askedOf(call)),
      },
    );
  }

  ask(): void {
    this.client.ask('read', new Uint8Array(1), () => {}, 0);
    flush(this.client);
  }

  get receivers(): readonly string[] {
    return this.asked.map(receiverOf);
  }

  /** Answers the last request that was sent there, and lets all pauses pass. */
  answer(to: string, answer?: Uint8Array): void {
    const at = this.asked.findLastIndex((it) => it.to === to);
    const [it] = this.asked.splice(at, 1) as [Asked];
    if (answer === undefined) it.call.noReply();
    else it.call.answered(it.to, answer);
    const timers = [...this.#timers];
    this.#timers.clear();
    for (const fire of timers) fire();
    flush(this.client);
  }

  configure(newest = 1): void {
    const configuration = { ...this.#configuration, number: newest };
    this.answer('controller', encodeResults([encodeFound({ configuration, newest, complete: 1 })]));
  }
}

function sentAway(gid: number, isNew: boolean): Uint8Array {
  return encodeResults([encodeRefused('misrouted', textOfElsewhere({ gid, isNew }))]);
}

test("shards: a redirected client waits at the shard's new owner", (t) => {
  const world = new Wanderer(1);
  world.ask();
  world.configure();
  t.same(world.receivers, ['g1']);
  world.answer('g1', sentAway(2, true));
  t.same(world.receivers, ['g2'], 'group 1 has frozen it');
  world.answer('g2', sentAway(1, false));
  t.same(world.receivers, ['g2'], 'group 2 does not have all of it yet');
  world.now += 1_000_000;
  world.answer('g2', sentAway(1, false));
  t.same(world.receivers, ['g1'], 'after a while it looks again');
  t.end();
});

test("shards: requests to a silent group are resent to the shard's new owner", (t) => {
  const world = new Wanderer(2);
  world.ask();
  world.configure();
  world.answer('g2', sentAway(1, false));
  t.same(world.receivers, ['g1'], 'group 2 does not have it yet');
  world.ask();
  t.same(world.receivers, ['g1', 'g1']);
  world.answer('g1', sentAway(2, true));
  t.same(world.receivers, ['g1', 'g2'], 'one of both has gone on');
  world.answer('g1');
  t.same(world.receivers, ['g2', 'g2', 'controller'], 'group 1 is silent: the other follows');
  t.end();
});

test('shards: requests pending at a silent group are withdrawn after the controller replies', (t) => {
  const world = new Wanderer(2);
  world.ask();
  world.configure();
  world.answer('g2', sentAway(1, false));
  world.answer('g1');
  t.same(world.receivers, ['g1', 'controller'], 'no other owner of the shard is known');
  world.configure();
  t.same(world.receivers, ['g1', 'g2']);
  t.end();
});

function receiverOf({ to }: Asked): string {
  return to;
}

/** Each part of a message asks one shard, of as many things as the clients have asked. */
function queriesIn(payload: Uint8Array): number {
  return decodeQueries(payload).reduce((sum, part) => {
    const query = decodeGroupQuery(part);
    return sum + (query.type === 'ask' ? decodeQueries(query.queries).length : 0);
  }, 0);
}

test('shards: a callback that throws blocks no later write to another shard', async (t) => {
  const world = new World();
  world.ask('read');
  world.answerAll();
  world.answerAll();
  const fail = (): void => {
    throw new Error('a mistake of the caller');
  };
  world.client.ask('plain', new Uint8Array(1), fail, 0);
  world.ask('plain');
  t.throws(() => world.answerAll());
  world.outcomes.length = 0;
  world.ask('plain');
  world.answerAll();
  t.equal(world.outcomes.length, SHARDS);
});
