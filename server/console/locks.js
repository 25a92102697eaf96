// Locks and elections with their holders, and leases with their keys.
import {escaped, fromBase64} from './bytes.js';
import {alarming, api, figures, h, heading, link, mono, number, period, quiet, show, span, table} from './dom.js';
import {PACE, STORED_PACE, listing, pageOf, poll, readPages} from './listing.js';

const text = (base64) => escaped(fromBase64(base64));
// People see a lease's ID in hexadecimal, as in the CLI.
const leaseLink = (id) => link('lease', BigInt(id).toString(16).padStart(16, '0'));
const remaining = (info) => span(info.remaining_ms / 1000);

export const locks = (place) => pageOf(place, listing('held', 'Locks and elections', STORED_PACE, async (limit) => {
  const {items, more} = await readPages('locks', 'locks', limit);
  // A lock with waiters can be on several pages.
  const byName = new Map(items.map((lock) => [text(lock.name), lock]));
  const rows = [...byName.keys()].sort().map((name) => {
    const {holder, waiters} = byName.get(name);
    return [mono(name), holder.value && mono(text(holder.value)), leaseLink(holder.lease), number(holder.token), alarming(waiters, '')];
  });
  return {more, content: rows.length > 0 ? table(['Name', "Holder's value", "Holder's lease", '#Fencing token', '#Waiting'], rows)
    : quiet(more ? 'None found so far.' : 'No lock is held, and no election has a leader.')};
}));

export const leases = (place) => pageOf(place, listing('granted-leases', 'Leases', STORED_PACE, async (limit) => {
  const {items, more} = await readPages('leases', 'leases', limit);
  const rows = items.map((info) => [leaseLink(info.lease), info.owner || '–', period(info.ttl_ms), remaining(info)]);
  return {more, content: rows.length > 0 ? table(['Lease', 'Owner', '#TTL', '#Remaining'], rows) : quiet('No leases.')};
}));

export function lease(place, user, id) {
  const body = h('div', null, quiet('Loading…'));
  place.append(h('section', null, heading(h('a', {href: '#leases'}, 'Leases'), id), body));
  const read = async () => {
    if (!/^[0-9a-f]{1,16}$/i.test(id)) throw new Error("A lease's ID has up to 16 hexadecimal digits.");
    return api('lease', {lease: BigInt(`0x${id}`), keys: true});
  };
  const refresh = poll(place, PACE, read, ({info, keys, more_keys: more}) => show(body,
    figures(['TTL', period(info.ttl_ms)], ['Remaining', remaining(info)], info.owner && ['Owner', info.owner]),
    h('h3', null, 'Attached keys'),
    keys.length > 0 ? h('ul', {class: 'entries'}, keys.map((key) => h('li', null, link('keys', text(key))))) : quiet('None.'),
    more && quiet('The lease has more keys than are shown.')),
  (error) => show(body, h('p', {class: 'bad'}, error.message)));
  return (topic) => {
    if (topic === undefined) refresh();
  };
}
