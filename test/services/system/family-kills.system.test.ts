/** A process runs a persistent family under load, and is killed again and again. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file } from 'tap';
import { type Prng, stream } from '../../../src/runtime/random/prng.js';
import { partitionsOf } from '../../../src/services/system/messaging/addresses.js';
import { PADDING_BYTES } from '../../fixtures/ledger-system.js';
import type { Plan, ReportLine } from '../../fixtures/ledger-writer.js';
import { HAS_REPEATS, scaledTest, seedsFrom } from '../../repeats.js';
import { rotation } from '../../rotation.js';
import { projectWith } from '../../tools/cli/user-project.js';

const WRITER = new URL('../../fixtures/ledger-writer.js', import.meta.url);
const MEMBERS = 250;
const CALLERS = 50;
const KILLS = 6;
const CALLS_PER_KILL = 850;
/** The rest of a record is far smaller than this. */
const RECORD_BYTES = PADDING_BYTES + 512;
/** The limit that `docs/reference/actors.md` states. */
const DISK_BYTES_MAX = 4 * MEMBERS * RECORD_BYTES + 100 * 2 ** 20;
const KEYS = Array.from({ length: MEMBERS }, (_, at) => `account-${at}`);

/** The counts that the members may have on disk. An absent member has the count 0. */
class Ledger {
  readonly problems: string[] = [];
  /** The number of deleted files of each partition. */
  readonly deletions = new Map<string, number>();
  diskBytesMax = 0;
  adds = 0;
  /** How often a start has found that a removed member is still absent. */
  lastingRemovals = 0;
  #acknowledged = new Map<string, number>();
  /** The count after each call that has no acknowledgment. The call may have taken effect. */
  readonly #pending = new Map<string, number>();

  apply(line: ReportLine): void {
    if (line.type === 'found') this.#compare(new Map(line.counts));
    else if (line.type === 'disk') this.diskBytesMax = Math.max(this.diskBytesMax, line.bytes);
    else if (line.type === 'deleted') {
      this.deletions.set(line.partition, (this.deletions.get(line.partition) ?? 0) + 1);
    } else if (line.type === 'called') {
      this.#pending.set(line.key, line.isRemoval ? 0 : (this.#acknowledged.get(line.key) ?? 0) + 1);
    } else {
      const count = this.#pending.get(line.key) as number;
      if (count > 0) this.adds++;
      this.#acknowledged.set(line.key, count);
      this.#pending.delete(line.key);
    }
  }

  #compare(found: Map<string, number>): void {
    for (const key of KEYS) {
      const count = found.get(key) ?? 0;
      const acknowledged = this.#acknowledged.get(key) ?? 0;
      if (found.get(key) === 0) this.problems.push(`${key} exists without a step`);
      else if (count !== acknowledged && count !== this.#pending.get(key)) {
        this.problems.push(`${key} has the count ${count} instead of ${acknowledged}`);
      } else if (count === 0 && this.#acknowledged.get(key) === 0) this.lastingRemovals++;
    }
    this.#acknowledged = found;
    this.#pending.clear();
  }
}

/**
 * The first run creates all members. A later one changes only a fifth of them, so the others
 * survive only if each compaction copies them. Each caller also removes one member first.
 */
function callersOf(random: Prng, run: number): Plan['callers'] {
  return Array.from({ length: CALLERS }, (_, caller) => {
    const own = KEYS.filter((_, at) => at % CALLERS === caller);
    if (run === 0) return own.map((key) => ({ key, isRemoval: false }));
    const removed = random.pick(own);
    const busy = Array.from({ length: own.length / 5 }, () => random.pick(own));
    const calls = Array.from({ length: 100 }, () => {
      return { key: random.pick(busy), isRemoval: random.below(20) === 0 };
    });
    return [{ key: removed, isRemoval: false }, { key: removed, isRemoval: true }, ...calls];
  });
}

const isInTurn = HAS_REPEATS ? rotation(file, 4) : () => true;
for (const seed of seedsFrom(1, { system: 1, extended: 9 }).filter(isInTurn)) {
  scaledTest(`families: kills lose no acknowledged step or removal (seed ${seed})`, async (t) => {
    const random = stream(seed, 'test');
    const folder = projectWith(t, {});
    const files = { dataDir: join(folder, 'data'), reportFile: join(folder, 'report.jsonl') };
    const ledger = new Ledger();
    // The last run only reports the members that it finds.
    for (let run = 0; run <= KILLS; run++) {
      const plan: Plan = {
        ...files,
        threads: 1 + (run % 3),
        callers: callersOf(random, run),
        calls: run === KILLS ? 0 : CALLS_PER_KILL + random.below(125),
        // A compaction that deletes a file too early loses data only if it never finishes.
        awaitsDeletion: run % 3 !== 0,
      };
      const child = fork(WRITER, { execArgv: [], stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
      t.teardown(() => void child.kill('SIGKILL'));
      child.send(plan);
      t.same(await once(child, 'exit'), [null, 'SIGKILL']);
      // The text after the last newline is empty.
      const lines = readFileSync(files.reportFile, 'utf8').split('\n').slice(0, -1);
      for (const line of lines) ledger.apply(JSON.parse(line));
    }
    const { problems, deletions, diskBytesMax, adds, lastingRemovals } = ledger;
    t.same(problems.slice(0, 10), []);
    t.ok(lastingRemovals >= 100, `${lastingRemovals} removals have outlasted a kill`);
    for (const name of partitionsOf('account')) {
      t.ok((deletions.get(name) ?? 0) >= 5, `${name} has deleted ${deletions.get(name)} files`);
    }
    t.ok(adds * PADDING_BYTES > DISK_BYTES_MAX, `the records of ${adds} steps exceed the limit`);
    t.ok(diskBytesMax <= DISK_BYTES_MAX, `the files had at most ${diskBytesMax} bytes`);
  });
}
