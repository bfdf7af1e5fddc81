/** Runs the user's system that `conclave playground` has embedded, and shows its search. */

import { messageOf } from '../../../runtime/support/errors.js';
import * as define from '../../../services/system/define.js';
import * as peers from '../../../services/system/peers.js';
import * as checker from '../../checker/public.js';
import { PreparedRun } from '../../sim/prepared-run.js';
import { loadSimulated } from '../../system-sim/clock.js';
import { FAILURE_PAGE, type SystemSearch } from '../model/build-status.js';
import type { Setup } from '../model/player.js';
import { loadSystem, SYSTEM, scenarioOf } from '../model/scenarios.js';
import { type Bundle, type BundledFile, runBundle } from '../play/bundle.js';
import { standInUses } from '../play/stand-in.js';
import { StandInHost } from '../play/stand-in-host.js';
import { byId, h, setText } from './dom.js';
import type { SearchReport } from './search-bar.js';

const PACKAGE = 'conclave/system';
const NODE_CRYPTO = /^(node:)?crypto$/;
const CHECK_MS = 250;

class SystemHost extends StandInHost {
  override provide(id: string): object | undefined {
    if (id === 'conclave/checker') return { ...checker };
    if (id !== PACKAGE) return super.provide(id);
    return { ...define, ...peers };
  }

  /** The browser has a part of `node:crypto`, so only the rest is a stand-in. */
  override replace(importer: BundledFile, id: string, error: unknown, exports: unknown): object {
    const standIn = super.replace(importer, id, error, exports);
    if (!NODE_CRYPTO.test(id)) return standIn;
    const module: object = new Proxy(standIn, {
      get: (_, key) => Reflect.get(Object.hasOwn(known, key) ? known : standIn, key),
    });
    const known = {
      default: module,
      webcrypto: crypto,
      randomUUID: () => crypto.randomUUID(),
      getRandomValues: (array: Uint8Array<ArrayBuffer>) => crypto.getRandomValues(array),
    };
    return module;
  }
}

/** Returns the problem if the module does not run in a browser. The server has loaded it before. */
export async function installSystem(name: string, bundle: Bundle): Promise<string | undefined> {
  const host = new SystemHost(bundle[0], { xstate: {}, globals: {} });
  try {
    const exports = Object(await loadSimulated(() => runBundle(bundle, host)));
    const found = [exports, exports.default, ...Object.values(exports)].find(define.isSystem);
    if (found === undefined) throw new Error('it exports no system');
    loadSystem(name, found);
    return undefined;
  } catch (error) {
    return `${name} does not load in the browser: ${messageOf(error)}. ${standInText(host)}`;
  } finally {
    host.isLoading = false;
    warnOfStandIns(host);
  }
}

function standInText({ replaced }: SystemHost): string {
  const names = [...replaced.keys()].join(', ');
  return names && `Stand-ins that do nothing replace ${names}.`;
}

/** Stubs replace the invokes, so most modules never use their stand-ins, and get no warning. */
function warnOfStandIns(host: SystemHost): void {
  const warning = h('p', { id: 'stand-ins', class: 'search-bar', hidden: true });
  byId('panes').before(warning);
  setInterval(() => {
    warning.hidden = standInUses.first === undefined || host.replaced.size === 0;
    const effect = 'The code has used a stand-in, so a run here may differ from one in Node.js.';
    setText(warning, `${standInText(host)} ${effect}`);
  }, CHECK_MS);
}

/** A failure may depend on an import that a stand-in has replaced, such as `node:assert`. */
function reproduces(setup: Setup, detail: string): boolean {
  const scenario = scenarioOf(setup.scenario);
  const run = new PreparedRun({ ...setup, scenario, recorder: undefined, isOpen: false });
  const violation = run.runToViolation();
  // Only the search can add the file and the line.
  return violation !== undefined && detail.startsWith(violation.detail);
}

export function systemReport(search: SystemSearch): SearchReport {
  const { type, text } = search;
  if (type !== 'failed') return { state: type === 'passed' ? 'done' : 'stopped', text };
  const setup = { ...search.run, scenario: SYSTEM.search, isCalm: false };
  const failure = {
    verdict: 'The search found a failure:',
    reason: text,
    lines: search.story,
    setup,
    recording: () => (reproduces(setup, text) ? undefined : FAILURE_PAGE),
  };
  return { state: 'done', text: '', failure };
}
