// Requests, against answers that are made up here.
import { afterEach, expect, it, vi } from 'vitest';
import { get } from '../src/api/http';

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
