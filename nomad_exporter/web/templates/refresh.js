// Refresh the page in place, so that it keeps a half-typed search and its unfolded parts, and outlives a restart of the
// exporter. Without this script, the header Refresh reloads the page.
let interval = intervalOf(document);
const timeout = 15000;

// Each response says when to ask again.
function intervalOf(page) {
  return 1000 * page.querySelector("script[data-seconds]").dataset.seconds;
}

async function fetchPage() {
  // fetch refuses a URL with a password, which location.href may have.
  const url = location.origin + location.pathname + location.search;
  const response = await fetch(url, {headers: {Accept: "text/html"}, signal: AbortSignal.timeout(timeout)});
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  if (!page.getElementById("stale")) {
    throw new Error("The response is no status page.");
  }
  return page;
}

// A refresh would clear the text that the reader has selected, such as a command. So skip one refresh, but never two in
// a row, or the page would go out of date.
let hasWaited = false;

function show(page) {
  hasWaited = !hasWaited && !getSelection().isCollapsed;
  if (hasWaited) {
    return;
  }
  const focusedLink = document.querySelector("main a:focus")?.href;
  for (const old of document.querySelectorAll("details[data-chosen]")) {
    const details = page.getElementById(old.id);
    if (details) {
      details.open = old.open;
      details.dataset.chosen = "";
    }
  }
  interval = intervalOf(page);
  document.title = page.title;
  document.querySelector("link[rel=icon]").href = page.querySelector("link[rel=icon]").href;
  document.querySelector("main").replaceWith(page.querySelector("main"));
  [...document.querySelectorAll("main a")].find((link) => link.href === focusedLink)?.focus({preventScroll: true});
}

function showAsStale() {
  document.title = "? Not up to date";
  document.querySelector("link[rel=icon]").href = "data:,";
  document.getElementById("stale").hidden = false;
}

async function refresh() {
  await fetchPage().then(show).catch(showAsStale);
  setTimeout(refresh, interval);
}

addEventListener("click", (event) => {
  event.target.closest("summary")?.parentElement.setAttribute("data-chosen", "");
});

addEventListener("load", () => {
  setTimeout(() => window.stop()); // Cancel the reload that the header has planned.
  setTimeout(refresh, interval);
});
