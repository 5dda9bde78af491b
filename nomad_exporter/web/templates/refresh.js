// Refresh the page in place, and change only what differs. So it keeps the focus, a half-typed search, its unfolded
// parts and the reader's place, and outlives a restart of the exporter. Without this script, the header Refresh reloads
// the page. The control page of the demo uses this script, too.
let interval = intervalOf(document);
const timeout = 15000;
const longestWait = 15000;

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

// Return what tells a node from its siblings, even if its text or its position changes. A link or a button is known by
// its target, so it never turns into one that does something else.
function keyOf(node) {
  if (node.nodeType !== Node.ELEMENT_NODE) {
    return node.nodeName;
  }
  // A card stays the same card if its first row goes.
  const selector = node.matches("article") ? "a[href^=runbooks]" : "a, time";
  const first = node.matches("tr, li, article") ? node.querySelector(selector) : null;
  const subject = first?.getAttribute("href") ?? first?.dateTime;
  const heading = node.querySelector(":scope > h2")?.firstChild?.textContent;
  const attributes = ["id", "aria-label", "href", "action"].map((name) => node.getAttribute(name));
  const name = [...attributes, subject, heading, node.classList[0]].find(Boolean);
  return `${node.nodeName} ${name}`;
}

// Make a node equal to its counterpart in the new page.
function update(node, model) {
  if (node.isEqualNode(model)) {
    return;
  }
  if (node.nodeType !== Node.ELEMENT_NODE) {
    node.data = model.data;
    return;
  }
  for (const name of node.getAttributeNames()) {
    // Without its tabindex, an element that has inherited the focus would lose it.
    if (!model.hasAttribute(name) && name !== "tabindex") {
      node.removeAttribute(name);
    }
  }
  for (const {name, value} of model.attributes) {
    node.setAttribute(name, value);
  }
  updateChildren(node, model);
}

function updateChildren(parent, model) {
  const unused = new Map();
  for (const child of parent.childNodes) {
    const key = keyOf(child);
    unused.set(key, unused.get(key) ?? []);
    unused.get(key).push(child);
  }
  const pairs = [...model.childNodes].map((wanted) => [unused.get(keyOf(wanted))?.shift(), wanted]);
  [...unused.values()].flat().forEach((child) => child.remove());
  // A node that is moved loses its selection and a click. So text moves around the elements, and not the other way.
  let next = parent.firstChild;
  for (const [child, wanted] of pairs) {
    while (child?.nodeType === Node.ELEMENT_NODE && next?.nodeType === Node.TEXT_NODE) {
      next = next.nextSibling;
    }
    if (child === next) {
      next = next.nextSibling;
    } else {
      parent.insertBefore(child ?? wanted.cloneNode(true), next);
    }
    if (child) {
      update(child, wanted);
    }
  }
}

// Return a function that scrolls the page, so that what is on the screen now is in the same place again.
function rememberPlace() {
  const lines = [...document.querySelectorAll("main :is(h1, h2, h3, p, li, tr, dt)")];
  const tops = lines.map((line) => [line, line.getBoundingClientRect()]).filter(([, box]) => box.bottom > 0);
  const isAtTop = scrollY === 0;
  return () => {
    const kept = tops.filter(([line]) => line.isConnected).slice(0, 5);
    const shifts = kept.map(([line, box]) => line.getBoundingClientRect().top - box.top).sort((a, b) => a - b);
    // The median ignores a row that has moved within its table.
    scrollBy(0, isAtTop ? 0 : (shifts[shifts.length >> 1] ?? 0));
  };
}

// Return a function that restores the focus. If its element is gone, what is left of the surroundings gets the focus.
function rememberFocus() {
  const path = [];
  for (let element = document.activeElement; element?.closest("main"); element = element.parentElement) {
    path.push(element);
  }
  return () => {
    const heir = path.find((element) => element.isConnected);
    if (heir && heir !== path[0] && !heir.matches("a, button, summary")) {
      heir.tabIndex = -1;
    }
    heir?.focus({preventScroll: true});
  };
}

function show(page) {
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
  const restorePlace = rememberPlace();
  const restoreFocus = rememberFocus();
  update(document.querySelector("main"), page.querySelector("main"));
  restoreFocus();
  restorePlace();
}

function showAsStale() {
  document.title = "? Not up to date";
  document.querySelector("link[rel=icon]").href = "data:,";
  const banner = document.getElementById("stale");
  banner.hidden = false;
  const focused = document.activeElement.getBoundingClientRect();
  const covered = banner.getBoundingClientRect();
  if (document.activeElement.matches("main a") && focused.bottom > covered.top && focused.top < covered.bottom) {
    scrollBy(0, focused.top - covered.bottom);
  }
}

let isPointerDown = false;

// Wait while the reader clicks or has selected a text. The wait is limited, or the page would go out of date.
async function waitForReader(deadline) {
  while ((isPointerDown || !getSelection().isCollapsed) && performance.now() < deadline) {
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

async function refresh() {
  const deadline = performance.now() + longestWait;
  try {
    await waitForReader(deadline);
    const page = await fetchPage();
    await waitForReader(deadline);
    show(page);
  } catch {
    showAsStale();
  }
  setTimeout(refresh, interval);
}

for (const type of ["pointerdown", "pointermove", "pointerup", "pointercancel"]) {
  addEventListener(type, (event) => (isPointerDown = event.buttons > 0));
}

addEventListener("click", (event) => {
  event.target.closest("summary")?.parentElement.setAttribute("data-chosen", "");
});

addEventListener("load", () => {
  setTimeout(() => window.stop()); // Cancel the reload that the header has planned.
  setTimeout(refresh, interval);
});
