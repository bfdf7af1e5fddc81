/** Builds the page of the statechart player: the gallery, with the code of the user's modules. */
import { contentPolicy } from '../../bundling/content-policy.js';
import { drawnModel } from '../../charts/drawn-model.js';
import { extendGallery, galleryWith } from '../../charts/gallery.js';
import { PLAYER_DATA_ID, type PlayerData } from '../../viz/play/player-data.js';
import { replacementLines } from '../../viz/play/stand-in-report.js';
import type { NamedChart } from '../chart-sources.js';
import type { Output } from '../output.js';

/** With a `version`, the page reloads after each save. Without one, it is meant for a file. */
export async function playerPage(
  charts: readonly NamedChart[],
  output: Output,
  version?: string,
): Promise<string> {
  // A JSON machine cannot read the environment, and the player shows its context.
  const models = charts.map(({ model, notices }) => (notices ? drawnModel(model) : model));
  const gallery = await galleryWith(models);
  const played = charts.filter((it) => it.key !== undefined);
  for (const file of version === undefined ? new Set(played.map((it) => it.operand)) : []) {
    output.warn(`the page contains the code of '${file}' and of its imports`);
  }
  const modules = [
    ...new Set(played.flatMap((it) => (it.module?.bundle ? [it.module.bundle] : []))),
  ];
  const places = charts.map(({ isBuiltIn, name, key, gaps, module, notices }) => {
    const warnings = [gaps ?? [], notices ?? []].flat();
    if (notices !== undefined && key === undefined) {
      const text = `'${name}' cannot run in a browser, so you choose each guard's result`;
      output.warn(text);
      warnings.push(text);
    }
    const replaced = replacementLines(module?.replaced ?? [], Infinity);
    const at = modules.indexOf(module?.bundle ?? []);
    return isBuiltIn ? null : { key, module: at, warnings, replaced };
  });
  const data: PlayerData = { charts: places, modules, version };
  // In JSON, `<` occurs only within strings. Escaping it keeps users' text from ending the element.
  const json = JSON.stringify(data).replaceAll('<', '\\u003c');
  const body = `<script type="application/json" id="${PLAYER_DATA_ID}">${json}</script>`;
  const meta = `<meta http-equiv="Content-Security-Policy" content="${policyOf(gallery)}">`;
  return extendGallery(gallery, { body }).replace('<title>', (tag) => meta + tag);
}

/** The gallery's script may compile the user's code. That code cannot fetch from other origins. */
function policyOf(gallery: string): string {
  const script = /<script type="module">(.*?)<\/script>/s.exec(gallery)?.[1] ?? '';
  return contentPolicy([script], { allowsEval: true });
}
