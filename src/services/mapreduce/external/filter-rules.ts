/**
 * Makes the built-in apps give the same result as filters that they give in a job. A job's planner
 * knows all files, and its reduces read only its own maps' pairs. A filter can rely on neither.
 */
import { posix } from 'node:path';
import { ConclaveError } from '../../../runtime/support/errors.js';
import type { App } from '../app.js';
import { quoted } from '../output-line.js';
import { compareStrings } from '../sort/key-order.js';
import { NAME_EACH_FILE, UNNAMED } from './filter-engine.js';
import type { KeyValues } from './pair-lines.js';

export const USE_MAP_OUTPUT =
  "the reduce filter reads the sorted output of the same app's map filter, not plain text or " +
  'its own output';

export interface FilterRules {
  /** Returns the key that the map filter writes. */
  readonly encodeKey?: (key: string) => string;
  /** The map filter writes each key once, with the input's path as the value. */
  readonly listsPath?: true;
  /** Returns what the app reduces. Throws `INPUT` if the result would be wrong. */
  readonly decode?: (group: KeyValues) => KeyValues;
}

/** Returns the rules for one run of a filter. A module has none. */
export function rulesOf({ name }: App): FilterRules {
  if (name === 'grep') return { decode: requireOneMatch };
  if (name === 'indexer') return indexerRules();
  return name === 'sort' ? sortRules() : {};
}

function requireOneMatch(group: KeyValues): KeyValues {
  const { key, values } = group;
  if (!/:\d+$/.test(key)) refuse(`the key ${quoted(key)} is not file:line; ${USE_MAP_OUTPUT}`);
  if (values.length > 1) refuse(`several maps have a line ${quoted(key)}: ${NAME_EACH_FILE}`);
  return group;
}

/** The pairs hold whole paths, so that two files with one base name are not counted as one. */
function indexerRules(): FilterRules {
  const pathsByName = new Map<string, string>();
  const nameOf = (path: string): string => {
    if (path === '') refuse(`a pair has no file name; ${USE_MAP_OUTPUT}`);
    const name = posix.basename(path);
    const known = pathsByName.get(name) ?? path;
    if (known !== path) {
      refuse(
        `${known} and ${path} have the same base name: give them different names in the ` +
          'variable mapreduce_map_input_file, or run indexer as a job',
      );
    }
    pathsByName.set(name, path);
    return name;
  };
  return {
    listsPath: true,
    decode({ key, values }) {
      if (values.indexOf(UNNAMED) !== values.lastIndexOf(UNNAMED)) {
        refuse(`several maps had no file name: ${NAME_EACH_FILE}`);
      }
      return { key, values: values.map(String).map(nameOf) };
    },
  };
}

/** The character after CR. It and all lower ones are written as it and a hexadecimal digit. */
const SHIFT = '\x0e';
const LOW_CHARACTER = new RegExp(`[\0-${SHIFT}]`, 'g');
const SHIFTED = new RegExp(`${SHIFT}([0-9a-e])`, 'g');

/**
 * The order of the pairs becomes the order of the output. The usual escape `\t` sorts after digits
 * and capitals although a tab sorts before them, so `sort` uses an order-preserving escape.
 */
function sortRules(): FilterRules {
  let previous = '';
  return {
    encodeKey: (key) => key.replace(LOW_CHARACTER, (it) => SHIFT + it.charCodeAt(0).toString(16)),
    decode({ key, values }) {
      const line = key.replace(SHIFTED, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
      if (compareStrings(previous, line) > 0) {
        refuse(`${quoted(line)} comes after ${quoted(previous)}: sort the pairs by UTF-8 bytes`);
      }
      if (values.some((count) => Number(count) < 1)) {
        refuse(`the line ${quoted(line)} has no positive count; ${USE_MAP_OUTPUT}`);
      }
      previous = line;
      return { key: line, values };
    },
  };
}

function refuse(message: string): never {
  throw new ConclaveError('INPUT', message);
}
