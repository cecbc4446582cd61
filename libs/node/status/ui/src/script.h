#pragma once

#include "html.h"

namespace truss::ui {

/// The page's only script, which the content security policy allows by its hash. It fetches the
/// page again, and changes only the nodes that differ, so that scroll positions and selections
/// stay. It never builds markup from strings. If a refresh fails or is late, it shows the banner.
inline constexpr Markup kScript = R"js(
"use strict";
const intervalMs = 10000, oldAfterMs = 15000, timeoutMs = 30000;
let title = document.title, updated = Date.now(), failure = "", busy = false;

const keyOf = node => node.nodeName + " " + node.dataset?.key;

function update(shown, fresh) {
  if (shown.isEqualNode(fresh)) return shown;
  if (shown.nodeType === Node.TEXT_NODE) {
    shown.data = fresh.data;
    return shown;
  }
  for (const name of shown.getAttributeNames()) if (!fresh.hasAttribute(name)) shown.removeAttribute(name);
  for (const {name, value} of fresh.attributes) shown.setAttribute(name, value);
  const unused = [...shown.childNodes];
  const children = [...fresh.childNodes].map(child => {
    const at = unused.findIndex(old => keyOf(old) === keyOf(child));
    return at < 0 ? child : update(unused.splice(at, 1)[0], child);
  });
  for (const old of unused) old.remove();
  children.forEach((child, at) => {
    if (shown.childNodes[at] !== child) shown.insertBefore(child, shown.childNodes[at] ?? null);
  });
  return shown;
}

function ageText(seconds) {
  const [length, unit] = seconds >= 7200 ? [3600, "hour"] : seconds >= 120 ? [60, "minute"] : [1, "second"];
  return Math.floor(seconds / length).toLocaleString("en", {style: "unit", unit, unitDisplay: "long"});
}

function showAge() {
  const age = Date.now() - updated, old = failure !== "" || age > oldAfterMs;
  document.body.classList.toggle("old", old);
  document.title = (old ? "Out of date: " : "") + title;
  document.getElementById("age").textContent = ageText(age / 1000);
  document.getElementById("cause").textContent = failure || "The member has not responded.";
}

async function refresh() {
  if (busy) return;
  busy = true;
  try {
    const response = await fetch(location.origin + location.pathname, {signal: AbortSignal.timeout(timeoutMs)});
    const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
    if (response.ok && fresh.getElementById("state")) {
      for (const part of ["style", "#state"]) update(document.querySelector(part), fresh.querySelector(part));
      [title, updated, failure] = [fresh.title, Date.now(), ""];
    } else {
      failure = `The member did not return this page (HTTP status ${response.status}).`;
    }
  } catch {
    failure = "The member cannot be reached.";
  }
  busy = false;
  showAge();
}

setInterval(refresh, intervalMs);
setInterval(showAge, 1000);
// Browsers delay the timers of a hidden tab.
document.addEventListener("visibilitychange", () => {
  showAge();
  if (!document.hidden) refresh();
});
)js";

}  // namespace truss::ui
