/**
 * The process that runs a batch: it imports the test files in turn, each as a subtest. A file must
 * leave the process as it found it, so this program compares the global state after each file.
 */
import fs from 'node:fs';
import { relative, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as tap from 'tap';
import type { TestFile } from './batches.js';
import type * as TapModule from './tap-module.js';

const ADVICE = "restore the state, or add the comment '// Own process: <reason>' to the file";

const { t: root, setFileRoot } = tap as unknown as typeof TapModule;
const batch: TestFile[] = JSON.parse(process.env['CONCLAVE_TEST_BATCH'] as string);
delete process.env['CONCLAVE_TEST_BATCH'];

/** Leaves out getters, with which Node.js defines globals that it loads on first use. */
function valuesOf(name: string, object: object): [string, unknown][] {
  return Object.entries(Object.getOwnPropertyDescriptors(object))
    .filter(([, descriptor]) => 'value' in descriptor)
    .map(([key, { value }]) => [`${name}.${key}`, value]);
}

// Playwright replaces these two when it loads, and their behavior stays the same.
const IGNORED = ['fs.close', 'fs.closeSync'];

function globalState(): Map<string, unknown> {
  return new Map([
    ...Object.entries({ globalThis, console, Date, Math, fs }).flatMap((it) => valuesOf(...it)),
    ['process.env', JSON.stringify(Object.entries(process.env).sort())],
    ['process.cwd()', process.cwd()],
  ]);
}

/** The prefix of the file's `t.testdir()` folders, as tap chooses it when the file runs alone. */
function testdirOf(path: string): string {
  return resolve('.tap/fixtures', relative('.', path).replace(/[^\w.-]+/g, '-'));
}

const { test } = root;
for (const { path, name } of batch) {
  test(name, { testdir: testdirOf(path), timeout: 0 }, async (file) => {
    const before = globalState();
    for (const key of IGNORED) before.delete(key);
    // Teardowns run in reverse order, so this one runs after the file's own.
    file.teardown(() => {
      const after = globalState();
      const changed = [...before.keys()].filter((it) => !Object.is(before.get(it), after.get(it)));
      if (changed.length === 0) return;
      process.stderr.write(`${name} changed ${changed.join(', ')}: ${ADVICE}\n`);
      process.exitCode = 1;
    });
    // As in `test-process.ts`, the runner sets the time limit.
    Object.assign(file, { setTimeout: () => {} });
    setFileRoot(file);
    await import(pathToFileURL(path).href);
  });
}
