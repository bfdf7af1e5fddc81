/**
 * Fuzzes the shard controller with rapid requests from operators and groups, using the checkers of
 * the `shards` scenario. Occasionally another replica takes over from a snapshot.
 */
import { MalformedMessage } from '../../../../../actors/codec/fields.js';
import * as wire from '../../../../../actors/shards/controller-commands.js';
import {
  ControllerMachine,
  type ControllerOptions,
} from '../../../../../actors/shards/controller-machine.js';
import type { Change } from '../../../../../machines/shards/changes.js';
import {
  GROUP_ID_MAX,
  GROUPS_MAX,
  type GroupSpec,
  isGroupId,
  isWeight,
  SHARDS_MAX,
  shardsOf,
  WEIGHT_MAX,
} from '../../../../../machines/shards/configuration.js';
import { Broken, type Fuzzer, failingBytes, type Ground, type Move, sumOf } from '../fuzzer.js';
import { isMeant } from '../shards/controller-answers.js';
import { ControllerChecker } from '../shards/controller-checker.js';
import { oddChanges } from '../shards/odd-changes.js';

const RATES = [
  [1, 1],
  [0, 1],
  [0, 4],
  [0, 50],
] as const;
const GIDS = [1, 2, 3, 4, GROUP_ID_MAX];

