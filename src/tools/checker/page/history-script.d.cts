/** The script of the HTML report. `build/page.mjs` builds it from `viz/page/history/`. */
declare const script: string;
export = script;
