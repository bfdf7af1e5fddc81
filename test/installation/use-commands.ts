/** Runs every command of an installation, and connects to every port of its server. */
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { COMMANDS } from '../../src/tools/cli/commands.js';
import { WireClient } from '../services/redis/wire-client.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { conclave, type Ended } from '../tools/cli/child.js';
import { courseOf, withGo } from '../tools/labs/go/course.js';
import { EXAMPLE } from '../tools/labs/own/rafts.js';

/** These commands run in this order, after the server has stopped. */
const OFFLINE = [
  'restore store.backup --data restored',
  'recover --data data --yes',
  'mapreduce wc words.txt --out counts --workers 1 --reduces 1',
  'mapreduce wc words.txt --out planned --reduces 1 --on elsewhere',
  'mapreduce --task map --number 0 --out planned',
  'sim --scenario kv --seed 1 --duration 1 --trace run.jsonl --history history.jsonl',
  'run commit.ts --duration 0 --no-http',
  'replay run.jsonl',
  'check history.jsonl --html history.html',
  'viz --export viz.html',
  'charts raft',
  'init project',
];
/** These commands are slow, and need no output of the others. */
const TOOLS = [
  'sim commit.ts --seed 1',
  'lab 3A/InitialElection raft.ts --jobs 1',
  'proof --scenario exactly-once --quick',
  'bench step --quick --runs 1 --option events=1000',
];

type Command = (line: string) => Promise<void>;

/** Creates the folder with the input files, and returns a function that runs a command there. */
function commandIn(t: Test, entry: string, cwd: string): Command {
  mkdirSync(cwd);
  writeFileSync(join(cwd, 'words.txt'), 'one two two');
  writeFileSync(join(cwd, 'raft.ts'), EXAMPLE);
  cpSync(new URL('../../../examples/two-phase-commit.ts', import.meta.url), join(cwd, 'commit.ts'));
  return async (line) => {
    const { code, stderr } = await conclave(line.split(' '), { entry, cwd });
    t.equal(code, 0, line, { stderr });
  };
}

export async function useTools(t: Test, entry: string, cwd: string): Promise<void> {
  const command = commandIn(t, entry, cwd);
  for (const line of TOOLS) await command(line);
  courseOf(2024, join(cwd, 'src'));
  if (!withGo.skip) await command('lab 3A/InitialElection ./src/raft --jobs 1');
}

/** Runs all commands except those of `useTools`. */
export async function useCommands(t: Test, entry: string, cwd: string): Promise<void> {
  const run = commandIn(t, entry, cwd);
  const unused = new Set(COMMANDS.map(({ name }) => name));
  for (const line of TOOLS) unused.delete(line.split(' ')[0] as string);
  const command: Command = (line) => {
    unused.delete(line.split(' ')[0] as string);
    return run(line);
  };
  await command('cert ca');
  await command('cert server 127.0.0.1');
  const [peerPort] = await freePorts(1);
  // A server finds its own address by connecting to its peer port, with TLS.
  const member = `--join 127.0.0.1:${peerPort} --peer-port ${peerPort} --certs certs/127.0.0.1`;
  const serve = `serve --data data --replicas 1 --port 0 --http-port 0 --health-port 0 ${member}`;
  const ended = await whileRunning(serve, { entry, cwd }, (line) => usePorts(t, line, command));
  unused.delete('serve');
  t.equal(ended.code, 0, 'serve', { stderr: ended.stderr });
  const durable = `serve --durable --data durable --replicas 1 --port 0 --peer-port ${peerPort}`;
  const list = `instances list order --servers 127.0.0.1:${peerPort}`;
  await whileRunning(durable, { entry, cwd }, () => command(list));
  const store = `serve --store --data store --replicas 1 --port 0 --peer-port ${peerPort}`;
  const put = `kv put key value --servers 127.0.0.1:${peerPort}`;
  await whileRunning(store, { entry, cwd }, () => command(put));
  for (const line of OFFLINE) await command(line);
  for (const name of ['viz', 'playground']) {
    await whileRunning(`${name} --port 0 --no-open`, { entry, cwd }, async (line) => {
      t.match(await textAt(/http:\S+/.exec(line)?.[0] as string), /<html/, `the port of ${name}`);
      unused.delete(name);
    });
  }
  // The whole demo takes 15 s, so only the test of the tarball lets it finish.
  await whileRunning('demo', { entry, cwd }, async () => void unused.delete('demo'));
  t.same([...unused], [], 'every command has run');
}

/** Calls `use` with the command's first line of output, and then stops the command. */
async function whileRunning(
  line: string,
  options: { readonly entry: string; readonly cwd: string },
  use: (line: string) => Promise<void>,
): Promise<Ended> {
  let used: Promise<void> | undefined;
  const ended = await conclave(line.split(' '), {
    ...options,
    onStdout: (text, kill) => {
      if (!text.includes('\n')) return;
      used ??= use(text).finally(() => kill('SIGTERM'));
      used.catch(() => {});
    },
  });
  await (used ?? Promise.reject(new Error(`${line} printed nothing: ${ended.stderr}`)));
  return ended;
}

async function usePorts(t: Test, ready: string, command: Command): Promise<void> {
  const [, port, http = '', health] = /resp=\S+:(\d+) http=(\S+) health=(\S+)/.exec(ready) ?? [];
  const client = new WireClient(Number(port));
  t.equal(await client.ask('SET', 'key', 'value'), 'OK');
  t.equal(await client.ask('EVAL', "return redis.call('GET', KEYS[1])", '1', 'key'), 'value');
  client.close();
  t.equal(await textAt(`http://${health}/livez`), 'ok\n');
  t.equal(await textAt(`http://${health}/readyz`), 'ok\n');
  t.match(await textAt(`http://${health}/metrics`), /^conclave_build_info/m);
  t.match(await textAt(http), /<html/, 'the visualizer');
  await command(`admin status --port ${port}`);
  await command(`admin backup store.backup --port ${port}`);
}

async function textAt(url: string): Promise<string> {
  return await (await fetch(url)).text();
}
