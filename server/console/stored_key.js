// Reads and writes one native key. A write says which version it changes, so nobody's work is overwritten unseen.
//
// A key's state has its `value` and `version`, and perhaps a `lease`, or an `end` by this browser's clock. It is null for
// a key that does not exist.
import {inUrl, sameBytes} from './bytes.js';
import {number} from './dom.js';
import {isInDoubt, request} from './request.js';

// The node refuses a larger body before it looks at the route, so its error names only the limit of a request.
const MAX_VALUE_BYTES = 2 ** 20;

// A key in the path itself would not do: browsers take .. out of it.
const pathOf = (key) => `/v1/kv/?key=${inUrl(key)}`;
const versionIn = (headers) => headers.get('ETag').replaceAll('"', '');
const conditionOn = (state) => (state ? {'If-Match': `"${state.version}"`} : {'If-None-Match': '*'});
const isConflict = ({status}) => status === 412 || status === 404;

export async function readKey(key) {
  try {
    const {headers, bytes} = await request(pathOf(key));
    const ttl = headers.get('Troupe-Ttl-Ms');
    return {value: bytes, version: versionIn(headers), lease: headers.get('Troupe-Lease'), end: ttl && Date.now() + Number(ttl)};
  } catch (error) {
    if (error.status === 404) return null;
    throw error;
  }
}

// Without a `ttl` in milliseconds, the key keeps the lease or the TTL that it has in `base`.
async function put(key, base, value, ttl) {
  const {lease, end} = ttl ? {end: Date.now() + ttl} : base ?? {};
  const lifetime = lease ? `&lease=${lease}` : end ? `&ttl=${Math.max(1, end - Date.now())}ms` : '';
  const {headers} = await request(pathOf(key) + lifetime, {method: 'PUT', headers: conditionOn(base), body: value});
  return {value, version: versionIn(headers), lease, end};
}

// Replaces the state `base`. Resolves with the key's `state`, and with whether that is the value that was `saved`.
//
// HTTP writes have no request ID, so a retry recognizes an earlier attempt by its value. `doubts` collects the attempts
// that may have been applied, and the caller passes it again with each retry.
export async function saveKey(key, base, value, ttl, doubts) {
  if (value.length > MAX_VALUE_BYTES) {
    throw new Error(`The value has ${number(value.length)} bytes, and the limit is ${number(MAX_VALUE_BYTES)} (1 MiB). Nothing was written.`);
  }
  const attempt = {key, value, ttl};
  let state;
  try {
    state = await put(key, base, value, ttl);
  } catch (error) {
    if (isInDoubt(error)) doubts.push(attempt);
    if (!isConflict(error)) throw error;
    state = await readKey(key);
    const isStored = (each) => state !== null && state.version !== base?.version && sameBytes(each.key, key) && sameBytes(each.value, state.value);
    // A browser repeats a request by itself if its connection breaks, so even this attempt may have met its own write.
    const own = doubts.findLast(isStored) ?? (isStored(attempt) && (!ttl || state.end) && attempt);
    if (!own) return {state, saved: false};
    if (!isStored(attempt) || own.ttl !== ttl) return saveKey(key, state, value, ttl, doubts);
  }
  doubts.length = 0;
  return {state, saved: true};
}

// Deletes the state `base`. Resolves with null if the key is gone, and else with the state that another client has given it.
export async function deleteKey(key, base) {
  try {
    await request(pathOf(key), {method: 'DELETE', headers: conditionOn(base)});
    return null;
  } catch (error) {
    if (!isConflict(error)) throw error;
    return readKey(key);
  }
}
