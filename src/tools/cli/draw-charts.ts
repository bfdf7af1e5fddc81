/** Runs `conclave charts`: renders the requested statecharts. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { CHARTS } from '../../../machines/charts.js';
import { makeDirectories } from '../../runtime/storage/files/make-directories.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { drawModel } from '../charts/draw.js';
import { extendGallery, toGallery } from '../charts/gallery.js';
import { exportNotes } from '../charts/index.js';
import { distinctNames } from '../charts/names.js';
import { playgroundLink } from '../live/page-file.js';
import { chartsNamed, isPath, type NamedChart, reportingDelay } from './chart-sources.js';
import { titlesElement } from './chart-titles.js';
import type { ExitCode } from './command.js';
import type { ChartsInvocation } from './commands/charts.js';
import { drawOnThread } from './draw-thread.js';
import { hanging } from './hanging.js';
import { isSameFile } from './named-files.js';
import type { Output } from './output.js';

type Format = ChartsInvocation['values']['format'];

const DEFAULT_DIRECTORY = 'charts';
const GALLERY_FILE = 'index.html';
/** The gallery starts with these charts. */
const MAIN_CHARTS = ['raft', 'task', 'shard'];
const FILE_NAME_LENGTH_MAX = 60;

export async function runCharts(invocation: ChartsInvocation): Promise<ExitCode> {
  const { operands, values, given, output, signal } = invocation;
  if (values.watch) return await (await import('./player/run-watch.js')).runWatch(invocation);
  if (given.has('port') || values.open !== undefined) {
    throw usage('--port and --open apply only to the page of --watch; add --watch');
  }
  const { format, view, out } = values;
  if (view !== undefined && format !== 'svg') {
    const message = `--view applies only to svg, because ${format} has all details; remove --view`;
    throw new ConclaveError('USAGE', message);
  }
  const names = operands.length === 0 ? CHARTS.map(({ name }) => name) : operands;
  const report = (text: string): void => output.note(text);
  const charts = await reportingDelay(names, report, chartsNamed(names, invocation));
  if (values.list) return list(charts, output);
  const draw = ({ name, model, isBuiltIn }: NamedChart): Promise<string> => {
    if (format === 'html') return toGallery([model]);
    if (format === 'svg') return drawOnThread([model], view ?? 'overview', signal);
    if (!isBuiltIn) {
      const notes = exportNotes(model, format);
      for (const note of notes) output.warn(`${name}: ${note}`);
    }
    return drawModel(model, { format });
  };
  const [only] = charts;
  if (out === undefined && charts.length === 1 && only !== undefined && only.name === operands[0]) {
    const text = await draw(only);
    output.report({ name: only.name, format, text });
    if (!output.settings.json) output.write(text);
    return 0;
  }
  const directory = out ?? DEFAULT_DIRECTORY;
  if (format === 'html') {
    const file = resolve(directory, GALLERY_FILE);
    const rank = ({ name }: NamedChart): number => MAIN_CHARTS.indexOf(name) + 1 || Infinity;
    const ordered = charts.toSorted((a, b) => rank(a) - rank(b) || 0);
    const models = ordered.map(({ model }) => model);
    const player = operands.some(isPath) && (await import('./player/player-page.js'));
    const page = player
      ? await reportingDelay(names, report, player.playerPage(ordered, output))
      : extendGallery(await toGallery(models), {
          playground: playgroundLink(file),
          body: titlesElement(ordered),
        });
    writeDrawing(file, page, format);
    output.note('Open this file in a browser:');
    output.print(file);
    output.report({ format, files: charts.map(({ name }) => ({ name, file })) });
    return 0;
  }
  const stems = fileStems(charts.map(({ name }) => name));
  const files: { readonly name: string; readonly file: string }[] = [];
  for (const [at, chart] of charts.entries()) {
    signal.throwIfAborted();
    const file = join(directory, `${stems[at]}.${format === 'mermaid' ? 'mmd' : format}`);
    if (existsSync(file) && operands.some((it) => isPath(it) && isSameFile(it, file))) {
      throw usage(`the output would overwrite the input '${file}'; choose another --out`);
    }
    writeDrawing(file, await draw(chart), format);
    files.push({ name: chart.name, file });
    output.print(file);
  }
  output.report({ format, files });
  return 0;
}

/** Converts names to file names that are distinct even on a file system that ignores case. */
function fileStems(names: readonly string[]): readonly string[] {
  const safe = names.map((name) => {
    const letters = [...name.replaceAll(/[^\p{L}\p{M}\p{N}_-]+/gu, '_')];
    return letters.slice(0, FILE_NAME_LENGTH_MAX).join('') || 'machine';
  });
  const folded = safe.map((name) => name.toLowerCase());
  const distinct = distinctNames(folded, (name) => name);
  return safe.map((name, at) => name + distinct[at]?.slice(folded[at]?.length));
}

/**
 * Patterns that match a chart written by any release. Any other file is assumed to belong to the
 * user and is not overwritten.
 */
const MARKS: Readonly<Record<Format, RegExp>> = {
  svg: /<title id="title">The statechart /,
  html: /<meta name="generator" content="conclave charts">/,
  mermaid: /^stateDiagram-v2$/m,
  scxml: /<scxml /,
  json: /"initial": |"type": "parallel"/,
  dot: /^digraph /,
};

/** Writes a chart. Throws `OUTPUT` if the write fails or would overwrite an unrelated file. */
export function writeDrawing(file: string, text: string, format: Format): void {
  try {
    makeDirectories(dirname(file));
    const old = existsSync(file) ? readFileSync(file, 'utf8') : '';
    const isForeign = old !== '' && !MARKS[format].test(old);
    if (isForeign) throw new Error('the file exists and is not a chart');
    writeFileSync(file, text);
  } catch (cause) {
    const message = `cannot write '${file}': ${messageOf(cause)}; choose another --out`;
    throw new ConclaveError('OUTPUT', message, { cause });
  }
}

function list(charts: readonly NamedChart[], output: Output): ExitCode {
  const rows = charts.map(({ name, model }) => ({
    name,
    description: model.root.description,
  }));
  output.report({ charts: rows });
  const indent = Math.max(...rows.map(({ name }) => name.length)) + 2;
  for (const { name, description } of rows) {
    output.print(hanging(name.padEnd(indent), description, output.columns).trimEnd());
  }
  return 0;
}
