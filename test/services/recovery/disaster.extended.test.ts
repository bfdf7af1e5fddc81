/** Runs the operations guide's procedures for a lost majority and for a lost cluster. */
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { commandsUnder } from '../../docs/procedures.js';
import { copyDirectory } from '../../store/backup/directories.js';
import { ask, Fleet } from '../../store/bootstrap/fleet.js';
import { conclave, type Ended, MAIN } from '../../tools/cli/child.js';

file.setTimeout(0);

const NAMES = ['a', 'b', 'c'];
const KEYS = Array.from({ length: 20 }, (_, at) => `k${at}`);
/** Larger than the pieces in which servers copy a backup from each other. */
const LARGE = 'x'.repeat(500_000);

/** Runs commands of the guide. `serve` starts all servers, and the others run on server a. */
async function follow(t: Test, fleet: Fleet, commands: readonly string[]): Promise<void> {
  for (const command of commands) {
    const words = command.split(/\s+/).slice(1);
    if (words[0] === 'serve') {
      await fleet.startAll();
      continue;
    }
    const local = words.map((word) => (word === '/var/lib/conclave' ? fleet.dataOf('a') : word));
    const more = { admin: ['--port', `${fleet.get('a').port}`], recover: ['--yes'] }[
      words[0] ?? ''
    ];
    t.match(await run(fleet, [...local, ...(more ?? [])]), { code: 0 }, command);
  }
}

function run(fleet: Fleet, words: readonly string[]): Promise<Ended> {
  return conclave(words, { cwd: dirname(fleet.dataOf('a')) });
}

function wipe(fleet: Fleet, names: readonly string[]): void {
  for (const name of names) rmSync(fleet.dataOf(name), { recursive: true });
}

/** Checks the data, and returns the version of a new write. */
async function check(t: Test, port: number, version: number): Promise<number> {
  t.same(await ask(port, 'MGET', ...KEYS), KEYS);
  t.ok((await ask(port, 'GET', 'large')) === LARGE);
  t.equal(await ask(port, 'SET', 'fence', 'v'), 'OK');
  const [, next] = (await ask(port, 'CONCLAVE.GET', 'fence')) as [string, number];
  t.ok(next > version, `version ${next} follows ${version}`);
  return next;
}

test('a cluster loses two of three disks and recovers, then loses all and restores', async (t) => {
  const fleet = await Fleet.of(t, NAMES);
  const portOf = (name: string) => fleet.get(name).port;
  await fleet.startAll();
  await ask(portOf('a'), 'MSET', 'large', LARGE, ...KEYS.flatMap((key) => [key, key]));
  // With c down, a write is acknowledged only once a has it, and all earlier writes.
  await fleet.get('c').end('SIGKILL');
  let version = await check(t, portOf('a'), 0);
  await fleet.get('b').end('SIGKILL');
  fleet.setAside('c');
  wipe(fleet, ['b']);
  const empty = fleet.start('b');
  await empty.until(() => empty.stderr.includes('conclave recover'));
  t.match(await run(fleet, ['admin', 'replace', 'b', 'b', '--port', `${portOf('a')}`]), {
    stderr: /no majority.*conclave recover/,
  });
  await fleet.killAll();
  await follow(t, fleet, commandsUnder('Recovering from a lost majority'));
  version = await check(t, portOf('b'), version);

  const commands = commandsUnder('Backup and restore');
  const restoreAt = commands.findIndex((it) => it.includes('--data'));
  await follow(t, fleet, commands.slice(0, restoreAt));
  const pipe = '"$0" "$1" admin backup - --port "$2" | "$0" "$1" restore - --verify';
  const words = ['-c', pipe, process.execPath, MAIN, `${portOf('c')}`];
  t.match(
    execFileSync('sh', words, { encoding: 'utf8', stdio: 'pipe' }),
    /^valid: a backup of 'redis'/,
  );
  version = await check(t, portOf('c'), version);
  await fleet.get('c').end('SIGKILL');
  wipe(fleet, ['c']);
  copyDirectory(`${fleet.dataOf('c-aside')}/actors`, `${fleet.dataOf('c')}/actors`);
  for (const name of ['conclave-data.json', 'cluster.json', 'server.json', 'shards.json']) {
    copyDirectory(`${fleet.dataOf('c-aside')}/${name}`, `${fleet.dataOf('c')}/${name}`);
  }
  const former = fleet.start('c');
  await former.until(() => /belongs to cluster/.test(former.stderr));
  t.equal(former.port, 0, 'a member of the old cluster is refused');

  await fleet.killAll();
  wipe(fleet, NAMES);
  await follow(t, fleet, commands.slice(restoreAt));
  // The server that was restored is not needed: the others have complete replicas at once.
  await fleet.get('a').end('SIGKILL');
  await check(t, portOf('c'), version);
});
