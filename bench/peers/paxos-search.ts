/** A process that searches the Paxos example up to the bound in its argument, and prints JSON. */
import { loadModule } from '../../src/runtime/loader/load.js';
import { requireSystem } from '../../src/services/system/load.js';
import { explore } from '../../src/tools/system-sim/exhaustive/explore.js';

export interface PaxosSearchResult {
  readonly seconds: number;
  readonly states: number;
  readonly peakMB: number;
}

/** An installed package also has the examples, next to `dist`. */
const PAXOS = new URL('../../../examples/paxos.ts', import.meta.url);

const boundMax = Number(process.argv[2]);
const system = requireSystem(await loadModule(PAXOS.href));
const started = performance.now();
const { end, bound, states } = explore(system, { budget: Infinity, boundMax });
const seconds = (performance.now() - started) / 1000;
if (bound !== boundMax) throw new Error(`the search ended as '${end}' before bound ${boundMax}`);
const peakMB = (process.resourceUsage().maxRSS * 1024) / 1e6;
process.stdout.write(JSON.stringify({ seconds, states, peakMB } satisfies PaxosSearchResult));
