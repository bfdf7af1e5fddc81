/** Which existing files the visualizer's Unix socket may replace. */
import { once } from 'node:events';
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { LivePage } from '../../../src/tools/live/live-page.js';

file.setTimeout(100_000);

test("live page: only a dead server's socket is replaced, never another file", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'conclave-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const at = (name: string): string => join(directory, name);
  writeFileSync(at('notes'), 'mine');
  mkdirSync(at('folder'));
  symlinkSync(at('notes'), at('link'));
  symlinkSync(at('nowhere'), at('dangling'));
  const there = readdirSync(directory);
  for (const name of there) {
    const refused = { code: 'LISTEN', message: /not a socket; choose another with --http-socket/ };
    await t.rejects(LivePage.listen({ port: 0, socket: at(name) }), refused, name);
  }
  for (const [name, message] of [
    ['y'.repeat(100), /a socket's path has at most 103 bytes/],
    ['nowhere/page', /there is no such directory/],
  ] as const) {
    const refused = { code: 'LISTEN', message };
    await t.rejects(LivePage.listen({ port: 0, socket: at(name) }), refused, name);
  }
  t.same(readdirSync(directory), there);
  t.equal(readFileSync(at('notes'), 'utf8'), 'mine');
  const living = createServer().listen(at('living'));
  await once(living, 'listening');
  await t.rejects(LivePage.listen({ port: 0, socket: at('living') }), {
    message: /another program/,
  });
  t.ok(lstatSync(at('living')).isSocket());
  living.close();
});
