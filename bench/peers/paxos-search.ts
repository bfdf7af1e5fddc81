/** A process that searches the Paxos example up to the bound in its argument, and prints JSON. */
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { loadModule } from '../../src/runtime/loader/load.js';
import { requireSystem } from '../../src/services/system/load.js';
import { explore } from '../../src/tools/system-sim/exhaustive/explore.js';

export interface PaxosSearchResult {
  readonly seconds: number;
  readonly states: number;
  readonly peakMB: number;
}

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const XSTATE = dirname(createRequire(import.meta.url).resolve('xstate/package.json'));

/** The loader compiles no file of an installed Conclave, so this loads a copy of the example. */
async function loadPaxos() {
  const project = mkdtempSync(join(tmpdir(), 'conclave-bench-'));
  try {
    const copy = join(project, 'paxos.ts');
    copyFileSync(join(ROOT, 'examples/paxos.ts'), copy);
    mkdirSync(join(project, 'node_modules'));
    symlinkSync(ROOT, join(project, 'node_modules/conclave'), 'junction');
    symlinkSync(XSTATE, join(project, 'node_modules/xstate'), 'junction');
    return requireSystem(await loadModule(pathToFileURL(copy).href));
  } finally {
    rmSync(project, { recursive: true });
  }
}

const boundMax = Number(process.argv[2]);
const system = await loadPaxos();
const started = performance.now();
const { end, bound, states } = explore(system, { budget: Infinity, boundMax });
const seconds = (performance.now() - started) / 1000;
if (bound !== boundMax) throw new Error(`the search ended as '${end}' before bound ${boundMax}`);
const peakMB = (process.resourceUsage().maxRSS * 1024) / 1e6;
process.stdout.write(JSON.stringify({ seconds, states, peakMB } satisfies PaxosSearchResult));
