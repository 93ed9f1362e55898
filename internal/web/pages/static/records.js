// The pages of records work without this script. It adds the live tail, and applies json.js to keys and values.
// It never builds markup from text.
/* global jsonTokens, jsonLine, jsonTree, newFoldButton, showLocalTimes */
"use strict";

// fetchPage returns the answer for an address of the console, with its parsed page.
async function fetchPage(address) {
  const url = new URL(address);
  url.username = url.password = ""; // fetch rejects them, and the browser remembers the login.
  const response = await fetch(url);
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  return {response, page, reason: page.querySelector("#error")?.textContent ?? response.statusText};
}

// tokensOf returns the tokens of a key or a value, or null unless it is JSON.
function tokensOf(part) {
  const code = part?.querySelector("code.value");
  return code ? jsonTokens(code.textContent, "cut" in part.dataset) : null;
}

// colourRecord formats the key and the value on a record's own page.
function colourRecord(record) {
  for (const part of record.querySelectorAll(".record-key, .record-value")) {
    const tokens = tokensOf(part);
    const keepsLayout = "stored" in record.dataset || part.matches(".record-key");
    if (tokens) part.querySelector("code.value").replaceChildren(keepsLayout ? jsonLine(tokens) : jsonTree(tokens));
  }
}

// loadValue returns a row's value from the record's own page, which shows more of it, or else null.
async function loadValue(row) {
  const link = row.querySelector("a.offset");
  try {
    const {page} = await fetchPage(link.href);
    const record = page.querySelector("#record"); // Compaction may have left only a later one.
    return record?.dataset.offset === link.dataset.offset ? record.querySelector(".record-value") : null;
  } catch {
    return null;
  }
}

// offerTree adds the button that switches a row's value between one line and a tree. If the whole value cannot be
// loaded, the tree has the beginning, and the tag beside it still says so.
function offerTree(row, part) {
  const button = newFoldButton("Whole value", false);
  let unfolded = null;
  button.setOpen = async isOpen => {
    button.ariaExpanded = isOpen;
    if (isOpen && !unfolded) {
      const loaded = "cut" in part.dataset ? await loadValue(row) : null;
      const tree = tokensOf(loaded) ? loaded : part.cloneNode(true);
      tree.querySelector("code.value").replaceChildren(jsonTree(tokensOf(tree)));
      unfolded ??= tree;
    }
    button.nextElementSibling.replaceWith(button.ariaExpanded === "true" ? unfolded ?? part : part);
  };
  button.onclick = () => button.setOpen(button.ariaExpanded !== "true");
  part.before(button);
  part.parentElement.classList.add("foldable");
}

function colourRow(row) {
  for (const part of row.querySelectorAll(".record-key, .record-value")) {
    const tokens = tokensOf(part);
    if (!tokens) continue;
    part.querySelector("code.value").replaceChildren(jsonLine(tokens));
    if (part.matches(".record-value")) offerTree(row, part);
  }
}

// offerUnfoldAll enables the button for all rows. It loads one value at a time, so as not to fill the console.
function offerUnfoldAll(button) {
  const folds = () => document.querySelectorAll("#records .foldable > .fold");
  let isOpen = false;
  button.hidden = folds().length === 0;
  button.textContent = "Unfold all";
  button.onclick = async () => {
    const wanted = isOpen = !isOpen;
    button.textContent = isOpen ? "Fold all" : "Unfold all";
    for (const fold of folds()) {
      if (wanted === isOpen) await fold.setOpen(wanted);
    }
  };
}

// followTail asks for the "Newer" page every second, and puts its rows on top of the table.
function followTail(tail) {
  const maxRows = 500;
  const rows = tail.querySelector("#records tbody"), outcome = tail.querySelector("#outcome");
  const newer = tail.querySelector("a[rel=next]"), pause = tail.querySelector("#pause");
  const badge = document.querySelector("#following");
  const usual = outcome.textContent;
  let paused = false;
  newer.hidden = true;
  pause.hidden = false;
  pause.onclick = () => {
    paused = !paused;
    pause.textContent = paused ? "Resume" : "Pause";
    badge.hidden = paused;
  };

  // poll returns false once the server refuses. Repeating a wrong password would not help.
  async function poll() {
    const {response, page, reason} = await fetchPage(newer.href);
    if (!response.ok) {
      const refused = response.status < 500;
      outcome.textContent = (refused ? "Stopped: " : "Retrying: ") + reason;
      return !refused;
    }
    newer.setAttribute("href", page.querySelector("a[rel=next]").getAttribute("href"));
    outcome.textContent = page.querySelector("#warnings li")?.textContent ?? usual;
    showLocalTimes(page);
    const added = page.querySelectorAll("#records tbody tr:not(.placeholder), #skipped");
    if (added.length > 0) rows.querySelector(".placeholder")?.remove();
    for (const row of added) row.removeAttribute("id");
    rows.prepend(...added);
    added.forEach(colourRow);
    while (rows.children.length > maxRows) rows.lastElementChild.remove();
    tail.querySelector("#unfold").hidden = !rows.querySelector(".foldable");
    return true;
  }

  async function repeat() {
    try {
      if (!paused && !document.hidden && !await poll()) {
        pause.hidden = badge.hidden = true;
        return;
      }
    } catch {
      outcome.textContent = "Retrying: the node does not answer.";
    }
    setTimeout(repeat, 1000);
  }
  setTimeout(repeat, 1000);
}

document.querySelectorAll("#record").forEach(colourRecord);
document.querySelectorAll("#records tbody tr").forEach(colourRow);
document.querySelectorAll("#unfold").forEach(offerUnfoldAll);
document.querySelectorAll("[data-following]").forEach(followTail);
