import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Route } from 'playwright-core';
import type { Test } from 'tap';
import { MemoryRecorder } from '../../../src/runtime/trace/record.js';
import { formatTrace } from '../../../src/runtime/trace/trace-file.js';
import { SimulationSession } from '../../../src/tools/sim-api/index.js';
import { repeatTest, test } from '../../repeats.js';
import { ask } from '../live/browser-line.js';
import { inChromium, openBrowser, openPage } from '../viz/chromium.js';
import { conclave, MAIN } from './child.js';
import { conclaveHere } from './in-process.js';
import { savedForms } from './saved-forms.js';
import { served } from './served.js';

interface Served {
  readonly address: URL;
  readonly child: ChildProcess;
}

async function serve(t: Test, ...words: readonly string[]): Promise<Served> {
  const all = [MAIN, 'viz', '--no-open', '--port', '0', ...words];
  const child = spawn(process.execPath, all, { stdio: ['ignore', 'pipe', 'inherit'] });
  t.teardown(() => child.kill('SIGKILL'));
  const [line = ''] = await new Promise<string[]>((resolve, reject) => {
    child.on('error', reject);
    child.on('exit', (code) => reject(new Error(`viz ended with ${code}`)));
    child.stdout?.setEncoding('utf8').once('data', (text: string) => resolve(text.split('\n')));
  });
  return { address: new URL(line), child };
}

test('viz: serves the page only locally, and only under its own host name', async (t) => {
  const { address, child } = await serve(t, '--scenario', 'kv', '--seed', '17');
  t.equal(address.hostname, '127.0.0.1');
  t.equal(address.hash, '#scenario=kv&seed=17&faults=on&nodes=5');
  const page = await ask(address, '/');
  t.equal(page.status, 200);
  t.match(page.text, /Content-Security-Policy" content="default-src 'none'; script-src 'sha256-/);
  t.match(page.headers, {
    'x-content-type-options': 'nosniff',
    'x-frame-options': 'DENY',
    'referrer-policy': 'no-referrer',
    'cross-origin-resource-policy': 'same-origin',
    'content-security-policy': /frame-ancestors 'none'/,
  });
  t.equal(page.headers['access-control-allow-origin'], undefined);
  const rebound = await ask(address, '/', { headers: { host: `evil.example:${address.port}` } });
  t.match(rebound, { status: 403, text: '' });
  for (const path of ['/../package.json', '/%2e%2e/package.json', '/index.html', '/trace.jsonl']) {
    t.match(
      await ask(address, path),
      { status: 404, text: /^Conclave has no page at this address[\w .]*\n$/ },
      path,
    );
  }
  t.match(await ask(address, '/', { method: 'POST' }), { status: 405 });
  const taken = await conclaveHere(['viz', '--no-open', '--port', address.port]);
  t.equal(taken.code, 1);
  t.match(taken.stderr, /choose another one with --port/);
  const ended = new Promise((resolve) => child.on('exit', resolve));
  child.kill('SIGINT');
  t.equal(await ended, 0, 'it exits on request');
});

test('viz: --export writes the page, with the run in its address', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-viz-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'raft.html');
  const done = await conclave(['viz', '--export', file, '--scenario', 'shards-lab']);
  t.equal(done.code, 0);
  t.equal(done.stdout.trim(), `${pathToFileURL(file)}#scenario=shards-lab&seed=7`);
  t.match(readFileSync(file, 'utf8'), /^<!doctype html>/);
  const nowhere = await conclaveHere(['viz', '--export', join(folder, 'no', 'raft.html')]);
  t.match(nowhere, { code: 1, stderr: /choose another file/ });
});

test('viz: invalid options are refused before the server starts', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-viz-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'bad.jsonl');
  writeFileSync(file, '{"trace":"conclave","version":99}\n');
  const [scenario, both, damaged] = await Promise.all([
    conclaveHere(['viz', '--no-open', '--scenario', 'nosuch']),
    conclaveHere(['viz', '--no-open', '--replay', file, '--seed', '1']),
    conclaveHere(['viz', '--no-open', '--replay', file]),
  ]);
  t.match(scenario, { code: 2, stderr: /no scenario 'nosuch'; there are .*raft-lab/ });
  t.match(both, { code: 1 });
  t.match(damaged, { code: 1, stderr: /line 1 has version 99/ });
});

test('viz: a trace is shown in the page, and has a secret address', inChromium, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-viz-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'run.jsonl');
  const recorder = new MemoryRecorder();
  const session = new SimulationSession({
    scenario: 'raft-lab',
    seed: 3,
    nodes: 3,
    isCalm: true,
    recorder,
  });
  session.runUntil(1_000_000);
  session.act({ type: 'kill', actor: 'n2' });
  session.runUntil(1_500_000);
  writeFileSync(file, [...formatTrace(session.header, recorder.events())].join(''));
  const { address } = await serve(t, '--replay', file);
  const token = address.hash.slice('#trace='.length);
  t.match(token, /^[0-9a-f]{32}$/);
  t.equal((await ask(address, `/trace-${token}.jsonl`)).status, 200);
  t.equal((await ask(address, `/trace-${'0'.repeat(32)}.jsonl`)).status, 404);
  const browser = await openBrowser(t);
  const page = await openPage(t, browser, address.href);
  await page.locator('#status.shown', { hasText: 'events match' }).waitFor();
  t.equal(await page.locator('.node').count(), 3);
  await page.keyboard.press('End');
  await page.locator('.node.down[data-actor="n2"]').waitFor();

  for (const [name, buffer] of savedForms(readFileSync(file, 'utf8'))) {
    await page.evaluate("conclave.notify('')");
    await page.setInputFiles('input[type="file"]', { name, buffer, mimeType: 'text/plain' });
    t.match(await page.locator('#status', { hasText: /./ }).textContent(), 'events match', name);
  }
});

test('viz: no other run is shown while a trace loads, or if it fails', inChromium, async (t) => {
  const { address } = await serve(t);
  const page = await (await openBrowser(t)).newPage();
  const held = new Promise<Route>((resolve) => void page.route('**/*.jsonl', resolve));
  await page.goto(`${address.href}#trace=${'0'.repeat(32)}`);
  const request = await held;
  const run = page.locator('main:visible, .run-title:visible');
  t.equal(await run.count(), 0);
  t.match(await page.textContent('#placeholder:visible'), 'Loading the trace');
  await request.continue();
  await page.locator('body[data-placeholder*="run conclave viz again"]').waitFor();
  t.equal(await run.count(), 0);
});

repeatTest('serve: the URL of a restarted server works in the same tab', inChromium, async (t) => {
  // `openPage` would fail the test when the page tries to reconnect to the stopped server.
  const page = await (await openBrowser(t)).newPage();
  const start = async (port: string) => {
    const server = await served(['--memory', '--port', '0', '--http-port', port]);
    t.teardown(() => server.child.kill('SIGKILL'));
    return { server, url: new URL(/http=(\S+)/.exec(server.line)?.[1] ?? '') };
  };
  const first = await start('0');
  await page.goto(first.url.href);
  await page.locator('.node.leader').first().waitFor();
  await first.server.stop('SIGTERM');
  const second = await start(first.url.port);
  await page.locator('#status.shown', { hasText: 'token changes at each start' }).waitFor();
  await page.goto(second.url.href);
  await page.locator('#status.shown').waitFor({ state: 'detached' });
  await page.locator('.node.leader').first().waitFor();
  await page.close();
});
