// A search among the keys of a database: SCAN by SCAN until enough are found, whatever the number of keys between them.

import type { Reply } from '../api/types';
import type { Word } from './bytes';
import { cursorOf, scanned } from './browse';
import { items, text, word } from './reply';

export const PAGE = 50; // keys that one search shows, if there are so many
const AT_ONCE = 2;
export const LOOK_AT = 2000; // keys that a node looks at for one SCAN: some milliseconds of its time

export interface Found {
  keys: Word[];
  cursor: string; // '0': all were looked at
  looked: number;
}

export const nothingYet: Found = { keys: [], cursor: '0', looked: 0 };

// A name without a pattern in it is looked up, not searched for.
export function isPattern(match: string): boolean {
  return /[*?[\\]/.test(match);
}

export function scanCommand(found: Found, match: string): Word[] {
  return ['SCAN', found.cursor, 'MATCH', match, 'COUNT', String(match === '*' ? PAGE : LOOK_AT)];
}

// SCAN may tell a key twice while the database changes.
export function addScan(found: Found, match: string, reply: Reply): Found {
  const keys = new Map([...found.keys, ...items(scanned(reply)).map(word)].map((key) => [JSON.stringify(key), key]));
  const looked = match === '*' ? keys.size : found.looked + LOOK_AT;
  return { keys: [...keys.values()], cursor: cursorOf(reply), looked };
}

export function hasMore(found: Found, shown: number): boolean {
  return found.cursor !== '0' || shown < found.keys.length;
}

// Of the keys that were found, those to describe next. Each takes three requests, and a browser has six connections to a
// node: more at once would hold up the looks at the node until it seems dead.
export function nextToShow(found: Found, shown: number): Word[] {
  return found.keys.slice(shown, shown + AT_ONCE);
}

export function troubleOf(reply: Reply): string | undefined {
  return reply.type === 'error' ? text(reply) : undefined;
}
