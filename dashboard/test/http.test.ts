// Requests, against answers that are made up here.
import { afterEach, expect, it, vi } from 'vitest';
import { get } from '../src/api/http';
import { render } from '../src/state/reply';

function answer(text: string, status = 200): void {
  vi.stubGlobal('fetch', () => Promise.resolve(new Response(text, { status })));
}
afterEach(() => void vi.unstubAllGlobals());

it('takes half an answer for none', async () => {
  answer('{"every_s":10,"t":[1');
  await expect(get('', '/api/history')).rejects.toMatchObject({ status: 0 });
  answer('Bad Gateway', 502);
  await expect(get('', '/api/history')).rejects.toMatchObject({ status: 502 });
});

it('keeps all digits of an integer, and text that looks like one', async () => {
  const integer = '{"type":"integer","value":-9223372036854775807}';
  answer(integer);
  expect(render(await get('', '/api/command'))).toBe('(integer) -9223372036854775807');
  answer(JSON.stringify({ type: 'bulk', value: integer }));
  expect(await get('', '/api/command')).toEqual({ type: 'bulk', value: integer });
});
