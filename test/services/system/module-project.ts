/** Starts systems on real threads from modules that a test writes. */
import { join } from 'node:path';
import type { Test } from 'tap';
import type { SystemEvent } from '../../../src/runtime/host/system-options.js';
import { type SystemOptions, startSystem } from '../../../src/services/system/index.js';
import { projectWith } from '../../tools/cli/user-project.js';

const IMPORTS = `import { defineSystem, keyOf, member, peer, sender, senderOf } from 'conclave/system';
import { assign, createMachine, emit, forwardTo, fromCallback, fromPromise, sendTo } from 'xstate';
`;
export const FOREVER = { timeoutMs: Infinity };

/** Returns a function that starts one of the modules. All starts share a data directory. */
export function starterOf(t: Test, modules: Record<string, string>) {
  const files = Object.entries(modules).map(([name, text]) => [`${name}.mjs`, IMPORTS + text]);
  const folder = projectWith(t, Object.fromEntries(files));
  const pathOf = (name: string) => join(folder, `${name}.mjs`);
  const start = async (name: string, options: Partial<SystemOptions> = {}) => {
    const events: SystemEvent[] = [];
    const module = pathOf(name);
    const dataDir = join(folder, `data${options.server ?? ''}`);
    const system = await startSystem({
      module,
      dataDir,
      onEvent: (it) => events.push(it),
      ...options,
    });
    t.teardown(() => system.close({ drainMs: 0 }));
    const logs = () =>
      events.flatMap((it) => (it.type === 'log' && it.level !== 'debug' ? it.message : []));
    // biome-ignore lint/suspicious/noExplicitAny: the modules have no types.
    return Object.assign(system, { events, logs }) as any;
  };
  return Object.assign(start, { pathOf });
}
