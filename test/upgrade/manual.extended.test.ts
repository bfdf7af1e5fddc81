/** The examples of the previous release's manual work with this code, after its upgrade steps. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { checkCommandLines, checkExamples } from '../docs/check-examples.js';
import { ROOT } from '../docs/documents.js';
import { PREVIOUS, skip } from './previous-release.js';

file.setTimeout(0);

/** What a user changes in a page's examples to follow an upgrade step. */
interface Edit {
  /** Words from that step in the changelog. */
  readonly step: string;
  readonly page: string;
  /** Each occurrence is replaced. */
  readonly from: string;
  readonly to: string;
}

const EDITS: readonly Edit[] = [];

const PAGE = /^(README|examples\/README|docs\/(start|guides|operating|reference)\/.+)\.md$/;

const git = (...words: string[]) => execFileSync('git', words, { cwd: ROOT, encoding: 'utf8' });
const original = (page: string): string => git('show', `${PREVIOUS.commit}:${page}`);

/** The pages of the manual by path, with the edits. */
function upgradedManual(): ReadonlyMap<string, string> {
  const paths = git('ls-tree', '-r', '--name-only', PREVIOUS.commit).split('\n');
  const pages = new Map(paths.filter((it) => PAGE.test(it)).map((it) => [it, original(it)]));
  for (const { page, from, to } of EDITS) {
    const text = pages.get(page);
    if (!text?.includes(from)) throw new Error(`${page} does not contain ${from}`);
    pages.set(page, text.split(from).join(to));
  }
  return pages;
}

test('upgrade: each edit of the previous manual follows a step of the changelog', async (t) => {
  const changelog = readFileSync(join(ROOT, 'CHANGELOG.md'), 'utf8');
  const [newer = ''] = changelog.split(`\n## ${PREVIOUS.version} `);
  const words = newer.replace(/\s+/g, ' ');
  const undocumented = EDITS.filter(({ step }) => !words.includes(step));
  t.same(undocumented, []);
});

test('upgrade: the examples of the previous manual print what it says', { skip }, async (t) => {
  for (const [page, text] of upgradedManual()) checkExamples(t, `previous/${page}`, text);
});

test('upgrade: the commands and options of the previous manual exist', { skip }, async (t) => {
  for (const [page, text] of upgradedManual()) checkCommandLines(t, page, text);
});
