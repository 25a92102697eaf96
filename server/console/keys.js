// Finds keys by their beginning, and reads, writes and deletes them. A write says which version it changes, so nobody's
// work is overwritten unseen.
import {asText, escaped, fromBase64, inUrl, keyPath, unescaped} from './bytes.js';
import {ask, counted, h, show, span} from './dom.js';
import {liveSwitch} from './live_switch.js';

const PAGE = 50;
const REFRESH = 400;
const CHANGES = {PUT: 'was changed', DELETE: 'was deleted', EXPIRE: 'expired'};

// In the order of their bytes, as the node lists them.
const byBytes = (a, b) => (inUrl(a) < inUrl(b) ? -1 : 1);

export function keys(place, {permissions}) {
  // A user who may not list all keys starts at a prefix that is granted.
  const granted = permissions.admin || permissions.read.includes('') ? [] : permissions.read.map((each) => escaped(fromBase64(each)));
  const prefix = h('input', {id: 'prefix', name: 'prefix', autocomplete: 'off', spellcheck: 'false', value: granted[0]});
  const found = h('div', {id: 'found'});
  const editor = h('section', {id: 'editor', hidden: true});
  const says = h('p', {class: 'answer', role: 'status'});
  const live = liveSwitch({change: onChange, reload: refreshSoon});
  place.append(h('section', null, h('h2', null, 'Keys'),
    h('form', {role: 'search', onsubmit: (event) => { event.preventDefault(); list(''); }},
      h('label', null, 'Key prefix', prefix),
      h('button', {type: 'submit', class: 'main'}, 'Search'),
      h('button', {type: 'button', id: 'new', onclick: () => edit(null)}, 'New key')),
    granted.length > 0 && h('p', {class: 'quiet', id: 'granted'}, 'You may read the keys that begin with ',
      granted.map((each, i) => [i > 0 && ', ', h('code', null, each)])),
    live.element, says, found), editor);

  const tell = (text, kind = '') => {
    says.className = `answer ${kind}`;
    says.textContent = text;
  };

  let searched = null;  // the prefix of the list
  let listed = [];
  let next = '';
  let listings = 0;  // only the latest one is shown
  let pending = 0;
  let count = '';
  const tree = h('ul', {class: 'tree'});
  const more = h('button', {type: 'button', onclick: () => list(next)}, 'Load more');
  found.append(tree);
  // A key that stays keeps its button, so a live update loses neither a click nor the focus.
  function draw() {
    const wanted = new Set(listed.map(inUrl));
    for (const item of [...tree.children]) if (!wanted.has(item.firstChild.dataset.key)) item.remove();
    let following = tree.firstChild;
    for (const key of listed) {
      if (following?.firstChild.dataset.key === inUrl(key)) {
        following = following.nextSibling;
      } else {
        tree.insertBefore(h('li', null,
          h('button', {type: 'button', class: 'link mono', 'data-key': inUrl(key), onclick: () => open(key)}, escaped(key))), following);
      }
    }
    if (!next) more.remove();
    else if (!more.isConnected) found.append(more);
  }
  function tellCount() {
    if (listed.length === 0) count = searched.length > 0 ? 'No keys match this prefix.' : 'No keys yet.';
    else count = `${counted(listed.length, 'key', 'keys')}${next ? ' shown, more available' : ''}`;
    tell(count);
  }

  // Reads `wanted` keys after the token, or as many as there are. Gives null if a later listing has begun.
  async function read(start, token, wanted) {
    const listing = ++listings;
    const result = {keys: [], token};
    ++pending;
    try {
      do {
        const page = await ask(`/api/v1/keys?keys_only=true&page_size=${wanted - result.keys.length}&prefix=${inUrl(start)}&page_token=${result.token}`);
        result.keys.push(...page.entries.map((entry) => fromBase64(entry.key)));
        result.token = page.next_page_token;
      } while (result.token && result.keys.length < wanted && listing === listings);
    } finally {
      --pending;
    }
    return listing === listings ? result : null;
  }

  // Shows the first page, or adds the one of this token.
  async function list(token) {
    try {
      const start = token ? searched : unescaped(prefix.value);
      const page = await read(start, token, PAGE);
      if (page === null) return;
      searched = start;
      listed = [...(token ? listed : []), ...page.keys];
      next = page.token;
      draw();
      tellCount();
      // This listing may have replaced a refresh.
      if (token) refreshSoon();
      else live.follow(start);
    } catch (error) {
      tell(error.message, 'bad');
    }
  }

  // Lists the shown pages again. However many keys change, there is one listing at a time, and a pause before each.
  let timer = null;
  function refreshSoon() {
    timer ??= setTimeout(async () => {
      timer = null;
      if (document.hidden || !place.isConnected) return;
      if (pending > 0) return refreshSoon();
      const page = await read(searched, '', Math.max(1, Math.ceil(listed.length / PAGE)) * PAGE).catch(refreshSoon);
      if (!page || (page.token === next && String(page.keys.map(inUrl)) === String(listed.map(inUrl)))) return;
      listed = page.keys;
      next = page.token;
      draw();
      if (says.textContent === count) tellCount();
    }, REFRESH);
  }

  let noteChange = () => {};  // tells the editor
  function onChange(event) {
    const key = inUrl(fromBase64(event.key));
    noteChange(key, event);
    if (timer !== null) return;
    const shown = found.querySelector(`[data-key="${key}"]`) !== null;
    const beyond = next !== '' && listed.length > 0 && key > inUrl(listed.at(-1));
    if (pending > 0 || (event.type === 'PUT' ? !shown && !beyond : shown)) refreshSoon();
  }

  // Shows a key, and below it the words `said`.
  async function open(key, said = '') {
    try {
      const response = await fetch(keyPath(key));
      if (!response.ok) throw new Error((await response.text()).trim());
      const ttl = response.headers.get('Troupe-Ttl-Ms');
      edit(key, {value: new Uint8Array(await response.arrayBuffer()), tag: response.headers.get('ETag'),
        end: ttl ? Date.now() + Number(ttl) : null}, said);
      tell('');
    } catch (error) {
      tell(error.message, 'bad');
    }
  }

  // Shows a key to be changed, or, without one, the fields for a new key.
  function edit(key, state = {value: new Uint8Array(), tag: null, end: null}, said = '') {
    const text = asText(state.value);
    const name = h('input', {id: 'key', required: true, spellcheck: 'false', value: key ? escaped(key) : '', readonly: key !== null});
    const value = h('textarea', {id: 'value', spellcheck: 'false'});
    const raw = h('input', {type: 'checkbox', id: 'escapes', checked: text === null, disabled: text === null});
    value.value = text ?? escaped(state.value);
    raw.addEventListener('change', () => {
      try {
        const bytes = raw.checked ? new TextEncoder().encode(value.value) : unescaped(value.value);
        const plain = asText(bytes);
        if (!raw.checked && plain === null) throw new Error('This value is binary and cannot be shown without escapes.');
        value.value = raw.checked ? escaped(bytes) : plain;
      } catch (error) {
        raw.checked = !raw.checked;
        answer(error.message, 'bad');
      }
    });
    const result = h('p', {class: 'answer', id: 'result', role: 'status'});
    const answer = (words, kind, ...more) => {
      result.className = `answer ${kind}`;
      result.replaceChildren(words, ...more);
    };
    const bytes = () => (raw.checked ? unescaped(value.value) : new TextEncoder().encode(value.value));
    // Sends a write that relies on the version that is shown.
    async function send(method, body) {
      const target = key ?? unescaped(name.value);
      // A key with an end keeps it.
      const ttl = method === 'PUT' && state.end ? `&ttl=${Math.max(1, state.end - Date.now())}ms` : '';
      const headers = state.tag ? {'If-Match': state.tag} : {'If-None-Match': '*'};
      const response = await fetch(keyPath(target) + ttl, {method, headers, body});
      const words = (await response.text()).trim();
      if (response.ok) return {target, tag: response.headers.get('ETag')};
      const changed = response.status === 412 || response.status === 404;
      const why = state.tag ? 'Another client changed this key' : 'This key already exists';
      answer(changed ? `${why}: ${words}. Nothing was written. ` : words, 'bad',
        ...(changed ? [h('button', {type: 'button', id: 'reload', onclick: () => open(target)}, 'Load the current value')] : []));
      return null;
    }
    async function save(event) {
      event.preventDefault();
      try {
        const written = await send('PUT', bytes());
        if (!written) return;
        if (key === null) {
          listed = [...listed.filter((each) => inUrl(each) !== inUrl(written.target)), written.target].sort(byBytes);
          draw();
        }
        await open(written.target, `Saved as version ${written.tag.replaceAll('"', '')}.`);
      } catch (error) {
        answer(error.message, 'bad');
      }
    }
    async function remove() {
      confirm.close();
      try {
        if (!(await send('DELETE'))) return;
        editor.hidden = true;
        listed = listed.filter((each) => inUrl(each) !== inUrl(key));
        draw();
        tell(`${escaped(key)} was deleted.`, 'good');
      } catch (error) {
        answer(error.message, 'bad');
      }
    }
    const confirm = h('dialog', {'aria-labelledby': 'question'},
      h('p', {id: 'question'}, 'Delete ', h('code', null, key ? escaped(key) : ''), '? This cannot be undone.'),
      h('div', {class: 'bar'},
        h('button', {type: 'button', onclick: () => confirm.close()}, 'Cancel'),
        h('button', {type: 'button', class: 'danger', id: 'delete-now', onclick: remove}, 'Delete')));
    // What the user has typed is never replaced.
    const outdated = h('p', {class: 'answer', id: 'outdated', role: 'status'});
    const id = key && inUrl(key);
    noteChange = (changed, {type, version}) => {
      if (changed !== id || BigInt(version) <= BigInt(state.tag.replaceAll('"', '')) || outdated.dataset.type === type) return;
      outdated.dataset.type = type;
      outdated.replaceChildren(`This key ${CHANGES[type]} after it was loaded. `,
        ...(type === 'PUT' ? [h('button', {type: 'button', onclick: () => open(key)}, 'Load the new value')] : []));
    };
    editor.replaceChildren(
      h('h2', null, key ? 'Edit key' : 'New key'),
      h('form', {onsubmit: save},
        h('label', null, 'Key', name),
        h('label', {class: 'check'}, raw, 'Use escapes (\\n, \\xHH)'),
        h('label', {for: 'value'}, 'Value'), value,
        h('button', {type: 'submit', class: 'main', id: 'save'}, 'Save'),
        ...(key ? [h('button', {type: 'button', class: 'danger', id: 'delete', onclick: () => confirm.showModal()}, 'Delete…')] : [])),
      h('p', {class: 'quiet'}, state.tag ? `Version ${state.tag.replaceAll('"', '')}` : 'The key is created only if it does not exist.',
        state.end ? `, expires in ${span((state.end - Date.now()) / 1000)}` : ''),
      outdated, result, confirm);
    answer(said, 'good');
    editor.hidden = false;
    (key ? value : name).focus();
  }

  // Whoever comes back finds the key as it was left.
  return (topic) => {
    if (topic === undefined && editor.hidden) list('');
  };
}
