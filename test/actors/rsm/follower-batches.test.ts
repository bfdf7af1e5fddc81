import { test } from 'tap';
import { LogCache } from '../../../actors/log-cache.js';
import type { Input } from '../../../actors/ports.js';
import { packCommands } from '../../../actors/raft/entries.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { DEFAULT_RSM_OPTIONS, Rsm } from '../../../actors/rsm/rsm.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { encodeCommand } from '../../../actors/rsm/wire.js';

const NOTHING = new Uint8Array(0);

function follower() {
  const log = new LogCache();
  const [mailbox, timersSet, snapshots]: [Input[], Input[], number[]] = [[], [], []];
  const nothing = () => NOTHING;
  const machine = { apply: nothing, read: nothing, snapshot: nothing, restore: nothing };
  const service = new Rsm(new Replicated(machine, new Sessions(0)), DEFAULT_RSM_OPTIONS, {
    log,
    complete: (port, event) => mailbox.push({ type: 'completed', port, event }),
    snapshot: (index) => snapshots.push(index) > 0,
  });
  const set = (timer: string) => void timersSet.push({ type: 'timer', timer });
  const ports = { timers: { set, cancel: nothing }, logger: { log: nothing } };
  /** Runs a turn, and returns the last applied index. */
  const turn = (inputs: Input[]): number => {
    service.receive(inputs.splice(0), { now: 0, draw: () => 0 }, ports, []);
    return service.replicated.lastApplied;
  };
  const commit = (sizeBytes: number): void => {
    turn([]);
    const entry = encodeCommand([new Uint8Array(sizeBytes)]);
    log.append(log.lastIndex + 1, 1, packCommands([entry]));
    service.apply(log.lastIndex, 1, entry);
    service.settle(ports.timers);
  };
  const [nextTurn, afterTimers] = [() => turn(mailbox), () => turn(timersSet)];
  return { service, snapshots, commit, nextTurn, afterTimers };
}

test('replica: a follower applies small entries together, and large ones at once', (t) => {
  const { commit, nextTurn, afterTimers } = follower();
  commit(10);
  commit(10);
  t.same([nextTurn(), afterTimers()], [0, 2]);
  commit(10);
  commit(50_000);
  t.equal(nextTurn(), 4);
  t.end();
});

test('replica: a new leader does not wait to apply the entries that it has collected', (t) => {
  const { service, commit, nextTurn } = follower();
  commit(10);
  service.elected(2);
  t.equal(nextTurn(), 1);
  t.end();
});

test('replica: a follower that is collecting entries takes a requested snapshot once', (t) => {
  const { service, snapshots, commit, afterTimers } = follower();
  commit(10);
  service.whenCurrent(() => service.takeSnapshot());
  afterTimers();
  commit(10);
  afterTimers();
  t.same(snapshots, [1]);
  t.end();
});
