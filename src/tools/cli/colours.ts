/** Decides whether a stream gets coloured output, and styles its text. */
import { styleText } from 'node:util';

const STYLES = ['bold', 'dim', 'red', 'green', 'yellow'] as const;

export type Colours = Readonly<Record<(typeof STYLES)[number], (text: string) => string>> & {
  readonly isEnabled: boolean;
};

export interface ColourOptions {
  readonly isTerminal: boolean;
  readonly env: NodeJS.ProcessEnv;
  /** `--no-color` was given. */
  readonly isPlain: boolean;
}

/** A non-empty NO_COLOR overrides FORCE_COLOR. If neither is set, only terminals get colours. */
export function wantsColour({ isTerminal, env, isPlain }: ColourOptions): boolean {
  if (isPlain || env['NO_COLOR']) return false;
  if (env['FORCE_COLOR']) return env['FORCE_COLOR'] !== '0';
  return isTerminal && env['TERM'] !== 'dumb';
}

export function coloursFor(options: ColourOptions): Colours {
  const isEnabled = wantsColour(options);
  const styles = STYLES.map((style) => [
    style,
    (text: string) => (isEnabled ? styleText(style, text, { validateStream: false }) : text),
  ]);
  return { ...Object.fromEntries(styles), isEnabled };
}
