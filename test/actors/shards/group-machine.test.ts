import { test } from 'tap';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import { encodeCommand } from '../../../actors/rsm/wire.js';
import {
  decodeStepResult,
  encodeConfigure,
  encodeDelete,
  encodeFreeze,
  encodeOperate,
} from '../../../actors/shards/group-commands.js';
import { GroupMachine } from '../../../actors/shards/group-machine.js';

const nothing: StateMachine = {
  apply: () => new Uint8Array(),
  read: () => new Uint8Array(),
  snapshot: () => new Uint8Array(),
  restore: () => {},
};

test('shards: a group that rejoins starts from the current configuration', (t) => {
  const options = { gid: 1, shards: 1, sessionTtlMicros: 1, create: () => nothing };
  const machine = new GroupMachine(options);
  const apply = (command: Uint8Array) => {
    return decodeStepResult(machine.apply(command, { index: 1, timeMicros: 1 }));
  };
  const configure = (number: number, owner: number): string => {
    const groups = [{ gid: owner, servers: [`g${owner}`], weight: 1 }];
    return apply(encodeConfigure({ number, owners: [owner], groups }));
  };
  t.equal(configure(1, 1), 'done');
  t.equal(configure(2, 2), 'done');
  t.equal(configure(9, 2), 'over', 'it still has the shard that the other group must fetch');
  const shard = { shard: 0, number: 2 };
  t.equal(apply(encodeFreeze(shard, { copy: 0, at: 0 })), 'done');
  t.equal(apply(encodeDelete(shard)), 'done');
  t.ok(machine.isOutside);
  t.equal(configure(9, 2), 'done', 'those between may be forgotten by now');
  t.end();
});

test("shards: a group skips a malformed entry, but not its state machine's failure", async (t) => {
  const fail = (): never => {
    throw new RangeError('allocation failed');
  };
  const create = () => ({ ...nothing, apply: fail });
  const machine = new GroupMachine({ gid: 1, shards: 1, sessionTtlMicros: 1, create });
  const apply = (command: Uint8Array) => machine.apply(command, { index: 1, timeMicros: 1 });
  const groups = [{ gid: 1, servers: ['g1'], weight: 1 }];
  apply(encodeConfigure({ number: 1, owners: [1], groups }));
  t.doesNotThrow(() => apply(Uint8Array.of(255)));
  t.throws(() => apply(encodeOperate(0, encodeCommand([Uint8Array.of(1)]))), /allocation failed/);
});
