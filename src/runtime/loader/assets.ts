/** Imports of styles, images, fonts and media, which a front-end project leaves to its bundler. */

export const ASSET =
  /\/.*\.(s?css|sass|less|svg|png|jpe?g|gif|webp|avif|ico|woff2?|[ot]tf|mp[34]|wav|ogg)(\?.*)?$/i;

/** Only a bundler can extract the script of such a file. */
export const COMPONENT_FILE = /\.(vue|svelte)$/;

let isDrawing = false;

/**
 * Makes each such import in this thread return its specifier. This is only for drawing a machine:
 * a job or a simulation that used the specifier as data would give a wrong result.
 */
export function loadForDrawing(): void {
  isDrawing = true;
}

export function isIgnoredAsset(path: string): boolean {
  return isDrawing && ASSET.test(path);
}
