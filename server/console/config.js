// The settings of all nodes, and where each comes from.
import {code, h, mono, quiet, table} from './dom.js';
import {STORED_PACE, listing} from './load.js';
import {api} from './request.js';

function setting(node, name) {
  if (node.error) return h('span', {class: 'bad'}, 'unreachable');
  const {value, origin} = node.settings.find((each) => each.name === name) ?? {};
  return [mono(value || '–'), h('br'), h('small', {class: 'quiet'}, origin)];
}

export const config = (place) => place.append(listing('settings', 'Configuration', STORED_PACE, async () => {
  const {nodes} = await api('config');
  const names = nodes.find((node) => !node.error)?.settings.map(({name}) => name) ?? [];
  return {content: table(['Setting', ...nodes.map(({name}) => name)], names.map((name) => [code(name), ...nodes.map((node) => setting(node, name))]))};
}, quiet('Flags override environment variables, which override the config file.')).element);
