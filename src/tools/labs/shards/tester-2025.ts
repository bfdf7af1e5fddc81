/** Helpers for the 2025 tests: writing keys, joining and removing groups, and checking results. */
import type { LabClerk } from '../kv/clerk.js';
import { type Script, sleep } from '../script.js';
import { isMember, LabController } from './lab-controller.js';
import type { ShardLab } from './shard-lab.js';

export const KEYS = 60;

/** The tester of a test: its controller, its keys. */
export class Tester {
  readonly lab: ShardLab;
  readonly controller: LabController;
  readonly #values = new Map<string, string>();

  constructor(lab: ShardLab) {
    this.lab = lab;
    this.controller = new LabController(lab);
  }

  *begin(valueBytes = 20): Script<LabClerk> {
    yield* this.controller.initConfig(1);
    const clerk = this.lab.clerk();
    for (let at = 0; at < KEYS; at++) {
      const [key, value] = [`k${at}`, this.lab.text(valueBytes)];
      // On an unreliable network it may be told so, and must have been done.
      const result = yield* clerk.putIf(key, value, 0);
      const isDone = result === 'ok' || result === 'maybe';
      this.lab.equal(isDone, true, `whether '${key}' was put (${result})`);
      this.#values.set(key, value);
    }
    yield* this.check(clerk);
    return clerk;
  }

  *check(clerk: LabClerk): Script {
    for (const key of this.#values.keys()) yield* this.checkKey(clerk, key);
  }

  *checkKey(clerk: LabClerk, key: string): Script {
    const found = yield* clerk.getVersioned(key);
    this.lab.equal(found?.value, this.#values.get(key), `the value of '${key}'`);
    this.lab.equal(found?.version, 1, `the version of '${key}'`);
  }

  *join(...gids: readonly number[]): Script {
    for (const gid of gids) {
      if (!this.lab.gids.includes(gid)) this.lab.found(gid);
      yield* this.controller.join(gid);
      const now = yield* this.controller.query();
      this.lab.expect(isMember(now, gid), `group ${gid} is no member`);
      yield* sleep(200);
    }
  }

  *leave(...gids: readonly number[]): Script {
    for (const gid of gids) {
      yield* this.controller.leave(gid);
      const now = yield* this.controller.query();
      this.lab.expect(!isMember(now, gid), `group ${gid} is still a member`);
      yield* this.lab.shutDown(gid);
    }
  }

  /** Without a group some keys cannot be read, and all that can are right. */
  *checkShutDown(gid: number): Script {
    const lab: ShardLab = this.lab;
    yield* lab.shutDown(gid);
    const gets = [...this.#values.keys()].map((key) => lab.go(this.checkKey(lab.clerk(), key)));
    yield* sleep(2000);
    const done = gets.filter(({ isSettled }) => isSettled).length;
    lab.expect(done < KEYS, 'all keys were read although a group was down');
    lab.expect(done > 0, 'no key was read although only one group was down');
    yield* lab.startAgain(gid);
    yield* lab.awaitAll(gets);
  }
}

/** Clients that put one key at the version that they saw. */
export function putForAWhile(lab: ShardLab, clients: number, watch: { isOver: boolean }) {
  return Array.from({ length: clients }, () => lab.go(putOneKey(lab, watch)));
}

function* putOneKey(lab: ShardLab, watch: { isOver: boolean }): Script {
  const clerk = lab.clerk();
  while (!watch.isOver) {
    const version = (yield* clerk.getVersioned('shared'))?.version ?? 0;
    yield* clerk.putIf('shared', lab.text(10), version);
    yield* sleep(20);
  }
}
