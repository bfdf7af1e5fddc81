/** Compares a group's state machine with its model, and feeds it invalid commands. */
import { MalformedMessage } from '../../../../../actors/codec/fields.js';
import { encodeCommand, encodeQueries, encodeRefused } from '../../../../../actors/rsm/wire.js';
import * as wire from '../../../../../actors/shards/group-commands.js';
import type { GroupMachine } from '../../../../../actors/shards/group-machine.js';
import { type Ground, sumOf } from '../fuzzer.js';
import { FATAL, Fatal, joined, stateOf } from '../raft/fuzzers/probe.js';
import { GID, type GroupRules } from './group-rules.js';

export function checkShards(ground: Ground, machine: GroupMachine, rules: GroupRules): void {
  for (const [shard, { value, context, content }] of rules.shards.entries()) {
    const slot = machine.slots[shard];
    const wanted = content && { ...content, probe: undefined, fold: content.probe.fold };
    const found = [slot?.state, slot?.content && stateOf(slot.content)];
    ground.same(found, [{ value, context }, wanted], 'a shard');
  }
}

/** What it tells its mover, its host and observers. */
export function checkReports(ground: Ground, machine: GroupMachine, rules: GroupRules): void {
  const { configuration, before, isSettled, isOutside, hasDropped, log, shards } = rules;
  const { number } = configuration;
  ground.same(
    [machine.configuration, machine.settled, machine.isOutside, machine.hasShrunk()],
    [configuration, number - Number(!isSettled), isOutside, hasDropped && isSettled],
    'its configuration, what is settled, whether it is outside and has shrunk,',
  );
  const known = [...configuration.groups, ...before.groups].find(({ gid }) => gid === 2);
  ground.same(machine.serversOf(2), known?.servers ?? [], 'where a group is');
  ground.same(machine.operationCount, sumOf(shards.map((it) => it.operations)), 'its load');
  const keys = shards.filter((it) => it.content || it.stagedBytes > 0).length;
  const bufferBytes = 100 * keys + sumOf(shards.map((it) => it.stagedBytes));
  ground.same(machine.memoryUse(), { keys, heapBytes: 10 * keys, bufferBytes }, 'its memory');
  const dues = rules.allServed.flatMap(({ probe: { due }, offsetMicros }) => {
    return due > 0 ? [due + offsetMicros - log.offsetMicros] : [];
  });
  ground.same(machine.dueMicros(log.offsetMicros), dues.sort((a, b) => a - b)[0], 'what is due');
  const status = machine.read(wire.encodeStatusQuery(), { ...log, nowMicros: log.timeMicros });
  const here = shards.flatMap(({ value }, shard) => (value === 'absent' ? [] : [[shard, value]]));
  const wanted = { gid: GID, number, isSettled, shards: here };
  ground.same(status && wire.decodeGroupStatus(status), wanted, 'its status');
}

/** The machine is of no use afterwards. `larger`: a group with another number of shards. */
export function checkNonsense(
  ground: Ground,
  [machine, larger]: readonly [GroupMachine, GroupMachine],
  rules: GroupRules,
): void {
  const context = { ...rules.log, nowMicros: rules.log.timeMicros };
  const strange = new Uint8Array(40).with(0, 99);
  const chunk = { copy: 1, at: 0, kind: 'content', bytes: new Uint8Array() } as const;
  const odd = joined(wire.encodeChunk({ shard: 0, number: 0 }, chunk)).with(-1, 99);
  const answers = [strange, odd].map((it) => machine.apply(it, context));
  for (const answer of [...answers, machine.read(strange, context)]) {
    ground.same(answer, encodeRefused('expired', null), 'the answer to nonsense');
  }
  if (rules.served(0)) {
    const fatal = [Uint8Array.of(FATAL)];
    const apply = () => machine.apply(wire.encodeOperate(0, encodeCommand(fatal)), context);
    const read = () => machine.read(wire.encodeAsk(0, encodeQueries(fatal)), context);
    for (const it of [apply, read]) ground.refuses(Fatal, it, 'what its content cannot bear');
  }
  const bytes = joined(machine.snapshot());
  for (const it of [bytes.with(0, 9), bytes.subarray(0, -1), bytes.subarray(0, 3)]) {
    ground.refuses(MalformedMessage, () => machine.restore(it), 'a damaged snapshot');
  }
  const foreign = joined(larger.snapshot());
  ground.refuses(MalformedMessage, () => machine.restore(foreign), "another store's snapshot");
  ground.refuses(MalformedMessage, () => wire.decodePulled(strange), 'an answer of no known kind');
}
