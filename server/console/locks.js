// Locks and elections with their holders, and leases with their keys.
import {escapedBase64} from './bytes.js';
import {alarming, field, figures, h, heading, link, mono, number, period, quiet, searchForm, span, table} from './dom.js';
import {PACE, STORED_PACE, listing, loader} from './load.js';
import {api, readPages} from './request.js';

// People see a lease's ID in hexadecimal, as in the CLI.
const leaseLink = (id) => link('lease', BigInt(id).toString(16).padStart(16, '0'));
const remaining = (info) => span(info.remaining_ms / 1000);

async function lockTable(limit, wanted) {
  const matches = ({name, holder}) => escapedBase64(name).includes(wanted) || escapedBase64(holder.value).includes(wanted);
  const {items, more} = await readPages('locks', 'locks', limit, {}, matches);
  // A lock with waiters can be on several pages.
  const byName = new Map(items.map((lock) => [escapedBase64(lock.name), lock]));
  const rows = [...byName.keys()].sort().map((name) => {
    const {holder, waiters} = byName.get(name);
    return [mono(name), holder.value && mono(escapedBase64(holder.value)), leaseLink(holder.lease), number(holder.token), alarming(waiters, '')];
  });
  const none = more ? 'None found so far.' : wanted ? 'No lock matches.' : 'No lock is held, and no election has a leader.';
  return {more, content: table(['Name', 'Holder', "Holder's lease", '#Fencing token', '#Waiting'], rows, none)};
}

export function locks(place) {
  const search = field('lock-search', {type: 'search'});
  const held = listing('held', 'Locks and elections', STORED_PACE, (limit) => lockTable(limit, search.value.trim()),
    searchForm('Filter by name or holder', search, () => {}));
  search.oninput = held.restartSoon;
  place.append(held.element);
}

export const leases = (place) => place.append(listing('granted-leases', 'Leases', STORED_PACE, async (limit) => {
  const {items, more} = await readPages('leases', 'leases', limit);
  const rows = items.map((info) => [leaseLink(info.lease), info.owner || '–', period(info.ttl_ms), remaining(info)]);
  return {more, content: table(['Lease', 'Owner', '#TTL', '#Remaining'], rows, 'No leases.')};
}).element);

async function leaseView(id) {
  if (!/^[0-9a-f]{1,16}$/i.test(id)) throw new Error("A lease's ID has up to 16 hexadecimal digits.");
  const {info, keys, more_keys: more} = await api('lease', {lease: BigInt(`0x${id}`), keys: true});
  return [figures(['TTL', period(info.ttl_ms)], ['Remaining', remaining(info)], info.owner && ['Owner', info.owner]),
    h('h3', null, 'Attached keys'),
    keys.length > 0 ? h('ul', {class: 'entries'}, keys.map((key) => h('li', null, link('keys', escapedBase64(key))))) : quiet('None.'),
    more && quiet('The lease has more keys than are shown.')];
}

export const lease = (place, user, id) =>
  place.append(h('section', null, heading(h('a', {href: '#leases'}, 'Leases'), id), loader(PACE, () => leaseView(id)).element));
