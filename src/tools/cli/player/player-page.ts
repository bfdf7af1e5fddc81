/** Builds the page of the statechart player: the gallery, with the code of the user's modules. */
import { messageOf } from '../../../runtime/support/errors.js';
import { contentPolicy } from '../../bundling/content-policy.js';
import { drawnModel } from '../../charts/drawn-model.js';
import { extendGallery, galleryWith } from '../../charts/gallery.js';
import { PLAYER_DATA_ID, type PlayerData } from '../../viz/play/player-data.js';
import { gapsText, replacementLines } from '../../viz/play/stand-in-report.js';
import type { NamedChart } from '../chart-sources.js';
import type { Output } from '../output.js';
import { bundleModule } from './bundle-module.js';

/** With a `version`, the page reloads after each save. Without one, it is meant for a file. */
export async function playerPage(
  charts: readonly NamedChart[],
  output: Output,
  version?: string,
): Promise<string> {
  // A JSON machine cannot read the environment, and the player shows its context.
  const models = charts.map(({ model, exported }) => (exported ? drawnModel(model) : model));
  const gallery = await galleryWith(models);
  const files = [...new Set(charts.filter((it) => it.exported).map((it) => it.operand))];
  const bundles = files.map(async (file) => {
    try {
      const { standIns } = charts.find((it) => it.operand === file) ?? {};
      const bundle = standIns?.bundle ?? (await bundleModule(file));
      if (version === undefined)
        output.warn(`the page contains the code of '${file}' and of its imports`);
      return bundle;
    } catch (error) {
      const reason = messageOf(error);
      output.warn(`'${file}' cannot run in a browser: ${reason}; the page lets you choose guards`);
      return reason;
    }
  });
  const places = charts.map(({ isBuiltIn, exported, operand, standIns, ...chart }) => {
    const replaced = standIns && replacementLines(standIns.replaced, Infinity);
    const gaps = gapsText(chart);
    return isBuiltIn ? null : { exported, gaps, replaced, module: files.indexOf(operand) };
  });
  const data: PlayerData = { charts: places, modules: await Promise.all(bundles), version };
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
