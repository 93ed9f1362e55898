// Every page works without this script. It never builds markup from text: it only moves elements that the
// server has rendered, and sets textContent.
"use strict";

// followTail asks for the "Newer" page every second, and puts its rows on top of the table.
function followTail(tail) {
  const maxRows = 500;
  const rows = tail.querySelector("#records tbody"), outcome = tail.querySelector("#outcome");
  const newer = tail.querySelector("a[rel=next]"), pause = tail.querySelector("#pause");
  const usual = outcome.textContent;
  let paused = false;
  newer.hidden = true;
  pause.hidden = false;
  pause.onclick = () => {
    paused = !paused;
    pause.textContent = paused ? "Resume" : "Pause";
  };

  // poll returns false once the server refuses. Repeating a wrong password would not help.
  async function poll() {
    const url = new URL(newer.href);
    url.username = url.password = ""; // fetch rejects them, and the browser remembers the login.
    const response = await fetch(url);
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (!response.ok) {
      const refused = response.status < 500, reason = page.querySelector("#error")?.textContent ?? response.statusText;
      outcome.textContent = (refused ? "Stopped: " : "Retrying: ") + reason;
      return !refused;
    }
    newer.setAttribute("href", page.querySelector("a[rel=next]").getAttribute("href"));
    outcome.textContent = page.querySelector("#warnings li")?.textContent ?? usual;
    const added = page.querySelectorAll("#records tbody tr:not(.placeholder), #skipped");
    if (added.length > 0) rows.querySelector(".placeholder")?.remove();
    for (const row of added) row.removeAttribute("id");
    rows.prepend(...added);
    while (rows.children.length > maxRows) rows.lastElementChild.remove();
    return true;
  }

  async function repeat() {
    try {
      if (!paused && !document.hidden && !await poll()) {
        pause.hidden = true;
        return;
      }
    } catch {
      outcome.textContent = "Retrying: the node does not answer.";
    }
    setTimeout(repeat, 1000);
  }
  setTimeout(repeat, 1000);
}

document.querySelectorAll("#tail").forEach(followTail);
