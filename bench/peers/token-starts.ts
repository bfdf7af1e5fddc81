/**
 * A program that prints the cost of a statechart's thread, up to its first event. It is a process
 * of its own and stops no thread, because a new thread would reuse the memory of a stopped one.
 */
import { summarise } from '../framework/statistics.js';
import { TOKEN_PAIRS } from './token-pairs.js';

/** The number of measured pairs of each kind. An earlier pair loads the main thread's modules. */
const TURNS = 3;

export type ThreadCosts = Record<'cpuMs' | 'megabytes', Record<string, number>>;

const samples: { kind: string; cpuMs: number; megabytes: number }[] = [];
for (let turn = 0; turn <= TURNS; turn++) {
  for (const [kind, open] of Object.entries(TOKEN_PAIRS)) {
    const bytes = process.memoryUsage.rss();
    const cpu = process.cpuUsage();
    await (await open('nested')).run({ type: 'start', tokens: 1, trips: 1 });
    const { user, system } = process.cpuUsage(cpu);
    const megabytes = (process.memoryUsage.rss() - bytes) / 2 / 1e6;
    if (turn > 0) samples.push({ kind, cpuMs: (user + system) / 2 / 1000, megabytes });
  }
}

const costs: ThreadCosts = { cpuMs: {}, megabytes: {} };
for (const kind of Object.keys(TOKEN_PAIRS)) {
  const own = samples.filter((it) => it.kind === kind);
  costs.cpuMs[kind] = summarise(own.map((it) => it.cpuMs)).median;
  costs.megabytes[kind] = summarise(own.map((it) => it.megabytes)).median;
}
process.stdout.write(JSON.stringify(costs), () => process.exit(0));
