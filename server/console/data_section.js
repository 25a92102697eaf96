// Sections with users' data. Unlike a listing, they read only when shown and on request: a response can have megabytes,
// and a value should not change while someone reads it.
import {button, h, heading, quiet} from './dom.js';

const MAX_EMPTY_PAGES = 10;

// `titles` is as for `heading`, and `read` resolves with the content. The result suits `pageOf`.
export function dataSection(id, titles, read, ...tools) {
  const body = h('div');
  let readings = 0;  // only the latest one is shown
  async function refresh() {
    const reading = ++readings;
    body.replaceChildren(quiet('Loading…'));
    const content = await read().catch((error) => h('p', {class: 'bad'}, error.message));
    if (reading === readings) body.replaceChildren(h('div', null, content));
  }
  const title = titles.length > 1 ? heading(...titles) : h('div', {class: 'heading plain'}, h('h2', null, titles));
  title.append(button('Refresh', {class: 'refresh', onclick: refresh}));
  return {element: h('section', {id}, title, tools, body), refresh};
}

// Calls `read` with page tokens until a page has items in `field`. Pages are empty where many keys were deleted.
export async function readFilledPage(read, field, token) {
  let page = await read(token);
  for (let empty = 1; empty < MAX_EMPTY_PAGES && page[field].length === 0 && page.next_page_token; ++empty) {
    page = await read(page.next_page_token);
  }
  return page;
}

// The line below a page of rows. `targets` maps the text of each link to its address, or to a false value for no link.
export function pager(summary, targets) {
  const links = Object.entries(targets).filter(([, address]) => address);
  return h('p', {class: 'bar pager'},
    h('span', {class: 'quiet'}, summary),
    links.map(([text, address]) => h('a', {href: address}, text)));
}
