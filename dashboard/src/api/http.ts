// One request to one node, with a limit in time and errors told apart.

export class HttpError extends Error {
  constructor(
    readonly status: number, // 0: no answer came
    message: string,
  ) {
    super(message);
  }
}

export const NO_CONNECTION = 'no connection'; // or the browser kept the answer from this page: fetch does not say which
export const PATIENCE_MS = 1500; // a look at a node
export const COMMAND_PATIENCE_MS = 15000; // a write may wait for an election

// Numbers of JavaScript end at 2^53, those of a reply at 2^63: long ones are kept as text. No string can match, since
// its quotes are escaped.
const LONG_INTEGER = /(\{"type":"integer","value":)(-?\d{16,})/g;

async function request<T>(url: string, init: RequestInit, patienceMs: number): Promise<T> {
  const abort = new AbortController();
  const timer = setTimeout(() => abort.abort(), patienceMs);
  try {
    const response = await fetch(url, { ...init, credentials: 'include', signal: abort.signal });
    if (!response.ok) {
      const body: unknown = await response.json().catch(() => null);
      const said = (body as { error?: unknown } | null)?.error;
      throw new HttpError(response.status, typeof said === 'string' ? said : `HTTP status ${response.status}`);
    }
    return JSON.parse((await response.text()).replace(LONG_INTEGER, '$1"$2"')) as T;
  } catch (error) {
    if (error instanceof HttpError) throw error;
    throw new HttpError(0, abort.signal.aborted ? `no answer within ${patienceMs / 1000} s` : NO_CONNECTION);
  } finally {
    clearTimeout(timer);
  }
}

export function get<T>(origin: string, path: string, patienceMs = PATIENCE_MS): Promise<T> {
  return request<T>(origin + path, { method: 'GET', cache: 'no-store' }, patienceMs);
}

// Whether anything answers there, even if this page may not read it (CORS).
export function runs(origin: string): Promise<boolean> {
  const init: RequestInit = { method: 'HEAD', mode: 'no-cors', cache: 'no-store', signal: AbortSignal.timeout(PATIENCE_MS) };
  return fetch(`${origin}/healthz`, init).then(() => true, () => false);
}

// Sent once and never again by itself: whether an unanswered command was executed is not known here.
export function post<T>(origin: string, path: string, body: unknown, patienceMs = COMMAND_PATIENCE_MS): Promise<T> {
  return request<T>(
    origin + path,
    {
      method: 'POST',
      headers: { 'Content-Type': 'application/json', 'X-Avow': '1' },
      body: JSON.stringify(body),
    },
    patienceMs,
  );
}
