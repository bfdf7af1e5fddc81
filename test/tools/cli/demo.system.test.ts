import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { repeatTest, test } from '../../repeats.js';
import { conclave, START } from './child.js';

file.setTimeout(0);

/** Fetches the page, and looks up a word in the store's index. */
async function visit({ http, resp }: Record<'http' | 'resp', string>) {
  const { status } = await fetch(http);
  const socket = connect({ port: Number(resp.split(':')[1]) });
  let reply = '';
  socket.setEncoding('utf8').end('GET worker\r\n');
  for await (const text of socket) reply += text;
  return [status, reply] as const;
}

/** An environment whose temporary files can be counted. */
function sandbox(t: Test): { folder: string; env: NodeJS.ProcessEnv } {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-sandbox-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  return { folder, env: { TMPDIR: folder, TMP: folder, TEMP: folder } };
}

test('demo: npm start runs it, and the job and the store survive killed threads', async (t) => {
  const { folder, env } = sandbox(t);
  const visits: Promise<readonly [page: number, entry: string]>[] = [];
  const visitor = (text: string, kill: (signal: NodeJS.Signals) => void) => {
    if (!text.endsWith('\n}\n')) return;
    const visited = visit(JSON.parse(text));
    visits.push(visited);
    visited.then(
      () => kill('SIGINT'),
      () => kill('SIGINT'),
    );
  };
  const options = { entry: START, env, onStdout: visitor };
  const ended = await conclave(['--json', '--keep'], options);
  t.match(ended, { code: 0, signal: null, stderr: /^(stopping; .*\n)?$/ });
  const [page, entry] = (await visits[0]) ?? [];
  t.equal(page, 200, 'the visualiser was up');
  t.match(entry, /^\$\d+\r\n\d+ \S+\r\n$/, 'and the store, with the index');
  const report = JSON.parse(ended.stdout);
  t.match(report, { ok: true, stages: { length: 5 } });
  const [raft, store, mapreduce, result, system] = report.stages;
  t.match(raft, { name: 'raft', facts: { nodes: 5, gapMs: Number }, checks: { length: 1 } });
  t.match(store, { name: 'store', facts: { groups: 2, replicas: 3, shards: 16 } });
  t.match(mapreduce, { name: 'mapreduce', checks: { length: 4 } });
  const { faults, words } = mapreduce.facts;
  const struck = faults.map(({ what }: { what: string }) => what).sort();
  t.same(struck, ['killed a MapReduce worker', 'killed a Raft leader', 'moved a shard']);
  t.ok(words > 1000);
  t.match(result, { name: 'result', checks: { length: 2 } });
  t.match(result.facts, { words, missing: 0, verdict: 'linearizable' });
  t.ok(result.facts.operations > 2 * words, 'others used the store, too');
  t.match(system, { name: 'system', facts: { state: 'shipped' }, checks: [{ holds: true }] });
  t.same(readdirSync(folder), [], 'no file is left');
});

repeatTest('demo: a signal ends it and leaves nothing behind', async (t) => {
  const { folder, env } = sandbox(t);
  let isKilled = false;
  const killer = (text: string, kill: (signal: NodeJS.Signals) => void) => {
    // A second signal would end it at once.
    if (isKilled || !/Sharded store: .*\n.*\n.*\n/.test(text)) return;
    isKilled = true;
    kill('SIGINT');
  };
  const ended = await conclave(['demo'], { env, onStdout: killer });
  t.match(ended, {
    code: 130,
    signal: null,
    stdout: /^Raft: .*\n.*\n.*\n\nSharded store: .*\n.*\n.*\n/,
  });
  t.match(ended.stderr, /error: stopped by SIGINT\n/);
  t.same(readdirSync(folder), []);
});
