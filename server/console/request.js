// Requests to the node. An error has a sentence as its message. It has the HTTP code as its `status` if the node has
// refused the request, and `unanswered` if no response has arrived, so that a write may have been applied.

// The node answers within 28 s, so only a dead connection takes this long.
const PATIENCE = 120_000;

export const randomHex = (size) => Array.from(crypto.getRandomValues(new Uint8Array(size)), (byte) => byte.toString(16).padStart(2, '0')).join('');

// A browser repeats a request by itself when a reused connection breaks. The node recognizes a repeated POST by this ID,
// and refuses it. A repeat is harmless if it has an idempotency key, or a condition as the writes of keys do.
const withRequestId = ({method, headers = {}}) =>
  (method === 'POST' && !headers['Idempotency-Key'] ? {...headers, 'Troupe-Request-Id': randomHex(16)} : headers);

// Resolves with the response's `headers`, and its body as `bytes` and as `text()`.
export async function request(path, options = {}) {
  let response, bytes;
  try {
    response = await fetch(path, {signal: AbortSignal.timeout(PATIENCE), ...options, headers: withRequestId(options)});
    bytes = new Uint8Array(await response.arrayBuffer());
  } catch {
    throw Object.assign(new Error('The node did not answer'), {unanswered: true});
  }
  const text = () => new TextDecoder().decode(bytes).trim();
  if (response.ok) return {headers: response.headers, bytes, text};
  const {error, ...details} = response.headers.get('Content-Type') === 'application/json' ? JSON.parse(text()) : {error: text()};
  throw Object.assign(new Error(error), details, {status: response.status});
}

// Resolves with the response's JSON.
export const ask = async (path, options) => JSON.parse((await request(path, options)).text());
export const api = (route, parameters = {}, options = {}) => ask(`/api/v1/${route}?${new URLSearchParams(parameters)}`, options);

// Whether a write that failed with this error may have been applied all the same.
export const isInDoubt = ({unanswered, status, delivery}) =>
  (delivery ? delivery === 'MAYBE_DELIVERED' : Boolean(unanswered) || [500, 502, 504].includes(status));

// Reads up to `limit` of the items that are `wanted`. Pages may be larger than that, or empty, so their number is limited too.
export async function readPages(route, field, limit, parameters = {}, wanted = () => true) {
  const items = [];
  let token = '';
  for (let pages = 0; pages === 0 || (token && items.length < limit && pages < 2 * limit); ++pages) {
    const page = await api(route, {...parameters, page_token: token});
    items.push(...page[field].filter(wanted));
    token = page.next_page_token;
  }
  return {items: items.slice(0, limit), more: token !== '' || items.length > limit};
}

const MAX_EMPTY_PAGES = 10;

// Calls `read` with page tokens until a page has items in `field`. Pages are empty where many keys were deleted.
export async function readFilledPage(read, field, token) {
  let page = await read(token);
  for (let empty = 1; empty < MAX_EMPTY_PAGES && page[field].length === 0 && page.next_page_token; ++empty) {
    page = await read(page.next_page_token);
  }
  return page;
}
