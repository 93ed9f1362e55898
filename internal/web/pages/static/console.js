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
