// Every page works without this script. It never builds markup from text: it only moves elements that the
// server has rendered, and sets textContent.
"use strict";

const pad = (n, width = 2) => String(n).padStart(width, "0");
const clockOf = t => `${pad(t.getHours())}:${pad(t.getMinutes())}:${pad(t.getSeconds())}`;

// offsetOf returns the browser's offset from UTC at a time, such as +05:30.
function offsetOf(t) {
  const minutes = Math.abs(t.getTimezoneOffset());
  return `${t.getTimezoneOffset() > 0 ? "-" : "+"}${pad(Math.floor(minutes / 60))}:${pad(minutes % 60)}`;
}

// showLocalTimes rewrites the server's times, which are in UTC, and keeps those as tooltips.
function showLocalTimes(page) {
  for (const element of page.querySelectorAll("time")) {
    const t = new Date(element.dateTime);
    if (isNaN(t)) continue; // after the year 9999
    element.title = element.dateTime;
    element.textContent = element.id === "clock"
      ? `${clockOf(t)} UTC${offsetOf(t).replace("+00:00", "")}`
      : `${t.getFullYear()}-${pad(t.getMonth() + 1)}-${pad(t.getDate())} ${clockOf(t)}.${pad(t.getMilliseconds(), 3)}`;
  }
  for (const label of page.querySelectorAll(".utc")) label.remove();
}

// sendLocalTime adds the browser's offset to a typed time that has none. The server would assume UTC.
function sendLocalTime(input) {
  input.form.addEventListener("formdata", ({formData}) => {
    const typed = /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d?:\d\d)(:\d\d(?:\.\d+)?)?)?$/.exec(input.value.trim());
    if (!typed) return;
    const text = `${typed[1]}T${(typed[2] ?? "00:00").padStart(5, "0")}${typed[3] ?? ":00"}`, t = new Date(text);
    if (!isNaN(t)) formData.set(input.name, text + offsetOf(t));
  });
}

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
    showLocalTimes(page);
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

// offerCopy enables a command's button. Browsers offer navigator.clipboard only over HTTPS and on localhost.
function offerCopy(command) {
  const button = command.querySelector("button");
  button.hidden = false;
  button.onclick = () => {
    getSelection().selectAllChildren(command.querySelector("code"));
    button.textContent = document.execCommand("copy") ? "Copied" : "Selected";
  };
}

showLocalTimes(document);
document.querySelectorAll(".command").forEach(offerCopy);
document.querySelectorAll("input[data-time]").forEach(sendLocalTime);
document.querySelectorAll("#tail").forEach(followTail);
