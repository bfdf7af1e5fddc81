/** msgpackr's build without `eval` ships no types. They are the same as the main build's. */
declare module 'msgpackr/index-no-eval' {
  export { Packr } from 'msgpackr';
}
