import { test } from 'tap';
import { Client } from '../../../actors/client/client.js';
import type { Message } from '../../../actors/client/group.js';
import { encodeRefused, encodeResults } from '../../../actors/rsm/wire.js';
import { encodeFound } from '../../../actors/shards/controller-commands.js';
import { textOfElsewhere } from '../../../actors/shards/group-commands.js';
import { simTimers } from '../../../src/tools/scenarios/sim-client.js';
import { Simulation } from '../../../src/tools/sim/simulation.js';

const MILLI = 1000;
/** No reply arrives together with a write, because the simulator shuffles simultaneous events. */
const ONE_WAY = 10_100;
const GROUPS = [
  { gid: 1, servers: ['a', 'b'], weight: 1 },
  { gid: 2, servers: ['c'], weight: 1 },
];
const redirectTo = (gid: number) => {
  return encodeResults([encodeRefused('misrouted', textOfElsewhere({ gid, isNew: gid === 2 }))]);
};

/** A client that writes to one shard every 2 ms, over a network that loses nothing. */
class World {
  readonly sim = new Simulation({ seed: 1 });
  leader = 'a';
  owner: number | undefined = 1;
  stalledUntil = 0;
  /** Returns whether the empty read is answered. */
  onEmptyRead = (_to: string) => true;
  readonly askedAt: number[] = [];
  readonly executed: { readonly askedAt: number; readonly at: number }[] = [];
  readonly client: Client = new Client(
    { nodes: ['controller'], sessionTtlMicros: 1e9, pauseMicrosMin: 5000, pauseMicrosMax: 1e5 },
    {
      now: () => this.sim.now,
      setTimer: simTimers(this.sim),
      wantFlush: () => this.sim.after(0, () => this.client.flush()),
      send: (call) => this.sim.after(ONE_WAY, () => this.#receive(call as Message)),
    },
  );

  writeFor(micros: number): void {
    for (let left = micros; left > 0; left -= 2 * MILLI) {
      this.askedAt.push(this.sim.now);
      this.client.ask('plain', Buffer.from(`${this.sim.now}`), () => {}, 0);
      this.sim.runFor(2 * MILLI);
    }
  }

  #receive(message: Message): void {
    if (message.batches === undefined && !this.onEmptyRead(message.to)) return;
    const reply = this.#replyTo(message).slice();
    const micros = ONE_WAY + Math.max(0, this.stalledUntil - this.sim.now);
    this.sim.after(micros, () => message.answered(message.to, reply));
  }

  #replyTo({ to, batches = [] }: Message): Uint8Array {
    const configuration = { number: 1, owners: [1], groups: GROUPS };
    if (to === 'controller') {
      return encodeResults([encodeFound({ configuration, newest: 1, complete: 1 })]);
    }
    const gid = to === 'c' ? 2 : 1;
    if (gid === 1 && to !== this.leader) return encodeRefused('notLeader', this.leader);
    if (gid !== this.owner) return redirectTo(3 - gid);
    const commands = batches.flatMap(({ requests }) => requests.map(({ bytes }) => bytes));
    for (const bytes of commands) this.executed.push({ askedAt: Number(bytes), at: this.sim.now });
    return encodeResults([encodeResults(commands)]);
  }
}

for (const [name, ...changes] of [
  ['a change of leader', { leader: 'b' }],
  ['a move of the shard', { owner: 2 }],
  ['a move during which no group serves', { owner: undefined }, { owner: 2 }],
] as const) {
  test(`pipelining: writes keep their order through ${name}`, async (t) => {
    const world = new World();
    world.writeFor(200 * MILLI);
    for (const change of changes) {
      Object.assign(world, change);
      world.writeFor(90 * MILLI);
    }
    world.writeFor(200 * MILLI);
    world.sim.runFor(ONE_WAY);
    t.same(
      world.executed.map(({ askedAt }) => askedAt),
      world.askedAt,
    );
  });
}

for (const isRefused of [true, false]) {
  test(`pipelining: a ${isRefused ? 'refused' : 'lost'} measurement delays no failover`, async (t) => {
    const world = new World();
    world.writeFor(200 * MILLI);
    const end = world.sim.now + 1000 * MILLI;
    world.stalledUntil = end;
    world.onEmptyRead = (to) => {
      if (to !== 'a') return true;
      world.leader = 'b';
      if (!isRefused) world.client.leaderElected('b');
      return isRefused;
    };
    world.writeFor(3000 * MILLI);
    t.equal(world.leader, 'b');
    const waits = world.executed.map(({ askedAt, at }) => at - Math.max(askedAt, end));
    t.ok(Math.max(...waits) <= 10 * ONE_WAY, `${Math.max(...waits)} µs`);
  });
}
