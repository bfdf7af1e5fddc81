/** Kills a writer in the middle of large disk writes. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { Prng } from '../../../src/runtime/random/prng.js';
import { type Scene, scene, UNRULY } from './host-actors.js';

const RECORD_BYTES = 256 * 1024;

/** When each file below a directory was last written: cheap enough to see a write in time. */
export function lastWrites(directory: string): Map<string, bigint> {
  const names = readdirSync(directory, { recursive: true, withFileTypes: true });
  return new Map(
    names
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name))
      .map((path) => [path, statSync(path, { bigint: true }).mtimeNs] as const),
  );
}

interface KillPlan {
  readonly parts: number;
  readonly killsOfPart: number;
}

interface Writes {
  /** The highest counter that the actor said is on disk. */
  acknowledged: number;
  sent: number;
}

/** Keeps some writes outstanding until the actor is dead; resolves at an acknowledgement. */
function pump({ ask }: Scene, writes: Writes, wanted: number): Promise<void> {
  return new Promise((resolve) => {
    let seen = 0;
    if (wanted === 0) resolve();
    const write = (): void => {
      const counter = ++writes.sent;
      ask('writer', 'write', counter, RECORD_BYTES).then(
        () => {
          writes.acknowledged = Math.max(writes.acknowledged, counter);
          if (++seen === wanted) resolve();
          if (isAlive) write();
        },
        () => {},
      );
    };
    let isAlive = true;
    stop = () => {
      isAlive = false;
    };
    for (let i = 0; i < 4; i++) write();
  });
}
let stop = (): void => {};

/** What is wrong with a recovered log, or undefined. */
function fault(recovered: readonly (readonly number[])[], acknowledged: number) {
  let last: readonly number[] = [0, 0];
  let highest = 0;
  for (const record of recovered) {
    const [incarnation = 0, counter = 0] = record;
    const [lastIncarnation = 0, lastCounter = 0] = last;
    if (incarnation < lastIncarnation)
      return `incarnation ${incarnation} wrote after incarnation ${lastIncarnation}`;
    if (counter <= lastCounter) return `${counter} follows ${lastCounter}`;
    highest = counter;
    last = record;
  }
  return highest < acknowledged
    ? `${acknowledged} was acknowledged, ${highest} is last`
    : undefined;
}

/** Kills a writer so often; each part has a directory of its own, so that recovery stays short. */
export async function killWriter(t: Test, { parts, killsOfPart }: KillPlan): Promise<void> {
  const dataDir = t.testdir();
  const random = new Prng([7, 0, 0, 0]);
  const writes: Writes = { acknowledged: 0, sent: 0 };
  let recoveredMost = 0;
  for (let part = 0; part < parts; part++) {
    const directory = join(dataDir, String(part));
    const stage = await scene(t, { dataDir: directory, fsync: true });
    const { system, ask } = stage;
    writes.acknowledged = 0;
    writes.sent = 0;
    await system.spawn({ name: 'writer', module: UNRULY });
    for (let kill = 0; kill < killsOfPart; kill++) {
      await pump(stage, writes, random.below(4));
      // Within some writes' time: in a write, in a sync, between two.
      const until = performance.now() + random.below(4);
      while (performance.now() < until) await new Promise((resolve) => setImmediate(resolve));
      await system.kill('writer');
      stop();
      const before = kill % 2 === 0 ? lastWrites(directory) : undefined;
      const { acknowledged } = writes;
      if (before !== undefined) {
        await new Promise((resolve) => setTimeout(resolve, 30));
        t.same(lastWrites(directory), before, 'no file changes after kill() has resolved');
      }
      await system.restart('writer');
      const [incarnation, recovered] = (await ask('writer', 'recovered')) as [number, number[][]];
      if (incarnation !== kill + 2) t.fail(`incarnation ${incarnation} after kill ${kill + 1}`);
      const wrong = fault(recovered, acknowledged);
      if (wrong !== undefined) t.fail(`kill ${kill + 1} of part ${part}: ${wrong}`);
      recoveredMost = Math.max(recoveredMost, recovered.length);
    }
    await system.close();
  }
  t.ok(recoveredMost > 3, `up to ${recoveredMost} records were recovered`);
}
