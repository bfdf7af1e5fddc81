/** The process in which the benchmark `families` restarts its system from a data directory. */
import { startSystem } from '../src/services/system/index.js';
import type orders from './families-system.js';

/** The costs since the start of the process, and the number of members with each status. */
export interface FamilyRestart {
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly active: number;
  readonly done: number;
}

const module = new URL('./families-system.js', import.meta.url);
const system = await startSystem<typeof orders>({ module, dataDir: process.argv[2] as string });
// The list waits until the steps of overdue timers are on disk.
const members = await system.families.order.list({ timeoutMs: Infinity });
const { user, system: kernel } = process.cpuUsage();
const restart: FamilyRestart = {
  seconds: process.uptime(),
  cpuSeconds: (user + kernel) / 1e6,
  active: members.filter(({ status }) => status === 'active').length,
  done: members.filter(({ status }) => status === 'done').length,
};
await system.close();
process.send?.(restart, undefined, undefined, () => process.disconnect?.());
