// Opens the guide's page, with TROUPE_ENDPOINT in place of its address, and prints the text that it shows.
import { openPage, serveSite } from "./chromium.js";

const ADDRESS = "127.0.0.1:7301";

const site = await serveSite((content) => content.replaceAll(ADDRESS, process.env.TROUPE_ENDPOINT ?? ADDRESS));
const browser = await openPage();
try {
  await browser.page.goto(`${site}/example.html`);
  console.log(await browser.page.locator("output:not(:empty)").textContent());
} finally {
  await browser.close();
}
