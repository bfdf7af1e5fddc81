/** A repair resets a group in the middle of its moves. Each stage meets each new owner. */
import { test } from 'tap';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import { encodeCommand } from '../../../actors/rsm/wire.js';
import {
  encodeConfigure,
  encodeDelete,
  encodeFreeze,
  encodeOperate,
  encodeReset,
} from '../../../actors/shards/group-commands.js';
import { GroupMachine } from '../../../actors/shards/group-machine.js';
import { NO_GROUP } from '../../../machines/shards/configuration.js';

const OWN = 1;
const OTHER = 2;
const TIMES = { index: 1, timeMicros: 1, nowMicros: 1 };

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

function configuration(number: number, ...owners: number[]) {
  const groups = [OWN, OTHER].map((gid) => ({ gid, servers: [`g${gid}`], weight: 1 }));
  return { number, owners, groups };
}

function groupAfter(commands: readonly Uint8Array[]): GroupMachine {
  const group = new GroupMachine({ gid: OWN, shards: 1, sessionTtlMicros: 1, create: counter });
  for (const command of commands) group.apply(command, TIMES);
  return group;
}

/** The state of the only shard, and the number of writes in the group's copy if it has one. */
function describe({ slots: [slot] }: GroupMachine): string {
  const writes = slot?.content?.machine.read(new Uint8Array(), TIMES) ?? [];
  return [slot?.state.value, ...writes].join(' ');
}

const write = encodeOperate(0, encodeCommand([Uint8Array.of(1)]));
const serving = [encodeConfigure(configuration(1, OWN)), write];
const offered = [...serving, encodeConfigure(configuration(2, OTHER))];
const frozen = [...offered, encodeFreeze({ shard: 0, number: 2 }, { copy: 0, at: 0 })];
const deleted = [...frozen, encodeDelete({ shard: 0, number: 2 })];
const absent = [encodeConfigure(configuration(1, OTHER))];
const awaited = [...absent, encodeConfigure(configuration(2, OWN))];

/** The outcomes if the shard goes to this group, and if its owner is still undecided. */
const RULES = [
  ['a served shard keeps its data', serving, 'serving 1', 'serving 1'],
  ['an offered shard keeps its data', offered, 'serving 1', 'serving 1'],
  ['a frozen shard thaws only for its owner', frozen, 'serving 1', 'frozen 1'],
  ['a deleted shard starts empty', deleted, 'serving 0', 'absent'],
  ['an absent shard starts empty', absent, 'serving 0', 'absent'],
  ['a shard that has not arrived starts empty', awaited, 'serving 0', 'absent'],
] as const;

for (const [rule, history, ifOwn, ifUndecided] of RULES) {
  test(`group reset: ${rule}`, async (t) => {
    const outcomes = new Map([
      [OWN, ifOwn],
      [NO_GROUP, ifUndecided],
      [OTHER, 'absent'],
    ]);
    for (const [owner, expected] of outcomes) {
      const group = groupAfter([...history, encodeReset(configuration(9, owner))]);
      const restored = groupAfter([]);
      restored.restore(Buffer.concat(Array.from(group.snapshot(), (it) => it.slice())));
      t.strictSame([group, restored].map(describe), [expected, expected], `owner ${owner}`);
      t.equal(group.configuration.number, 9);
      if (owner !== NO_GROUP) t.ok(group.isSettled);
    }
  });
}

test('group reset: an old configuration, or one with other shards, is ignored', async (t) => {
  for (const ignored of [configuration(1, OTHER), configuration(9, OTHER, OTHER)]) {
    t.equal(describe(groupAfter([...serving, encodeReset(ignored)])), 'serving 1');
  }
});
