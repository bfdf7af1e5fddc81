/** Puts charts into the gallery, a self-contained HTML page that `build/page.mjs` builds. */

import type { ChartModel } from '../../runtime/chart-model/model.js';
import { drawnModel } from './drawn-model.js';
import { checkDrawable } from './limits.js';
import { escapeXml } from './xml.js';

/**
 * Returns an HTML page with the overview and the full view of each chart. The page needs no other
 * files and no network. Rejects with `INPUT` if a chart has more than 500 states.
 *
 * @example
 * writeFileSync('index.html', await toGallery([model]));
 */
export async function toGallery(models: readonly ChartModel[]): Promise<string> {
  return await galleryWith(models.map(drawnModel));
}

/** Embeds the models with all their data. See `drawnModel`. */
export async function galleryWith(models: readonly ChartModel[]): Promise<string> {
  for (const model of models) checkDrawable(model);
  // The page is a module and not a file, so that `conclave/charts` also works in a bundle.
  // biome-ignore lint/correctness/useImportExtensions: the build writes this file
  const { default: page } = await import('./gallery-page.cjs');
  // `<` is escaped, so that no name can close the element.
  const json = JSON.stringify(models).replaceAll('<', '\\u003c');
  const body = `<script type="application/json" id="gallery:models">${json}</script>`;
  return extendGallery(page, { body });
}

/** Adds a link to the playground at this address, and HTML before the gallery's script. */
export function extendGallery(
  page: string,
  { playground, body = '' }: { readonly playground?: string; readonly body?: string },
): string {
  const link = playground === undefined ? '' : `<a href="${escapeXml(playground)}">Playground</a>`;
  return page
    .replace('<div class="corner">', (tag) => tag + link)
    .replace('</main>', (tag) => tag + body);
}
