/** The rules of a leader's service for pending requests and time entries. The test plays Raft. */
import { test } from 'tap';
import {
  encodeAcquire,
  encodeHolder,
  encodePut,
  encodeUniqueVersions,
} from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { LogCache, unpackEntries } from '../../../actors/log-cache.js';
import type { Envelope, Input } from '../../../actors/ports.js';
import type { LeaderWork } from '../../../actors/rsm/leader-work.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { DEFAULT_RSM_OPTIONS, Rsm } from '../../../actors/rsm/rsm.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { decodeAnswer, encodeCommand, encodeQueries } from '../../../actors/rsm/wire.js';
import type { EventOf, RaftEvent } from '../../../machines/raft/messages.js';

const SECOND = 1_000_000;
const HOUR = 3600 * SECOND;
const TERM = 1;
const PORTS = { logger: { log: () => {} }, timers: { set: () => {}, cancel: () => {} } };
const PUT = encodePut('key', Uint8Array.of(1));
const SWITCH = Buffer.from(encodeUniqueVersions());
const DUE: Input = { type: 'timer', timer: 'due' };

class Leader {
  now = 1;
  clock = { epochMicros: 1_800_000_000 * SECOND, errorMicros: 0 };
  readonly proposals: EventOf<'propose'>[] = [];
  readonly #answers: string[] = [];
  readonly #completed: Input[] = [];
  readonly rsm: Rsm;

  constructor(host: { work?: LeaderWork; clusterVersion?: () => number } = {}) {
    this.rsm = new Rsm(new Replicated(new KvMachine(), new Sessions(HOUR)), DEFAULT_RSM_OPTIONS, {
      log: new LogCache(),
      complete: (port, event) => this.#completed.push({ type: 'completed', port, event }),
      snapshot: () => false,
      readClock: () => this.clock,
      ...host,
    });
    this.rsm.begin({
      send: ({ payload }) => this.#answers.push(decodeAnswer(payload as Uint8Array).status),
    });
    this.rsm.elected(TERM);
    this.turn();
  }

  /** Runs a turn, and the turns that it schedules. Raft confirms reads immediately. */
  turn(...inputs: Input[]): this {
    const events: RaftEvent[] = [];
    this.rsm.receive(inputs, { now: this.now, draw: () => 0 }, PORTS, events);
    for (const event of events) {
      if (event.type === 'propose') this.proposals.push(event);
      if (event.type === 'readsRequested') this.rsm.readsConfirmed(event.waiters);
    }
    return this.#completed.length > 0 ? this.turn(...this.#completed.splice(0)) : this;
  }

  /** Applies the first entry of the term. */
  catchUp(): this {
    this.rsm.apply(1, TERM, null);
    return this;
  }

  write(command: Uint8Array): this {
    return this.#request('rsmSubmit', encodeCommand([command]));
  }

  readLock(): this {
    return this.#request('rsmRead', encodeQueries([encodeHolder('lock')]));
  }

  /** Appends the proposals to the log, and returns their commands. */
  admit(): Uint8Array[] {
    const events = this.proposals.splice(0);
    const first = this.rsm.replicated.lastApplied + 1;
    const waiters = events.flatMap((it) => it.waiters);
    this.rsm.admitted({ type: 'admit', first, term: TERM, waiters });
    return events.flatMap((it) => unpackEntries(it.entries).map((entry) => entry.subarray(1)));
  }

  commit(): this {
    for (const it of this.admit()) this.rsm.apply(this.rsm.replicated.lastApplied + 1, TERM, it);
    this.rsm.settle(PORTS.timers);
    return this;
  }

  refuse(): this {
    const refusal = { request: 'propose', error: 'busy', term: TERM, leader: null } as const;
    for (const { waiters } of this.proposals.splice(0)) {
      this.rsm.refused({ type: 'refuse', waiters, ...refusal });
    }
    return this;
  }

  takeAnswers(): string[] {
    return this.#answers.splice(0);
  }

  #request(kind: Envelope['kind'], payload: Uint8Array): this {
    const head = { from: 'client', to: 'a', rpc: 'request', incarnation: 1 } as const;
    return this.turn({ type: 'message', envelope: { ...head, kind, correlation: 7, payload } });
  }
}

function leaderWithLock(ttlMicros: number, elapsedMicros: number): Leader {
  const leader = new Leader().catchUp().write(encodeAcquire('lock', 'me', ttlMicros));
  leader.commit().takeAnswers();
  leader.now += elapsedMicros;
  return leader;
}

const leaderWithExpiredLock = (): Leader => leaderWithLock(SECOND, 2 * SECOND);

test('rsm leader: a write waits until the entries of earlier terms are applied', async (t) => {
  const leader = new Leader().write(PUT);
  t.equal(leader.proposals.length, 0);
  t.strictSame(leader.catchUp().turn().commit().takeAnswers(), ['done']);
});

