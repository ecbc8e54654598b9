// Strings of Redis are bytes. Text stands for itself; other bytes go to and come from the nodes as base64, and are shown
// as redis-cli shows them: \xff.

export type Word = string | { base64: string };

export function isBinary(value: unknown): value is { base64: string } {
  return typeof value === 'object' && value !== null && typeof (value as { base64?: unknown }).base64 === 'string';
}

export function wordOf(bytes: Uint8Array): Word {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return { base64: bytes.toBase64() };
  }
}

export function sameWord(a: Word | undefined, b: Word | undefined): boolean {
  return isBinary(a) && isBinary(b) ? a.base64 === b.base64 : a === b;
}

const names: Record<string, string> = { '\n': '\\n', '\r': '\\r', '\t': '\\t', '\x07': '\\a', '\b': '\\b', '\\': '\\\\' };

export function shownBytes(base64: string): string {
  return Array.from(atob(base64), (c) => names[c] ?? (c >= ' ' && c <= '~' ? c : `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`)).join('');
}

// Text that was cut off in the middle of a character: without what is left of that one.
export function withoutTorn(word: Word): Word {
  if (!isBinary(word)) return word;
  const bytes = Uint8Array.fromBase64(word.base64);
  for (let torn = 1; torn <= 3 && torn < bytes.length; torn++) {
    const whole = wordOf(bytes.subarray(0, bytes.length - torn));
    if (!isBinary(whole)) return whole;
  }
  return word;
}
