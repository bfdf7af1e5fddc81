/** Starts `conclave run` or `conclave playground` on a user's system, and opens its page. */
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import type { Test } from 'tap';
import { conclave } from '../cli/child.js';
import { projectWith } from '../cli/user-project.js';
import { openBrowser, openPage } from './chromium.js';

export const shows = (page: Page, selector: string, hasText: string | RegExp) =>
  page.locator(selector, { hasText }).first().waitFor();

export function project(t: Test, source: string) {
  const cwd = projectWith(t, { 'app.ts': source });
  mkdirSync(join(cwd, 'tmp'));
  return { cwd, env: { TMPDIR: join(cwd, 'tmp') } };
}

/** Opens the command's page once its output matches. `stop` interrupts the command. */
export async function serve(
  t: Test,
  line: string,
  ready: RegExp,
  source: string,
  env = {},
  open = async (t: Test, address?: string) => openPage(t, await openBrowser(t), address),
) {
  const options = project(t, source);
  Object.assign(options.env, env);
  let interrupt = (): void => {};
  let announce = (_text: string): void => {};
  const printed = new Promise<string>((resolve) => {
    announce = resolve;
  });
  let stdout = '';
  const ended = conclave(line.split(' '), {
    ...options,
    onStdout: (text, kill) => {
      stdout = text;
      interrupt = () => kill('SIGINT');
      if (ready.test(text)) announce(text);
    },
  });
  t.teardown(() => interrupt());
  const text = await Promise.race([
    printed,
    ended.then((it) => Promise.reject(new Error(it.stderr))),
  ]);
  const page = await open(t, /http:\S+/.exec(text)?.[0]);
  const stop = async (code = 0): Promise<void> => {
    await page.close();
    interrupt();
    t.equal((await ended).code, code);
    const left = readdirSync(options.env.TMPDIR).filter((it) =>
      /^conclave-(run|play|sim)/.test(it),
    );
    t.same(left, [], 'no temporary directory is left');
  };
  const save = (edited: string): void => writeFileSync(join(options.cwd, 'app.ts'), edited);
  return { page, stop, save, printed: () => stdout };
}
