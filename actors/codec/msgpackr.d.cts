/** The types of the copy of msgpackr that `build/msgpackr.mjs` puts into the build. */
export { Packr } from 'msgpackr';
