/** Deploys that replace the files of running servers, as `git pull` and `npm ci` do. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);

const BANK = "import { families } from 'wallets'; export default defineSystem({ families });";

/** Each credit is counted under the name of the release that has applied it. */
function install(folder: string, release: string, family = 'wallet'): void {
  const root = join(folder, 'node_modules/wallets');
  mkdirSync(root, { recursive: true });
  const manifest = { name: 'wallets', version: release, type: 'module', exports: './index.js' };
  writeFileSync(join(root, 'package.json'), JSON.stringify(manifest));
  writeFileSync(
    join(root, 'index.js'),
    `import { assign, createMachine } from 'xstate';
    const credit = assign({ by: ({ context: { by } }) => ({ ...by, '${release}': (by['${release}'] ?? 0) + 1 }) });
    const machine = createMachine({ context: { by: {} }, on: { credit: { actions: credit } } });
    export const families = { ${family}: { machine, persist: true } };`,
  );
}

const startCredits = (server: Server) =>
  server.run(({ system, notes, FOREVER }) => {
    notes.isRunning = true;
    notes.credits = (async () => {
      let count = 0;
      for (; notes.isRunning || count === 0; count++) {
        await system.families.wallet.get('a').send({ type: 'credit' }, FOREVER);
      }
      return count;
    })();
  });

const stopCredits = (server: Server): Promise<number> =>
  server.run(({ notes }) => {
    notes.isRunning = false;
    return notes.credits;
  });

const creditsOn = (server: Server): Promise<Record<string, number>> =>
  server.run(async ({ system, FOREVER }) => {
    return (await system.families.wallet.get('a').getSnapshot(FOREVER)).context.by;
  });

test('servers keep their code during a deploy in place, under load', async (t) => {
  const cluster = await clusterOf(t, { bank: BANK });
  install(cluster.folder, '1');
  const servers = await cluster.startAll('bank');
  const { version } = await (servers[0] as Server).run(({ system }) => system.health().cluster);
  await Promise.all(servers.map(startCredits));
  install(cluster.folder, '2');

  // A server that has lost its lease needs new threads before it can take over again.
  for (let faults = 0; faults < 4; faults++) {
    const [active, standby] = await cluster.roles(servers[0] as Server);
    active.child.kill('SIGSTOP');
    await cluster.roles(standby, ({ server }) => server !== active.name);
    active.child.kill('SIGCONT');
    await cluster.roles(active, ({ server }) => server !== active.name);
  }
  t.same(Object.keys(await creditsOn(servers[0] as Server)), ['1']);

  let acknowledged = 0;
  const restarted: Server[] = [];
  for (const server of servers) {
    acknowledged += await stopCredits(server);
    await server.close();
    restarted.push(await cluster.start(server.name, 'bank').started());
    await startCredits(restarted.at(-1) as Server);
  }
  await cluster.roles(restarted[0] as Server, (active) => active.version !== version);
  for (const server of restarted) acknowledged += await stopCredits(server);
  const by = await creditsOn(restarted[0] as Server);
  t.same(Object.keys(by), ['1', '2']);
  t.equal((by['1'] ?? 0) + (by['2'] ?? 0), acknowledged);

  // The package keeps its version number, so only the structure of the system shows the change.
  install(cluster.folder, '2', 'purse');
  await (restarted[0] as Server).close();
  await t.rejects(cluster.start('a', 'bank').started(), { message: /'wallet'/ });
  t.same(await creditsOn(restarted[1] as Server), by);
});
