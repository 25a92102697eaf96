// Parts of a page that read their data from the node again and again, for as long as they can be seen.
import {api, button, h, quiet, show} from './dom.js';

export const PACE = 2000;
// For what reads every shard.
export const STORED_PACE = 5000;
export const ROWS = 50;

// Returns a function that calls `read`, hands its result to `draw`, and repeats that until `place` leaves the document.
// Calling it again starts over at once, and drops the result that is under way. `fail` gets an error.
export function poll(place, pace, read, draw, fail = () => {}) {
  let timer;
  let readings = 0;
  return async function refresh() {
    clearTimeout(timer);
    const reading = ++readings;
    if (!place.isConnected) return;
    const began = Date.now();
    if (!document.hidden) {
      const finish = await read().then((result) => () => draw(result), (error) => () => fail(error));
      if (reading !== readings) return;
      finish();
    }
    // What is costly for the cluster is read less often.
    timer = setTimeout(refresh, Math.max(pace, 2 * (Date.now() - began)));
  };
}

// A section with a title, then `tools`, then the content. `read` takes a number of rows, and resolves with the `content`
// and whether there is `more`.
export function listing(id, title, pace, read, ...tools) {
  let limit = ROWS;
  let loaded = false;
  const body = h('div', null, quiet('Loading…'));
  const more = button('Show more', {class: 'more', hidden: true});
  const element = h('section', {id}, h('h2', null, title), tools, body, more);
  const draw = (result) => {
    loaded = true;
    show(body, result.content);
    more.hidden = !result.more;
  };
  const refresh = poll(element, pace, () => read(limit), draw, (error) => {
    // The page itself says when the node is gone.
    if (error.status || !loaded) draw({content: h('p', {class: 'bad'}, error.message)});
  });
  more.addEventListener('click', () => {
    limit += ROWS;
    refresh();
  });
  return {element, refresh};
}

// A page that consists of these listings.
export function pageOf(place, ...listings) {
  place.append(...listings.map(({element}) => element));
  return (topic) => {
    if (topic === undefined) listings.forEach(({refresh}) => refresh());
  };
}

// Reads up to `limit` items. Pages may be larger than that, or empty, so their number is limited too.
export async function readPages(route, field, limit, parameters = {}) {
  const items = [];
  let token = '';
  for (let pages = 0; pages === 0 || (token && items.length < limit && pages < 2 * limit); ++pages) {
    const page = await api(route, {...parameters, page_token: token});
    items.push(...page[field]);
    token = page.next_page_token;
  }
  return {items: items.slice(0, limit), more: token !== '' || items.length > limit};
}