test('rsm leader: stepping down and shutting down answer every pending request', async (t) => {
  const cases = [
    ['resigned', ['notLeader'], ['lost', 'notLeader']],
    ['shutDown', ['busy'], ['shutDown', 'shutDown']],
  ] as const;
  for (const [end, ofHeld, ofAdmittedAndRead] of cases) {
    const leaders = [new Leader().write(PUT), leaderWithExpiredLock().write(PUT).readLock()];
    const answers = leaders.map((leader) => {
      leader.admit();
      leader.rsm[end]();
      t.equal(leader.rsm.waiterCount, 0);
      return leader.takeAnswers();
    });
    t.strictSame(answers, [ofHeld, ofAdmittedAndRead], end);
  }
});

test('rsm leader: reads of an expired lock wait for one shared time entry', async (t) => {
  const leader = leaderWithExpiredLock().readLock().readLock();
  t.strictSame([leader.takeAnswers(), leader.proposals.length], [[], 1]);
  t.strictSame(leader.commit().takeAnswers(), ['done', 'done']);
});

test('rsm leader: a refused time entry fails its reads, and their retries succeed', async (t) => {
  const leader = leaderWithExpiredLock();
  t.strictSame(leader.readLock().refuse().takeAnswers(), ['busy']);
  t.strictSame(leader.readLock().commit().takeAnswers(), ['done']);
});

test('rsm leader: an expiry is proposed once, and again only after a refusal', async (t) => {
  const leader = leaderWithExpiredLock();
  t.equal(leader.turn(DUE).turn(DUE).proposals.length, 1);
  t.equal(leader.refuse().turn(DUE).proposals.length, 1);
  t.equal(leader.commit().turn(DUE).proposals.length, 0);
});

test('rsm leader: while a lock is held, the log records the time once a minute', async (t) => {
  const leader = leaderWithLock(HOUR, 0);
  for (const [seconds, expected] of [
    [59, 0],
    [2, 1],
    [59, 0],
    [2, 1],
  ] as const) {
    leader.now += seconds * SECOND;
    t.equal(leader.turn(DUE).proposals.length, expected);
    leader.commit();
  }
});

test('rsm leader: an idle leader records a clock change that could shorten a lock', async (t) => {
  const entriesAfter = (leader: Leader, stepMicros: number, errorMicros: number): number => {
    leader.clock = { epochMicros: leader.clock.epochMicros + stepMicros, errorMicros };
    const { length } = leader.turn().proposals;
    t.equal(leader.commit().turn().proposals.length, 0, 'it records the change only once');
    return length;
  };
  const locked = () => leaderWithLock(HOUR, 0);
  const unlocked = () => new Leader().catchUp().write(PUT).commit();
  t.equal(entriesAfter(locked(), 0, 0), 0, 'no change');
  t.equal(entriesAfter(locked(), SECOND / 5, 0), 1, 'a small step');
  t.equal(entriesAfter(locked(), 0, SECOND / 5), 1, 'a larger error');
  t.equal(entriesAfter(locked(), HOUR, Infinity), 0, 'no majority confirms the step');
  t.equal(entriesAfter(unlocked(), SECOND / 5, 0), 0, 'a small step without a lock');
  t.equal(entriesAfter(unlocked(), HOUR, 0), 1, 'a large step without a lock');
});

test('rsm leader: background work runs only while the node leads', async (t) => {
  const work: LeaderWork = {
    begin() {},
    elected() {},
    resigned() {},
    take: () => false,
    needsDrive: () => false,
    drive: () => [encodeCommand([PUT])],
  };
  const leader = new Leader({ work }).catchUp().turn();
  t.not(leader.admit().length, 0);
  leader.rsm.resigned();
  t.equal(leader.turn().proposals.length, 0);
});

test('rsm leader: continuous writes do not postpone an expiry in another shard', async (t) => {
  const leader = leaderWithLock(HOUR, SECOND);
  const { machine, timeMicros } = leader.rsm.replicated;
  t.equal(leader.write(PUT).commit().turn().proposals.length, 0);
  machine.dueMicros = () => timeMicros;
  leader.now += SECOND;
  t.equal(leader.write(PUT).commit().turn().proposals.length, 1, 'a time entry');
});

test('rsm leader: a read waits only for the expiries that were due when it arrived', async (t) => {
  const leader = leaderWithExpiredLock().readLock();
  leader.write(encodeAcquire('lock', 'next', SECOND));
  leader.now += 2 * SECOND;
  t.strictSame(leader.turn().commit().takeAnswers(), ['done', 'done']);
});

test('a leader converts the state before the first write that its version allows', async (t) => {
  let version = 6;
  const leader = new Leader({ clusterVersion: () => version }).catchUp();
  const switchAt = () => {
    const commands = leader.write(PUT).admit();
    return commands.findIndex((it) => SWITCH.equals(it.subarray(-SWITCH.length)));
  };
  t.equal(switchAt(), -1);
  version = 7;
  t.equal(switchAt(), 0);
});