export class ControllerFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #limits: ControllerOptions;
  readonly #oracle: ControllerChecker;
  readonly #settled = new Map<number, number>();
  #machine: ControllerMachine;
  #spare: ControllerMachine;
  #index = 0;

  readonly moves: readonly Move[] = [
    [12, () => this.#change(this.#drawChange())],
    [3, () => this.#change(this.#ground.oneOf(undefined, ...oddChanges(this.#machine.newest)))],
    [5, () => this.#settle(this.#ground.oneOf(...GIDS), this.#anyNumber())],
    [3, () => this.#settleAll()],
    [4, () => this.#leaveAndMove()],
    [5, () => this.#report()],
    [2, () => this.#place()],
    [8, () => this.#query()],
    [4, () => this.#restore()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    const [historyMin, pendingMax] = [ground.oneOf(1, 2, 5), ground.oneOf(2, 8, 8)];
    this.#limits = { shards: ground.oneOf(1, 6, 8, 12, 20, 40), historyMin, pendingMax };
    this.#machine = new ControllerMachine(this.#limits);
    this.#spare = new ControllerMachine(this.#limits);
    this.#oracle = new ControllerChecker({
      fail: (_, detail) => {
        throw new Broken(detail);
      },
      settledBy: (gid) => this.#settled.get(gid) ?? 0,
      configurationOf: () => this.#machine.complete,
      sometimes: () => {},
      progressed: () => {},
    });
  }

  /** What makes no sense changes nothing. */
  finish(): void {
    const [ground, machine] = [this.#ground, this.#machine];
    for (const way of ['apply', 'read'] as const) {
      ground.refuses(Broken, () => machine[way](failingBytes()), 'a fault for a bad request');
    }
    const before = machine.snapshot();
    const strange = new Uint8Array(40).with(0, 99);
    const gids = Array<number>(ground.near(GROUPS_MAX)).fill(99);
    const leave = wire.encodeChange({ type: 'leave', gids, isEmptyAllowed: true });
    const errors = [machine.apply(strange), machine.read(strange), machine.apply(leave)].map(
      errorOf,
    );
    const last = gids.length > GROUPS_MAX ? 'invalid' : 'unknownGroup';
    ground.same(errors, ['invalid', 'invalid', last], 'the answer to nonsense');
    const stranger = this.#specOf(99);
    for (const flaw of [{ gid: 0 }, { weight: 0 }, { servers: [] }]) {
      const groups = [{ ...stranger, ...flaw }, stranger, stranger];
      const error = errorOf(machine.apply(wire.encodeChange({ type: 'join', groups })));
      ground.same(error, 'invalid', 'the first of two reasons');
    }
    machine.apply(wire.encodeSettled(ground.oneOf(...GIDS), machine.newest.number + 1));
    ground.same(machine.snapshot(), before, 'its state after nonsense');
    const { decodeChanged, decodePlacement, decodeProgress, decodeServers } = wire;
    const decode = ground.random.pick([
      decodeChanged,
      decodePlacement,
      decodeProgress,
      decodeServers,
    ]);
    ground.refuses(MalformedMessage, () => decode(strange), 'an answer of no known kind');
    ground.refuses(MalformedMessage, () => machine.restore(before.with(0, 9)), 'a later version');
    // The first version had no placement.
    machine.restore(before.with(0, 1));
    const placement = decodePlacement(machine.read(wire.encodePlacementQuery(0)));
    ground.same(placement, { number: 0, text: '' }, 'the placement in an old snapshot');
    if (ground.oneIn(20)) this.#goToLimits();
  }

  #goToLimits(): void {
    const ground = this.#ground;
    for (const shards of [0, 1.5, SHARDS_MAX + 1]) {
      ground.refuses(RangeError, () => new ControllerMachine({ shards }), `${shards} shards`);
    }
    ground.same(new ControllerMachine({ shards: SHARDS_MAX }).oldest, 0, 'the first number');
    ground.expect(![1.5, GROUP_ID_MAX + 1].some((it) => isGroupId(it) || isWeight(it)), 'all fit');
    const machine = new ControllerMachine({ shards: 1 });
    const all = Array.from({ length: GROUPS_MAX + 1 }, (_, at) => this.#specOf(at + 1));
    const errors = [all.slice(1), all.slice(0, 1)].map((groups) => {
      return errorOf(machine.apply(wire.encodeChange({ type: 'join', groups })));
    });
    ground.same(errors, [undefined, 'invalid'], 'the answer to the last groups');
  }

  #apply(command: wire.ControllerCommand, bytes: Uint8Array): void {
    const after = this.#machine;
    const before = { newest: after.newest, complete: after.complete, oldest: after.oldest };
    this.#ground.same(wire.decodeControllerCommand(bytes), command, 'a command');
    const result = after.apply(bytes);
    this.#oracle.executed('it', ++this.#index, {
      bytes,
      result,
      before,
      after,
      limits: this.#limits,
    });
    this.#ground.expect(isMeant('changed', result, wire.decodeChanged(result)), 'it is understood');
  }

  #anyNumber(): number {
    return Math.max(0, this.#machine.newest.number - this.#ground.oneOf(0, 0, 1, 2, 5));
  }

  #specOf(gid: number): GroupSpec {
    const weight = this.#ground.oneIn(30) ? WEIGHT_MAX : this.#ground.oneOf(1, 1, 1, 2, 3);
    return { gid, servers: this.#ground.oneOf(['a'], ['b'], ['a', 'c']), weight };
  }

  #drawChange(): Change {
    const ground = this.#ground;
    const { number, owners, groups } = this.#machine.newest;
    const gid = ground.oneOf(...GIDS);
    const there = groups.map((it) => it.gid);
    const type = ground.oneOf('join', 'join', 'leave', 'move', 'readdress', 'readdress', 'set');
    switch (type) {
      case 'join': {
        const gids = GIDS.filter((it) => ground.oneIn(there.includes(it) ? 20 : 2));
        return { type, groups: ground.random.shuffle(gids).map((it) => this.#specOf(it)) };
      }
      case 'leave':
        return { type, gids: there.filter(() => ground.oneIn(2)), isEmptyAllowed: ground.oneIn(2) };
      case 'move':
        return { type, gid, shards: [...owners.keys()].filter(() => !ground.oneIn(4)) };
      case 'readdress':
        return { type, gid, servers: ground.oneIn(6) ? [] : this.#specOf(gid).servers };
      case 'set': {
        const drawn = owners.map(() => (there.length > 0 ? ground.oneOf(...there) : 0));
        return { type, configuration: { number: number + 1, owners: drawn, groups } };
      }
    }
  }

  #change(change: Change | undefined): void {
    if (change !== undefined) this.#apply({ type: 'change', change }, wire.encodeChange(change));
  }

  #settle(gid: number, number: number): void {
    this.#settled.set(gid, Math.max(number, this.#settled.get(gid) ?? 0));
    this.#apply({ type: 'settled', gid, number }, wire.encodeSettled(gid, number));
  }

  #settleAll(): void {
    for (const gid of GIDS) this.#settle(gid, this.#machine.newest.number);
  }

  /** A group changes its members while it still has shards to hand over. */
  #leaveAndMove(): void {
    const { gid } = this.#ground.takeOne([...this.#machine.newest.groups]) ?? { gid: 1 };
    this.#change({ type: 'leave', gids: [gid], isEmptyAllowed: false });
    this.#change({ type: 'readdress', gid, servers: ['moved'] });
  }

  /** Small rates, so that loads are equal, or just at a threshold. */
  #report(): void {
    const ground = this.#ground;
    if (ground.oneIn(2)) this.#settleAll();
    const { newest, complete } = this.#machine;
    const [least, most] = ground.random.pick(RATES);
    const drawn = newest.owners.map(() => ground.random.uniform(least, most));
    // One hot shard among cool ones: to move those gains little.
    if (ground.oneIn(3)) drawn[0] = Math.max(0, ground.oneOf(40, 60, 80) - sumOf(drawn.slice(1)));
    const usual = ground.oneOf(newest.number, complete);
    for (let left = ground.oneOf(1, 3, 3); left > 0; left--) {
      for (const { gid } of newest.groups.length > 0 ? newest.groups : [{ gid: 1 }]) {
        const shards = shardsOf(newest, gid);
        const count = newest.owners.filter((it) => it === gid).length;
        ground.same(shards.length, count, 'the count of its shards');
        const rates = shards.flatMap((it) => (drawn[it] ? [[it, drawn[it]] as const] : []));
        const number = ground.oneIn(30) ? this.#anyNumber() : usual;
        if (number > newest.number) continue;
        this.#apply({ type: 'load', gid, number, rates }, wire.encodeLoad(gid, number, rates));
      }
    }
  }

  #place(): void {
    const placement = { number: this.#ground.oneOf(1, 1, 2, 3), text: `at ${this.#index}` };
    this.#apply({ type: 'place', placement }, wire.encodePlace(placement));
  }

  #read(bytes: Uint8Array): Uint8Array {
    const result = this.#machine.read(bytes);
    this.#oracle.answered(this.#index, bytes, result, this.#machine);
    return result;
  }

  #query(): void {
    const ground = this.#ground;
    const { newest, complete } = this.#machine;
    ground.same(this.#machine.show(), { type: 'controller', newest, complete }, 'what it shows');
    for (const gid of GIDS) wire.decodeServers(this.#read(wire.encodeServersQuery(gid)));
    const [kind, query, decode] = ground.oneOf(
      ['found', wire.encodeQuery(wire.NEWEST), wire.decodeFound],
      ['found', wire.encodeQuery(ground.near(this.#anyNumber())), wire.decodeFound],
      ['progress', wire.encodeProgressQuery(), wire.decodeProgress],
      ['placement', wire.encodePlacementQuery(ground.random.below(3)), wire.decodePlacement],
    );
    const result = this.#read(query);
    ground.expect(isMeant(kind, result, decode(result)), 'an answer is understood');
  }

  #restore(): void {
    const bytes = this.#machine.snapshot();
    [this.#machine, this.#spare] = [this.#spare, this.#machine];
    this.#machine.restore(bytes);
    this.#ground.same(this.#machine.snapshot(), bytes, 'the restored state');
    this.#ground.same(this.#machine.show(), this.#spare.show(), 'the restored configuration');
  }
}

function errorOf(result: Uint8Array): string | undefined {
  const answer = wire.decodeChanged(result);
  return answer.ok ? undefined : answer.error;
}
