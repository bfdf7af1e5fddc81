/** The HTML of a gallery without charts. `build/page.mjs` writes the module. */
declare const page: string;
export = page;
