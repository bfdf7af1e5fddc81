/** The warnings that an application gets before its replicas reach their heap limit. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { t as file, test } from 'tap';

file.setTimeout(60_000);

const HOARDER = `export default () => {
  const kept = [];
  return {
    apply: (count) => kept.push(Array.from({ length: count }, (_, at) => ({ at }))),
    snapshot: () => kept,
    restore: (state) => { kept.splice(0, kept.length, ...state); },
  };
};`;

const MODULE = new URL('../../../src/services/replicated/start-replicated.js', import.meta.url);

test("replicated: the owner is warned when half of a replica's heap is taken", async (t) => {
  const directory = t.testdir({ 'hoarder.mjs': HOARDER });
  const program = `
    import { pathToFileURL } from 'node:url';
    const { startReplicated } = await import(${JSON.stringify(String(MODULE))});
    let told;
    const warned = new Promise((resolve) => { told = resolve; });
    const machine = await startReplicated({
      memory: true,
      stateMachine: pathToFileURL(${JSON.stringify(join(directory, 'hoarder.mjs'))}),
      replicas: 1,
      onEvent: (event) => {
        if (event.type === 'log') told(event.message);
        if (event.type === 'exited') told('the replica has crashed without a warning');
      },
    });
    let isOver = false;
    warned.then(() => { isOver = true; });
    // A replica whose heap is nearly full may not answer any more: only the warning is waited for.
    while (!isOver) await Promise.race([warned, machine.submit(5_000).catch(() => {})]);
    console.log(await warned);
    process.exit();`;
  const flags = ['--max-old-space-size=80', '--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)(process.execPath, flags);
  t.match(stdout, /^\d+ of \d+ MiB of a replica's heap are in use; it crashes at the limit: store/);
});
