// The login page. The node answers a valid token with a cookie that scripts cannot read.
import {ask} from './request.js';
import {canMonitor} from './session.js';

const token = document.getElementById('token');
const result = document.getElementById('result');

// The start page embeds the cluster's status, so it needs the monitor permission.
const enter = (user) => location.replace((canMonitor(user) ? '/' : '/console/index.html') + location.hash);

document.querySelector('form').addEventListener('submit', async (event) => {
  event.preventDefault();
  result.textContent = '';
  try {
    enter(await ask('/login', {method: 'POST', body: token.value}));
  } catch (error) {
    result.textContent = `Login failed: ${error.message}.`;
    token.select();
  }
});

if (localStorage.getItem('theme')) document.documentElement.dataset.theme = localStorage.getItem('theme');
if (location.search === '?ended') result.textContent = 'Your token has expired or was revoked. Log in again.';
// A browser omits the cookie when it follows a link from another site, so the user may be logged in already.
if (location.search === '') {
  ask('/api/v1/whoami').then((user) => user.authenticated_by === 'token' && enter(user), () => {});
}
