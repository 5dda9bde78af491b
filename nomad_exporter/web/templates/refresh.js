// Refresh the page in place, so that it keeps the focus, a half-typed search and its unfolded parts, and outlives a
// restart of the exporter. Without this script, the header Refresh reloads the page.
// The control page of the demo uses this script, too.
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

// Return what tells an element from its siblings, even if its text or its position changes.
function keyOf(element) {
  const subject = element.matches("tr, li, article") ? element.querySelector("a")?.getAttribute("href") : "";
  const heading = element.querySelector(":scope > h2")?.firstChild?.textContent;
  const attributes = ["id", "aria-label", "href", "action"].map((name) => element.getAttribute(name));
  const name = [...attributes, subject, heading, element.classList[0]].find(Boolean);
  return `${element.tagName} ${name}`;
}

function childrenLike(element, parent) {
  const key = keyOf(element);
  return [...parent.children].filter((child) => keyOf(child) === key);
}

// Return the element of the new page that stands for the focused one. If that element is gone, return what is left of
// its surroundings, such as its row. Another link or button would do something that the reader does not expect.
function findSuccessor(focused, newMain) {
  const path = [];
  for (let element = focused; !element.matches("main"); element = element.parentElement) {
    path.unshift(element);
  }
  let successor = newMain;
  for (const element of path) {
    const position = childrenLike(element, element.parentElement).indexOf(element);
    const child = childrenLike(element, successor)[position];
    if (!child) {
      break;
    }
    successor = child;
  }
  return successor;
}

function replaceMain(newMain) {
  const main = document.querySelector("main");
  const successor = main.contains(document.activeElement) ? findSuccessor(document.activeElement, newMain) : null;
  main.replaceWith(newMain);
  if (successor && !successor.matches("a, button, summary")) {
    successor.tabIndex = -1;
  }
  successor?.focus({preventScroll: true});
}

// A refresh would clear the text that the reader has selected, such as a command. So skip one refresh, but never two in
// a row, or the page would go out of date.
let hasWaited = false;

function show(page) {
  hasWaited = !hasWaited && !getSelection().isCollapsed;
  if (hasWaited) {
    return;
  }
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
  replaceMain(page.querySelector("main"));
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
