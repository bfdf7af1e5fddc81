import { repeatTest, test } from '../../repeats.js';
import { Fleet, freePorts } from '../../store/bootstrap/fleet.js';
import { open } from '../../store/remote/servers.js';
import { until } from '../../until.js';
import { conclave, type RunOptions } from './child.js';
import { conclaveHere, runHere } from './in-process.js';

test('kv: every verb works on serve --store, as text and as JSON', async (t) => {
  const fleet = await Fleet.of(t, ['a'], '--store', '--replicas', '1');
  await fleet.startAll();
  const clerk = (await open(t, [fleet.list])).clerk();
  /** Only a command with options for its process starts one. */
  const kv = (line: string, options?: RunOptions) => {
    const words = ['kv', ...line.split(' '), '--servers', fleet.list];
    return options === undefined ? conclaveHere(words) : conclave(words, options);
  };
  const json = async (line: string) => JSON.parse((await kv(`${line} --json`)).stdout);
  const watchUntil = (last: RegExp, line: string) => {
    let isStopped = false;
    return kv(line, {
      onStdout: (text, kill) => {
        if (isStopped || !last.test(text)) return;
        isStopped = true;
        kill('SIGINT');
      },
    });
  };

  await clerk.put('b', Uint8Array.of(0xff, 0, 0x80));
  t.has(await kv('get b', { encoding: 'hex' }), { stdout: 'ff0080' });
  await clerk.put('b2', 'base64:/wCA');
  t.has(await kv('list b'), { stdout: 'b\tbase64:/wCA\nb2\t"base64:/wCA"\n' });
  const { revision } = (await clerk.getEntry('b')) ?? {};
  t.strictSame(await json('get b'), { key: 'b', revision, valueBase64: '/wCA' });
  t.match(await kv('watch --cursor=wrong --json'), { code: 2, stdout: /^\{"error":.*\}\n$/ });
  t.has(await kv('put a/1 größe', {}), { code: 0, stdout: 'OK\n' });
  await kv('put a/2', { stdin: 'two\nlines' });
  t.match(await kv('put a/1', { stdin: '' }), { code: 2, stderr: /put needs a value/ });
  t.has(await kv('get a/1'), { code: 0, stdout: 'größe' });
  t.has(await kv('get a/3 --json'), { code: 1, stdout: 'null\n' });
  t.has(await kv('list a/'), { stdout: 'a/1\tgröße\na/2\t"two\\nlines"\n' });
  t.same(await json('list --after a/1 --limit 1'), { entries: [await clerk.getEntry('a/2')] });

  const entries = await Promise.all(['a/1', 'a/2'].map((key) => clerk.getEntry(key)));
  t.has(await kv('list a/ --json'), { stdout: `${JSON.stringify({ entries }, null, 2)}\n` });

  t.has(await kv('put c one --if-missing --ttl 1h'), { code: 0, stdout: 'OK\n' });
  t.match(await kv('put c two --if-missing'), { code: 1, stdout: '', stderr: /'c' exists/ });
  const update = `--revision ${(await clerk.getEntry('c'))?.revision}`;
  t.same(await json(`put c three ${update}`), { key: 'c', ok: true });
  t.match(await kv(`put c four ${update}`), { code: 1, stderr: /does not have revision/ });
  t.equal(await clerk.get('c'), 'three');

  const first = await watchUntil(/synced/, 'watch a/1 --json');
  const [put, synced] = first.stdout.split('\n', 2).map((it) => JSON.parse(it));
  t.has(put, { type: 'put', ...(await clerk.getEntry('a/1')) });
  t.same(await json('delete a/1'), { key: 'a/1', deleted: true });
  await kv('put a/1 brief --ttl 1');
  const second = await watchUntil(/brief.*delete/s, `watch a/1 --cursor=${synced.cursor}`);
  t.equal(second.stdout.replace('synced\n', ''), 'delete\ta/1\nput\ta/1\tbrief\ndelete\ta/1\n');
  t.equal(second.code, 0);
});

repeatTest('kv watch: it warns of a lost store and goes on, or exits with a flag', async (t) => {
  const fleet = await Fleet.of(t, ['a'], '--store', '--replicas', '1');
  await fleet.startAll();
  const watch = (...flags: string[]) => {
    const seen = { stdout: '', stderr: '', stop() {} };
    const ended = conclave(['kv', 'watch', '--servers', fleet.list, ...flags], {
      onStdout: (stdout, kill) => Object.assign(seen, { stdout, stop: () => kill('SIGINT') }),
      onStderr: (text) => (seen.stderr += text),
    });
    t.teardown(() => seen.stop());
    return { seen, ended };
  };
  const [patient, limited] = [watch(), watch('--contact-timeout', '2s')];
  await until(() => patient.seen.stdout !== '' && limited.seen.stdout !== '');
  await fleet.get('a').end('SIGKILL');
  t.match(await limited.ended, { code: 1, stderr: /no contact with the store for 2000 ms/ });
  await until(() => /warning: no contact/.test(patient.seen.stderr));
  await fleet.startAll();
  await (await open(t, [fleet.list])).clerk().put('k', 'v');
  await until(() => /again/.test(patient.seen.stderr) && /put/.test(patient.seen.stdout));
  patient.seen.stop();
  t.has(await patient.ended, { code: 0, stdout: 'synced\nput\tk\tv\n' });
});

test('kv: wrong usage and a missing server are explained', async (t) => {
  const servers = `127.0.0.1:${await freePorts(1)}`;
  for (const [line, message] of [
    ['set k v', /use get, put, delete, list, watch/],
    ['get', /kv get <key>/],
    ['delete a b', /kv delete <key>/],
    ['delete a --limit 1', /--limit applies only to 'list'/],
    ['put k \ufffd', /pass a binary value on standard input/],
    ['delete k --if-missing', /--if-missing applies only to 'put'/],
    ['put k v --if-missing --revision 1', /cannot be combined/],
    ['get k', /'conclave serve --store' starts a server/],
  ] as const) {
    await t.rejects(runHere(['kv', ...line.split(' '), '--servers', servers]), message);
  }
});
