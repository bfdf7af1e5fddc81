/**
 * Runs Redis-based npm libraries against Conclave. Each program in `programs/` uses one library
 * while a leader is killed. The results form a table in `docs/reference/redis.md`, which
 * `UPDATE=1 node dist/test/libraries/libraries.extended.test.js` regenerates.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { t as file, test } from 'tap';
import { type RedisServer, startServer } from '../../src/services/redis/index.js';
import { unpadded } from '../docs/documents.js';
import { table } from '../docs/tables.js';
import { WireClient } from '../services/redis/wire-client.js';
import { FOLDER, install, ROOT, run, SOURCES } from './install.js';

file.setTimeout(0);

const DOCUMENT = join(ROOT, 'docs/reference/redis.md');
const TABLE = /(<!-- what libraries do -->\n\n)(?:\|.*\n)+/;

/** The result that a program reports. */
interface Outcome {
  readonly packages: readonly string[];
  readonly tried: string;
  readonly works: boolean;
  readonly why?: string;
}

function versionOf(name: string): string {
  const path = join(FOLDER, 'node_modules', name, 'package.json');
  return (JSON.parse(readFileSync(path, 'utf8')) as { readonly version: string }).version;
}

async function use(name: string, { port }: RedisServer): Promise<Outcome> {
  const wire = new WireClient(port);
  await wire.ask('FLUSHALL');
  wire.close();
  const words = [join(FOLDER, 'run.mjs'), name, `redis://127.0.0.1:${port}`];
  const { stdout } = await run(process.execPath, words);
  return JSON.parse(stdout) as Outcome;
}

/** The same while the leader of a group dies. */
async function useDisturbed(name: string, server: RedisServer): Promise<Outcome> {
  const dying = await server.leader();
  const [outcome] = await Promise.all([use(name, server), server.kill(dying)]);
  await server.restart(dying);
  return outcome;
}

/** `undisturbed`: what came of it with all leaders alive, if that was needed. */
function verdict({ works }: Outcome, undisturbed: Outcome): string {
  if (works) return 'yes';
  if (undisturbed.works) return 'not while a leader dies';
  return `no: \`${(undisturbed.why ?? '').replace(/,? (with args|script: ).*/, '')}\``;
}

test('libraries: each behaves as docs/reference/redis.md says', async (t) => {
  await install();
  const server = await startServer({ dataDir: t.testdir(), port: 0 });
  t.teardown(() => server.close());
  const rows: string[][] = [];
  for (const path of readdirSync(join(SOURCES, 'programs')).sort()) {
    const name = basename(path, '.mjs');
    const outcome = await useDisturbed(name, server);
    const undisturbed = outcome.works ? outcome : await use(name, server);
    const { packages, tried } = outcome;
    const names = packages.map((it) => `\`${it}\``).join(', ');
    rows.push([names, packages.map(versionOf).join(', '), tried, verdict(outcome, undisturbed)]);
  }
  const made = table(['package', 'version', 'what was tried', 'works'], rows);
  const document = readFileSync(DOCUMENT, 'utf8');
  const updated = document.replace(TABLE, (_, marker: string) => marker + made);
  if (process.env['UPDATE'] === '1') writeFileSync(DOCUMENT, updated);
  else t.equal(unpadded(document), unpadded(updated));
});
